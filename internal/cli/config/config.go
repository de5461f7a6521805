package config

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker"
)

// Config is the effective configuration. Load returns one whose values have all been
// checked.
type Config struct {
	Listen     []string // HOST:PORT or :PORT (all interfaces), without TLS; none: off
	Management string   // HOST:PORT of the management API; "": off
	Metrics    string   // HOST:PORT of a listener that serves only /metrics; "": off
	TLS        TLS
	// ManagementTLS and MetricsTLS are for listeners with settings of their own. Their addresses are in TLS.
	ManagementTLS, MetricsTLS TLS
	STOMP                     STOMP
	HTTP                      broker.HTTPRules
	Mechanisms                []string // of SASL; none: all
	Cluster                   Cluster
	ProxyProtocol             bool                 // AMQP connections begin with a PROXY header
	Data                      string               // the data directory; "" if Memory
	Memory                    bool                 // nothing is kept on disk
	Definitions               string               // a definitions file to import; "": none
	Vhosts                    []string             // always has "/", in the order given
	Users                     []User               // at least one
	LoopbackUsers             []string             // may log in from loopback addresses only
	AuthBackends              []broker.AuthBackend // at least one
	AuthHTTP                  broker.AuthHTTP
	AuthOAuth2                broker.AuthOAuth2
	AuthLDAP                  broker.AuthLDAP
	Limits                    Limits
	Log                       Log
	Compatibility             Compatibility

	DefaultQueueType string // of the vhosts, "" for classic

	// ManagementHosts are additional names for the management API, besides the names of
	// the machine. If there are none, only requests that arrive on a loopback address are
	// checked.
	ManagementHosts []string

	// Ignored are the settings of a rabbitmq.conf that have no effect.
	Ignored []Ignored

	refused    []Ignored // settings of RabbitMQ that stop the start
	ignoreKeys []string  // those of them that do not

	verifyAudience bool // of OAuth 2 tokens

	rabbitUser rabbitUser // from a rabbitmq.conf

	origin map[string]string // setting key -> where its value comes from; absent: default

	defaultUsers bool // no source names a user, so Users are the broker's defaults

	seenData, seenMemory string // the origins that chooseWhere saw last time
}

// User is a user who may log in, either with a password, given in clear text or as a hash
// in RabbitMQ's base64 form (auth.HashPassword), or with a certificate if there is
// neither.
type User struct {
	Name     string
	Password string
	Hash     string
	Vhosts   []string // which vhosts this user may open; empty: all
	// Permissions apply in all of Vhosts; the zero value means all permissions.
	Permissions broker.Permissions
	Tags        []string // for the management API, see broker.User; nil: depends on the vhosts

	UnlessDefinitions bool // see broker.User
}

// Limits limits what clients can demand of the broker. Names and defaults are those of
// RabbitMQ if it has the setting.
type Limits struct {
	FrameMaxBytes    uint32        // largest frame, 4096 and up
	ChannelMax       uint16        // channels of one connection, 1 and up
	Heartbeat        time.Duration // whole seconds up to 65535; 0: off
	MaxMessageBytes  int64         // largest message body
	MaxConnections   int           // 0: as many as the limit of open files allows
	ConnectionRate   int           // connections per second; 0: no limit
	EventLoops       int           // 0: one for every two processors, -1: none
	Memory           Size          // level at which publishers are blocked
	BodyMemoryBytes  int64         // bodies that are kept in memory in addition to the disk
	IndexMemoryBytes int64         // indexes of long queues kept in memory
	DiskFreeBytes    int64         // free space below which publishers are blocked; 0: none
	HandshakeTimeout time.Duration // from accept to connection.open
	ConsumerTimeout  time.Duration // to acknowledge a message of a quorum queue; 0: no limit

	ManagementConnections int // of HTTP, 1 and up
	ManagementPerAddress  int // those of them from one address, 1 and up
}

// Compatibility is the product and version that the broker presents to clients, see
// broker.Config.
type Compatibility struct {
	Product string
	Version string
}

// Log says what the broker logs, and where.
type Log struct {
	Level  slog.Level
	Format string // text or json
	File   string // "": stderr
}

// DefaultData is the data directory if nothing names one.
const DefaultData = "./warren-data"

// Defaults returns the configuration that applies if nothing is configured, including
// users and vhosts.
func Defaults() *Config {
	c := base()
	c.complete()
	return c
}

// base returns all defaults except the users, which depend on whether a source names any.
//
// These are the broker package's own defaults, except for the memory limit: a standalone
// program can use a share of the machine's memory.
func base() *Config {
	d := broker.Defaults()
	return &Config{
		Cluster:        Cluster{Heartbeat: 100 * time.Millisecond, SnapshotRate: 64 << 20},
		Listen:         []string{":5672"},
		Management:     ":15672",
		TLS:            defaultTLS(),
		ManagementTLS:  defaultTLS(),
		MetricsTLS:     defaultTLS(),
		STOMP:          defaultSTOMP(),
		Data:           DefaultData,
		Vhosts:         d.VHosts,
		LoopbackUsers:  d.LoopbackUsers,
		AuthBackends:   []broker.AuthBackend{{Login: "internal", Permissions: "internal"}},
		AuthHTTP:       defaultAuthHTTP(),
		verifyAudience: true,
		Limits: Limits{
			FrameMaxBytes:    d.FrameMax,
			ChannelMax:       d.ChannelMax,
			Heartbeat:        d.Heartbeat,
			MaxMessageBytes:  d.MaxMessageBytes,
			Memory:           Size{Percent: 60},
			BodyMemoryBytes:  d.BodyMemoryBytes,
			IndexMemoryBytes: d.IndexMemoryBytes,
			DiskFreeBytes:    d.MinFreeDiskBytes,
			HandshakeTimeout: d.HandshakeTimeout,
			ConsumerTimeout:  d.ConsumerTimeout,

			ManagementConnections: d.ManagementConnections,
			ManagementPerAddress:  d.ManagementConnectionsPerAddress,
		},
		Log:           Log{Level: slog.LevelInfo, Format: "text"},
		Compatibility: Compatibility{Product: d.Product, Version: d.RabbitMQVersion},
		origin:        map[string]string{},
	}
}

// Named reports whether some source sets the setting with that key, so that it is not just
// the default.
func (c *Config) Named(key string) bool { return c.origin[key] != "" }

// complete adds the defaults that apply only if nothing is configured.
func (c *Config) complete() {
	if c.Memory {
		c.Data = ""
	}
	if len(c.Users) > 0 {
		return
	}
	c.defaultUsers = true
	for _, u := range broker.Defaults().Users {
		c.Users = append(c.Users, User{Name: u.Name, Password: u.Password})
	}
}

// check checks what depends on several settings.
func (c *Config) check() error {
	if err := c.checkRefused(); err != nil {
		return err
	}
	for _, u := range c.Users {
		for _, v := range u.Vhosts {
			if !slices.Contains(c.Vhosts, v) {
				return fmt.Errorf("user '%s' may open the vhost '%s', but there is no such vhost (it must be among the vhosts too)", u.Name, v)
			}
		}
	}
	if err := c.Cluster.check(c); err != nil {
		return err
	}
	if err := c.TLS.check(c); err != nil {
		return err
	}
	return c.STOMP.check(c)
}

// putUser adds a user, or replaces the one with the same name.
func (c *Config) putUser(u User) {
	for i := range c.Users {
		if c.Users[i].Name == u.Name {
			c.Users[i] = u
			return
		}
	}
	c.Users = append(c.Users, u)
}
