package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// Store holds the catalogue. A change is durable when ChangeCatalog returns.
type Store interface {
	Catalog() *catalog.Catalog
	ChangeCatalog(changes ...catalog.Change) error
}

// Config configures the handlers.
type Config struct {
	Store  Store
	Logger *slog.Logger
	// NodeName is the only node on which virtual hosts can be started.
	NodeName string
	// DefaultQueueType is for virtual hosts that are made without a type of their own.
	DefaultQueueType string
	// Exchange returns an exchange, or nil if it does not exist.
	Exchange func(vhost, name string) *topology.Exchange
	Policies Policies
	// Shovels: the broker runs shovels, so their parameters can be set.
	Shovels bool
}

// settings handles the requests.
type settings struct {
	Config
	mu sync.Mutex // held from reading the catalogue until it is changed
}

// AddRoutes adds all paths of this package.
func AddRoutes(r *httpapi.Router, c Config) {
	s := &settings{Config: c}
	s.addVHosts(r)
	s.addUsers(r)
	s.addPermissions(r)
	s.addLimits(r)
	s.addPolicies(r)
	s.addPolicyEffects(r)
	s.addParameters(r)
}

// locked lets a handler that changes the catalogue run alone. It reads the body first, so
// that nobody has to wait for a slow client.
func (s *settings) locked(h httpapi.Handler) httpapi.Handler {
	return func(q *httpapi.Request) error {
		if _, err := q.ReadBody(); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return h(q)
	}
}

// put adds a path that creates or replaces something.
func (s *settings) put(r *httpapi.Router, path string, need httpapi.Access, h httpapi.Handler) {
	r.Handle(http.MethodPut, path, need, s.locked(h))
}

// delete adds a path that deletes something.
func (s *settings) delete(r *httpapi.Router, path string, need httpapi.Access, h httpapi.Handler) {
	r.Handle(http.MethodDelete, path, need, s.locked(h))
}

// post adds a path that does something else under the same lock.
func (s *settings) post(r *httpapi.Router, path string, need httpapi.Access, h httpapi.Handler) {
	r.Handle(http.MethodPost, path, need, s.locked(h))
}

// change makes changes on behalf of the caller and logs each of them.
func (s *settings) change(q *httpapi.Request, changes ...catalog.Change) error {
	if len(changes) == 0 {
		return nil
	}
	err := s.Store.ChangeCatalog(changes...)
	if invalid := (*catalog.InvalidError)(nil); errors.As(err, &invalid) {
		return httpapi.BadRequest(err.Error())
	}
	if err != nil {
		return err
	}
	for _, c := range changes {
		s.logChange(q, c)
	}
	return nil
}

// answer makes changes, and answers that they have created something, or only changed it.
func (s *settings) answer(q *httpapi.Request, created bool, changes ...catalog.Change) error {
	if err := s.change(q, changes...); err != nil {
		return err
	}
	return q.Done(created)
}

func (s *settings) logChange(q *httpapi.Request, c catalog.Change) {
	verb := "put"
	if c.Delete {
		verb = "deleted"
	}
	attrs := []any{"what", c.Key.String(), "by", q.Caller.Name, "peer", q.Caller.Address}
	if !c.Delete {
		attrs = append(attrs, "value", loggable(c.Entry))
	}
	s.Logger.Info(c.Kind.String()+" "+verb, attrs...)
}

// loggable returns the value of an entry without secrets. For a user these are only the
// tags. For parameters it is empty, because they contain URIs with passwords.
func loggable(e catalog.Entry) string {
	switch e.Kind {
	case catalog.Users:
		return fmt.Sprintf(`{"tags":%s}`, httpapi.AppendJSON(nil, tagsOf(catalog.UserOf(e.Value).Tags)))
	case catalog.Parameters, catalog.GlobalParameters:
		return ""
	}
	return string(httpapi.AppendJSON(nil, httpapi.Table(e.Value)))
}

// tagsOf returns a list of tags for an answer, in which an empty list must not be null.
func tagsOf(tags []string) []string {
	if tags == nil {
		return []string{}
	}
	return tags
}

// remove deletes the entry with a key, or answers that it does not exist.
func (s *settings) remove(q *httpapi.Request, k catalog.Key) error {
	if _, ok := s.Store.Catalog().Get(k); !ok {
		return httpapi.ErrNotFound()
	}
	return s.answer(q, false, catalog.Change{Entry: catalog.Entry{Key: k}, Delete: true})
}
