package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
	"github.com/warrenmq/warren/internal/platform/descriptors"
	"github.com/warrenmq/warren/internal/platform/version"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures a Broker. The zero value works: it has the virtual host "/", the user guest
// with password guest, who can log in from loopback addresses only, and the limits below.
type Config struct {
	// VHosts are the names of the virtual hosts, at most 255 bytes each. Empty means "/". Virtual
	// hosts that are already in the data directory exist as well.
	VHosts []string
	// DefaultQueueType is "classic" or "quorum", the type of durable queues that are declared
	// without x-queue-type. It applies to VHosts and to virtual hosts that are added later without a
	// type of their own. Empty means classic.
	DefaultQueueType string
	// Users are the users who can log in. Empty means guest with password guest. With a data
	// directory, users that were added, changed or deleted at run time (PutUser, DeleteUser) stay
	// that way after a restart; a changed or deleted user returns to what is configured here once
	// you edit its entry. Guest is added to a directory that was set up with other users only if it
	// is among LoopbackUsers.
	Users []User
	// LoopbackUsers are the names of users who can log in from loopback addresses only. Nil means
	// guest; an empty slice that is not nil restricts nobody.
	LoopbackUsers []string
	// Mechanisms are the ways in which clients of Serve and ServeTLS may log in: "PLAIN",
	// "AMQPLAIN" (both with a password) and "EXTERNAL" (with a certificate). Empty means all.
	Mechanisms []string
	// AuthBackends are asked in order when a user logs in, until one of them accepts the user.
	// Empty means that only the broker's own users can log in. AuthHTTP configures the backend
	// "http", and AuthOAuth2 the backend "oauth2".
	AuthBackends []AuthBackend
	AuthHTTP     AuthHTTP
	AuthOAuth2   AuthOAuth2
	AuthLDAP     AuthLDAP // configures the backend "ldap"

	// DefinitionsFile is a definitions file exported by RabbitMQ or WarrenMQ, at most 64 MiB. Open
	// imports it, unless the file has not changed since Open last imported it. If Users is empty
	// and Dir is new, a broker with a DefinitionsFile does not create the user guest.
	DefinitionsFile string

	// Dir is the data directory. It keeps durable exchanges, queues and bindings, and persistent
	// messages in durable queues. A publisher confirm for such a message means that it is on the
	// disk (fsync). Open creates the directory if it is missing. Only one broker at a time can use
	// it. Empty keeps everything in memory.
	Dir string
	// BodyMemoryBytes bounds the memory for bodies of persistent messages, which are on the disk as
	// well. Bodies of other messages can use the same amount again; beyond that they go to scratch
	// files in Dir. 0 means 16 MiB. It is lowered to an eighth of MemoryLimitBytes (or 1 MiB if
	// that is more). Without Dir the field has no effect.
	BodyMemoryBytes int64
	// IndexMemoryBytes bounds the memory for the indexes of long queues, which take 16 bytes a
	// message. Beyond it, the middle of each index is kept in Dir. A burst can exceed it for up to
	// a second. 0 means 64 MiB. It is lowered to a quarter of MemoryLimitBytes (or 1 MiB if that is
	// more).
	IndexMemoryBytes int64
	// MinFreeDiskBytes is the free space on the disk of Dir below which publishers are blocked
	// (connection.blocked). 0 means 50 MB; a negative value blocks them only below 8 MiB.
	MinFreeDiskBytes int64

	// FrameMax is the largest frame in bytes, from 4096 to 16 MiB. 0 means 131072.
	FrameMax uint32
	// ChannelMax is the number of channels that a connection can open. 0 means 2047.
	ChannelMax uint16
	// Heartbeat is the interval that the broker proposes to clients: whole seconds, at most
	// 65535 s. 0 means 60 s; a negative value means no heartbeats.
	Heartbeat time.Duration
	// MaxMessageBytes is the size of the largest message body, at most 512 MiB. 0 means 16 MiB.
	MaxMessageBytes int64
	// MaxConnections bounds the number of client connections. 0 means as many as the limit of open
	// files (RLIMIT_NOFILE) allows, after subtracting what the data directory and the management
	// API need; a larger value has no effect. In-process connections and systems without such a
	// limit have no bound by default.
	MaxConnections int
	// ConnectionRate bounds how many connections the broker accepts a second. Further ones wait in
	// the operating system's queue. 0 means no limit.
	ConnectionRate int
	// EventLoops is the number of threads that serve the connections of clients, on Linux only.
	// One for every two processors is a good value for a program that is only a broker. 0 gives each
	// connection its own goroutines; connections from Dial, and all connections on other systems, always
	// have them. If Logger blocks, it holds up all connections of a loop.
	EventLoops int
	// ManagementConnections bounds the HTTP connections of each management listener. 0 means 1024.
	// ManagementConnectionsPerAddress bounds how many of them come from one address (in IPv6, from
	// one /64). 0 means 512. At the bound, an idle connection is closed to make room for a new one.
	ManagementConnections, ManagementConnectionsPerAddress int
	// ManagementHosts are further host names under which clients can reach the management API.
	// localhost, IP addresses and the name of this machine always work. If ManagementHosts is set,
	// requests to any other name are refused. If it is empty, they are refused only when they
	// arrive on a loopback address.
	ManagementHosts []string
	// EffectiveConfig is the configuration as text, without secrets. Administrators can read it
	// with GET /api/config/effective. If it is empty, that path does not exist.
	EffectiveConfig string
	// MemoryLimitBytes is the memory limit, at least 2 MiB. It covers message bodies and everything
	// else that clients make the broker hold. Above it, publishers are blocked
	// (connection.blocked); docs/reference/limits.md says what counts, and what is refused. The garbage
	// collector needs about a third more, so set GOMEMLIMIT for a program in a small container. 0
	// means 1 GiB; a negative value means no limit.
	MemoryLimitBytes int64
	// HandshakeTimeout is the time that a client has from connecting until connection.open. 0 means
	// 10 s.
	HandshakeTimeout time.Duration
	// ConsumerTimeout is how long a consumer of a quorum queue has to acknowledge a message. After
	// that time the message goes back to the queue, and the consumer is cancelled. Queues, policies
	// and consumers can say otherwise (x-consumer-timeout). 0 means 30 minutes; a negative value means
	// that there is no limit.
	ConsumerTimeout time.Duration

	// ProxyProtocol makes Serve and ServeTLS expect a PROXY protocol header (version 1 or 2) at the
	// start of every connection. Load balancers send it to say who the client is. The broker trusts
	// the header, so only load balancers should be able to reach the listener.
	ProxyProtocol bool
	// TLS configures ServeTLS and ServeManagementTLS.
	TLS TLS
	// ManagementTLS, unless it is the zero value, configures ServeManagementTLS instead of TLS.
	// MetricsTLS configures ServeMetricsTLS. In both, ClientCertificates is about HTTP clients, and
	// a certificate only lets a client connect: it logs in nobody.
	ManagementTLS, MetricsTLS TLS
	// STOMP configures ServeSTOMP and its variants, and WebSTOMP adds to that for WebSocket.
	STOMP    STOMP
	WebSTOMP WebSTOMP
	// HTTPRules restrict the management API.
	HTTPRules HTTPRules

	// Logger receives the broker's log output; nil discards it.
	Logger *slog.Logger
	// Version is the version of WarrenMQ that clients see as warren_version. Empty means the
	// version of this module in the program's build information.
	Version string
	// Product and RabbitMQVersion are the name and version that the broker reports in server
	// properties, in the management API and in metrics. Some of RabbitMQ's clients use fewer
	// features if they see another name, an old version, or a version that is not a number. Product
	// has at most 64 bytes; empty means RabbitMQ. RabbitMQVersion is three numbers, such as 4.2.1;
	// empty means 4.3.0, the version whose behaviour the broker follows.
	Product, RabbitMQVersion string
	// Clock replaces the machine's clock in tests. Nil means the machine's clock.
	Clock Clock

	guestOnly bool // Users was empty

	// fileSystem replaces the machine's file system in brokertest.
	fileSystem vfs.FS
	// cluster is the cluster that the broker leads, nil if there is none.
	cluster mgmt.Cluster
	// startShovels starts the shovels, nil if the broker has none.
	startShovels func(shovel.Host) shovel.Shovels
	process      mgmt.Process
	logBytes     int64 // size of a log file, 0 for the default
}

