package mgmt

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/history"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/logtail"
	"github.com/warrenmq/warren/internal/mgmt/settings"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// Topology reads what is declared in the virtual hosts. Lists are in no particular order
// and belong to the caller. For a virtual host that does not exist they are empty.
type Topology interface {
	Exchanges(vhost string) []*topology.Exchange
	Exchange(vhost, name string) *topology.Exchange
	ExchangePolicy(vhost, name string) string // "" if none applies
	// Duplicates returns how many values an exchange remembers and how many duplicates it has
	// removed. ok is false if it removes none.
	Duplicates(vhost string, x *topology.Exchange) (values int, removed uint64, ok bool)
	// ExchangeCounts returns how much has been published to an exchange.
	ExchangeCounts(vhost string, x *topology.Exchange) status.ExchangeCounts
	Queues(vhost string) []status.Handle[status.Queue]
	Bindings(vhost string, which status.Bindings) []topology.Binding
}

// Lookup finds a single object. It returns nil if the object does not exist.
type Lookup interface {
	Queue(vhost, name string) status.Handle[status.Queue]
	QueueConsumers(vhost, name string) []status.Consumer
}

// Clients lists the connected clients.
type Clients interface {
	Connections() []status.ClientHandle[status.Connection]
	Channels() []status.ClientHandle[status.Channel]
	Consumers(vhost string) []status.Consumer
}

// Sums returns totals for virtual hosts and the node.
type Sums interface {
	VHostStatus(name string) status.VHost
	NodeStatus() status.Node
}

// Messages works with messages on behalf of a user.
type Messages interface {
	// GetMessages gets at most count messages and then requeues or removes them, as what
	// says. Its error is a protocol error.
	GetMessages(vhost, queue string, user rights.User, count int, what status.Disposal, each func(status.Message) bool) error
	// PublishMessage publishes a message, waits for the confirm, and tells whether the
	// message was routed to any queue.
	PublishMessage(ctx context.Context, vhost string, user rights.User, p status.Publication) (routed bool, err error)
	// HoldMemory counts memory that a request uses. It waits for free memory until ctx
	// ends, and reports false if there is none by then.
	HoldMemory(ctx context.Context, bytes int64) (release func(), ok bool)
	// PurgeQueue deletes the ready messages.
	PurgeQueue(vhost, queue string, user rights.User) error
}

// Changes changes the topology on behalf of a user. Its errors are protocol errors.
type Changes interface {
	DeclareQueue(vhost string, user rights.User, q topology.DeclareQueue) error
	DeleteQueue(vhost string, user rights.User, name string, ifUnused, ifEmpty bool) error
	DeclareExchange(vhost string, user rights.User, x topology.DeclareExchange) error
	DeleteExchange(vhost string, user rights.User, name string, ifUnused bool) error
	Bind(vhost string, user rights.User, b topology.Binding) error
	Unbind(vhost string, user rights.User, b topology.Binding) error
}

// Settings reads and changes the catalogue of virtual hosts, users, and everything that
// belongs to them. A change is durable when ChangeCatalog returns.
type Settings interface {
	Catalog() *catalog.Catalog
	ChangeCatalog(changes ...catalog.Change) error
}

// Definitions exports definitions, and changes many of them at once.
type Definitions struct {
	definitions.Source
	Edit definitions.Editor
}

// Config configures an API. All fields but Logger are required, unless they say
// otherwise.
type Config struct {
	Topology Topology
	Lookup   Lookup
	Clients  Clients
	Sums     Sums
	Messages Messages
	Changes  Changes
	Settings Settings
	Policies settings.Policies
	// Definitions exports and imports definitions files.
	Definitions Definitions
	// CloseConnection closes a client connection with reason as the text. It tells
	// whether the connection existed.
	CloseConnection func(name, reason string) bool
	Maintenance     Maintenance
	Limits          Limits
	// Process is the program around the broker. Its zero value is that of a program in which
	// the broker is embedded.
	Process Process
	// History has the metrics of the last hour. Nil means that there are none.
	History *history.History
	// Sync waits until everything logged so far is on disk.
	Sync func() error
	// Site answers requests outside /api and /metrics, which are for the web page. Nil
	// means that there is none.
	Site      http.Handler
	Users     *auth.Users
	Certified func(*tls.ConnectionState) auth.External // returns the user that a certificate names, see httpapi.Config
	Listeners func() []status.Listener
	// Certificates returns nil without TLS.
	Certificates func() *status.Certificates
	Now          func() time.Time
	Logger       *slog.Logger // nil discards the log
	// LogTail has the latest lines of the log. Nil means that there are none.
	LogTail  *logtail.Tail
	Identity status.Identity
	NodeName string // warren@host
	// Provider lets users of the web page log in elsewhere. Nil means that they cannot.
	Provider httpapi.Provider
	// DefaultQueueType is for virtual hosts that are made without a type of their own. Empty
	// means classic.
	DefaultQueueType string
	// EffectiveConfig is the configuration as text, without secrets. It is "" if it is
	// not known.
	EffectiveConfig string
	// MaxConnections is the node's limit, 0 for none.
	MaxConnections int
	// DescriptorLimit is how many file descriptors the process may have, 0 if no limit is
	// known.
	DescriptorLimit int
	// DescriptorsLow tells whether hardly any file descriptors are left for clients. Nil
	// means that there are always enough.
	DescriptorsLow func() bool
	// Cluster is the cluster that the broker leads. Nil means that there is none.
	Cluster Cluster
	// Shovels is nil if the broker runs none.
	Shovels shovel.Shovels
	// MaxMessageBytes is the maximum size of a body that may be published.
	MaxMessageBytes int64
	// Hosts are additional names that requests may use for this server, besides the names
	// of this machine. If there are any, all requests have to use an allowed name.
	// Otherwise only requests that arrive on a loopback address have to.
	Hosts []string
	Rules httpapi.Rules
}

// API answers the requests. It is safe for concurrent use.
type API struct {
	Config
	*httpapi.Router
	liveness liveness
}

// Short names for the types of JSON objects, because they are written so often here.
type (
	object = httpapi.Object
	member = httpapi.Member
)

// request is a request, together with the API that answers it.
type request struct {
	*httpapi.Request
	api *API
}

// New returns the handler of all paths below /api and of /metrics.
func New(c Config) *API {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.LogTail == nil {
		c.LogTail = &logtail.Tail{}
	}
	if c.History == nil {
		c.History = &history.History{}
	}
	a := &API{Config: c, Router: httpapi.New(httpapi.Config{
		Users: c.Users, Certified: c.Certified, Provider: c.Provider, Catalog: c.Settings.Catalog, Now: c.Now, Logger: c.Logger, HoldMemory: c.Messages.HoldMemory, Hosts: c.Hosts, Site: c.Site,
		Title: "WarrenMQ " + c.Identity.Warren, Rules: c.Rules,
	})}
	a.liveness.sync, a.liveness.now = c.Sync, c.Now
	a.addRoutes()
	return a
}

var _ http.Handler = (*API)(nil)
