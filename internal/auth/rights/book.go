package rights

import (
	"slices"
	"sync"

	"github.com/warrenmq/warren/internal/core/catalog"
)

// Book holds the compiled rights of a catalogue. Make it with NewBook.
type Book struct {
	catalog *catalog.Catalog

	mu       sync.Mutex
	compiled map[place]*Rights
	topics   map[place][]catalog.Entry // the topic permissions; nil until they are needed
}

type place struct{ vhost, user string }

// NewBook makes a Book for a catalogue that no longer changes.
func NewBook(c *catalog.Catalog) *Book {
	return &Book{catalog: c, compiled: make(map[place]*Rights)}
}

// Next makes the Book for the next version of the catalogue, in which the entries with
// the keys in changed are different. It keeps the rights that these entries do not
// affect.
func (b *Book) Next(c *catalog.Catalog, changed []catalog.Key) *Book {
	next := NewBook(c)
	b.mu.Lock()
	defer b.mu.Unlock()
	for at, r := range b.compiled {
		if !slices.ContainsFunc(changed, at.dependsOn) {
			next.compiled[at] = r
		}
	}
	return next
}

// dependsOn reports whether a change of that entry can change the compiled rights of this
// place.
func (p place) dependsOn(k catalog.Key) bool {
	return Concerns(k, p.vhost, p.user) ||
		k.Kind == catalog.VHosts && k.Name == p.vhost || k.Kind == catalog.VHostLimits && k.VHost == p.vhost
}

// Of returns what a user may do in a virtual host. A user without a permission there may
// do nothing.
func (b *Book) Of(vhost, user string) *Rights {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := place{vhost, user}
	r := b.compiled[at]
	if r == nil {
		if b.topics == nil {
			b.topics = make(map[place][]catalog.Entry)
			for _, e := range b.catalog.Of(catalog.TopicPermissions) {
				of := place{e.VHost, e.Name}
				b.topics[of] = append(b.topics[of], e)
			}
		}
		r = compile(b.catalog, at, b.topics[at])
		b.compiled[at] = r
	}
	return r
}

// Changes reports whether a change of the entry with this key can change anybody's rights.
func Changes(k catalog.Key) bool {
	switch k.Kind {
	case catalog.Users, catalog.Permissions, catalog.TopicPermissions:
		return true
	}
	return false
}

// Concerns reports whether a change of the entry with this key can change the rights of
// that user in that virtual host.
func Concerns(k catalog.Key, vhost, user string) bool {
	return Changes(k) && k.Name == user && (k.Kind == catalog.Users || k.VHost == vhost)
}