// User is a user who can log in.
type User struct {
	Name string
	// Password is the password in clear text. PasswordHash is used instead if it is set: a hash as
	// in RabbitMQ's definitions, base64 of a 4-byte salt followed by SHA-256(salt + password).
	Password     string
	PasswordHash string
	// NoPassword means that the user can only log in with a certificate (see TLS.LoginFrom).
	NoPassword bool
	// VHosts are the virtual hosts that the user can open. Empty means all.
	VHosts []string
	// Permissions limit what the user can do in VHosts. They can only be set together with VHosts.
	// The zero value allows everything.
	Permissions Permissions
	// Tags say what the user can do in the management API: "administrator", "monitoring",
	// "policymaker" and "management" mean the same as in RabbitMQ. Nil means administrator, or
	// management if VHosts is set. An empty slice that is not nil means no access.
	Tags []string
	// UnlessDefinitions keeps the user from being created if there is a DefinitionsFile, like
	// RabbitMQ's default user. If an earlier start has created the user, it stays.
	UnlessDefinitions bool
}

// Permissions are regular expressions that match the names of the queues and exchanges which a user
// can declare and delete (Configure), publish to (Write) and consume from (Read). An empty
// expression matches no name.
type Permissions struct{ Configure, Write, Read string }

// Clock is a source of time.
type Clock interface {
	Now() time.Time
	// AfterFunc waits for d and then calls f in its own goroutine. The function stop cancels the
	// call; it returns false if that was too late.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

const (
	defaultFrameMax    = 131072
	maxFrameMax        = 16 << 20
	defaultChannelMax  = 2047
	defaultHeartbeat   = 60 * time.Second
	defaultMessageMax  = 16 << 20
	maxMessageMax      = 512 << 20
	defaultMemoryLimit = 1 << 30
	minMemoryLimit     = 2 << 20 // one chunk of bodies that is being filled, and one that is being emptied
	defaultHandshake   = 10 * time.Second
	defaultMinFreeDisk = 50_000_000
)

// Defaults returns a Config that behaves like the zero Config, with every default filled in. Users,
// VHosts and LoopbackUsers are those of a new broker.
func Defaults() Config {
	c, err := Config{}.withDefaults()
	if err != nil {
		panic("broker: the defaults are wrong: " + err.Error())
	}
	c.BodyMemoryBytes, c.IndexMemoryBytes = engine.DefaultBodyBytes, engine.DefaultIndexBytes
	c.ManagementConnections, c.ManagementConnectionsPerAddress = httpapi.DefaultConnections, httpapi.DefaultPerAddress
	return c
}

// withDefaults fills in the fields that are not set, and checks the others.
func (c Config) withDefaults() (Config, error) {
	if len(c.VHosts) == 0 {
		c.VHosts = []string{"/"}
	}
	if len(c.Users) == 0 {
		c.Users, c.guestOnly = []User{{Name: "guest", Password: "guest"}}, true
	}
	if c.LoopbackUsers == nil {
		c.LoopbackUsers = []string{"guest"}
	}
	setDefault(&c.FrameMax, defaultFrameMax)
	setDefault(&c.ChannelMax, defaultChannelMax)
	setDefault(&c.Heartbeat, defaultHeartbeat)
	setDefault(&c.MaxMessageBytes, defaultMessageMax)
	setDefault(&c.MemoryLimitBytes, defaultMemoryLimit)
	setDefault(&c.HandshakeTimeout, defaultHandshake)
	setDefault(&c.ConsumerTimeout, engine.DefaultConsumerTimeout)
	setDefault(&c.MinFreeDiskBytes, defaultMinFreeDisk)
	setDefault(&c.Product, status.DefaultProduct)
	setDefault(&c.RabbitMQVersion, status.DefaultVersion)
	if err := c.identity().Check(); err != nil {
		return c, fmt.Errorf("broker: %w", err)
	}
	if c.Version == "" {
		c.Version = version.Number()
	}
	switch {
	case c.FrameMax < wire.FrameMinSize || c.FrameMax > maxFrameMax:
		return c, fmt.Errorf("broker: FrameMax is %d bytes, it has to be %d to %d", c.FrameMax, wire.FrameMinSize, maxFrameMax)
	case c.MaxMessageBytes < 0 || c.MaxMessageBytes > maxMessageMax:
		return c, fmt.Errorf("broker: MaxMessageBytes is %d, it has to be 1 to %d", c.MaxMessageBytes, maxMessageMax)
	case c.ManagementConnections < 0 || c.ManagementConnectionsPerAddress < 0:
		return c, fmt.Errorf("broker: ManagementConnections and ManagementConnectionsPerAddress have to be 0 (the default) or more, they are %d and %d",
			c.ManagementConnections, c.ManagementConnectionsPerAddress)
	case !slices.Contains([]string{"", "classic", "quorum"}, c.DefaultQueueType):
		return c, fmt.Errorf("broker: DefaultQueueType is %.40q, it has to be classic or quorum", c.DefaultQueueType)
	case c.ConnectionRate < 0:
		return c, fmt.Errorf("broker: ConnectionRate is %d, it has to be 0 (no limit) or more", c.ConnectionRate)
	case c.EventLoops < 0:
		return c, fmt.Errorf("broker: EventLoops is %d, it has to be 0 (none) or more", c.EventLoops)
	case c.MaxConnections < 0:
		return c, fmt.Errorf("broker: MaxConnections is %d, it has to be 0 (what the limit of open files allows) or more", c.MaxConnections)
	case c.HandshakeTimeout < 0:
		return c, fmt.Errorf("broker: HandshakeTimeout is %s, it has to be positive", c.HandshakeTimeout)
	case c.Heartbeat > 65535*time.Second:
		return c, fmt.Errorf("broker: Heartbeat is %s, it has to be at most 65535s", c.Heartbeat)
	case c.Heartbeat > 0 && c.Heartbeat%time.Second != 0:
		return c, fmt.Errorf("broker: Heartbeat is %s, it has to be whole seconds, because the protocol has no smaller unit", c.Heartbeat)
	case c.MemoryLimitBytes > 0 && c.MemoryLimitBytes < minMemoryLimit:
		return c, fmt.Errorf("broker: MemoryLimitBytes is %d, it has to be at least %d, or negative for no limit", c.MemoryLimitBytes, minMemoryLimit)
	}
	for _, name := range c.ManagementHosts {
		if name == "" || strings.ContainsAny(name, "/:@ *") {
			return c, fmt.Errorf("broker: %.40q in ManagementHosts is not a host name, such as mq.example.com", name)
		}
	}
	for i, v := range c.VHosts {
		if len(v) > 255 {
			return c, fmt.Errorf("broker: the name of virtual host %d is longer than 255 bytes", i+1)
		}
	}
	return c, c.checkRules()
}

// disk configures the engine's data directory. It returns nil without a Dir.
func (c *Config) disk(b descriptors.Budget, onFailure func(error)) *engine.DiskConfig {
	if c.Dir == "" {
		return nil
	}
	d := &engine.DiskConfig{
		FS: c.files(), Dir: c.Dir, FileBytes: c.logBytes, ResidentBytes: c.BodyMemoryBytes, IndexBytes: c.IndexMemoryBytes,
		MinFreeBytes: uint64(max(c.MinFreeDiskBytes, 0)), OnFailure: onFailure,
		ReadFiles: b.ReadFiles, Uploads: b.Uploads,
	}
	return d
}

// files returns the file system that has the data directory.
func (c *Config) files() vfs.FS {
	if c.fileSystem == nil {
		return vfs.OS{}
	}
	return c.fileSystem
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func (c *Config) heartbeatSeconds() uint16 {
	if c.Heartbeat < 0 {
		return 0
	}
	return uint16(c.Heartbeat / time.Second)
}

func (c *Config) identity() status.Identity {
	return status.Identity{Product: c.Product, Version: c.RabbitMQVersion, Warren: c.Version}
}
