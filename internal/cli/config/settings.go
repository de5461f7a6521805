package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// Setting is one thing that can be configured. It has the same name everywhere: the key
// limits.frame_max is the flag --frame-max and the variable WARREN_FRAME_MAX.
type Setting struct {
	Key   string // in the TOML file
	Flag  string // without dashes
	Env   string
	List  bool   // the flag may be repeated; the variable is separated by commas
	Bool  bool   // true or false; the flag alone means true
	Arg   string // placeholder for the flag's value in the help
	Usage string

	set func(c *Config, values []string) error // len(values) is 1 unless List
	get func(c *Config) any                    // for printing: string, int64, bool, []string; not printed if get or its result is nil
}

// Settings returns all settings in the order in which they are printed and documented.
// The users in the file have their own form, [[users]].
func Settings() []Setting {
	return slices.Concat(whereSettings(), ruleSettings(), pageSettings(), dataSettings(), whoSettings(), []Setting{definitionsSetting()}, tlsSettings(), stompSettings(), clusterSettings(), authSettings(), oauth2Settings(), limitSettings(), logSettings(), compatibilitySettings())
}

// Default returns the default value as one would write it, "" if there is none.
func (s Setting) Default() string {
	if s.get == nil {
		return ""
	}
	switch v := s.get(Defaults()).(type) {
	case nil:
		return ""
	case []string:
		return strings.Join(v, ",")
	default:
		return fmt.Sprint(v)
	}
}

func setting(key, arg, usage string) Setting {
	name := strings.ReplaceAll(strings.TrimPrefix(key, "limits."), ".", "_")
	return Setting{
		Key: key, Flag: strings.ReplaceAll(name, "_", "-"), Env: envPrefix + strings.ToUpper(name),
		Arg: arg, Usage: usage,
	}
}

func whereSettings() []Setting {
	listen := listenSetting("listen", "address to listen on without TLS; repeat for more",
		func(c *Config) *[]string { return &c.Listen })

	management := addressSetting("management", "address of the management HTTP API and of /metrics, or off",
		func(c *Config) *string { return &c.Management })

	metrics := addressSetting("metrics", "address that serves only /metrics, such as :15692, for a Prometheus without access to the API",
		func(c *Config) *string { return &c.Metrics })

	hosts := listSetting("management_hosts", "NAME", "host name in URLs of the management API, if it is not localhost, an IP address or this machine's name; repeat for more",
		func(c *Config) *[]string { return &c.ManagementHosts }, func(v string) error {
			if v == "" || len(v) > 253 || strings.ContainsAny(v, "/:@ *") {
				return fmt.Errorf("%.40q is not a host name, such as mq.example.com (without scheme, port and patterns)", v)
			}
			return nil
		})
	hosts.Flag = "management-host"

	vhosts := setting("vhosts", "NAME", "virtual host to create in addition to /; repeat for more")
	vhosts.Flag, vhosts.Env, vhosts.List = "vhost", "WARREN_VHOSTS", true
	vhosts.set = func(c *Config, values []string) error {
		for _, v := range values {
			if v == "" || len(v) > 255 {
				return fmt.Errorf("a vhost name has 1 to 255 bytes, this one has %d", len(v))
			}
			if !slices.Contains(c.Vhosts, v) {
				c.Vhosts = append(c.Vhosts, v)
			}
		}
		return nil
	}
	vhosts.get = func(c *Config) any { return c.Vhosts }

	kind := setting("default_queue_type", "classic|quorum", "type of durable queues that are declared without x-queue-type, in these virtual hosts and in those that are made later without a type of their own")
	kind.set = func(c *Config, values []string) error {
		switch values[0] {
		case "classic", "rabbit_classic_queue":
			c.DefaultQueueType = ""
		case "quorum", "rabbit_quorum_queue":
			c.DefaultQueueType = "quorum"
		default:
			return fmt.Errorf("%.40q is neither classic nor quorum", values[0])
		}
		return nil
	}
	kind.get = func(c *Config) any { return cmp.Or(c.DefaultQueueType, "classic") }

	proxy := boolSetting("proxy_protocol", "AMQP clients connect through a load balancer that sends their addresses (PROXY protocol, version 1 or 2)",
		func(c *Config) *bool { return &c.ProxyProtocol })
	return []Setting{listen, proxy, management, metrics, hosts, vhosts, kind, ignoreKeysSetting()}
}

// off is the value of an address that switches a listener off.
const off = "off"

// listenSetting has the addresses of a listener for AMQP or STOMP.
func listenSetting(key, usage string, field func(*Config) *[]string) Setting {
	s := setting(key, "HOST:PORT|off", usage)
	s.List = true
	s.set = func(c *Config, values []string) (err error) {
		*field(c), err = listenAddresses(values)
		return err
	}
	s.get = func(c *Config) any { return orOff(*field(c)) }
	return s
}

func orOff(addresses []string) []string {
	if len(addresses) == 0 {
		return []string{off}
	}
	return addresses
}

// addressSetting has the address of a listener for HTTP, "" if it is off.
func addressSetting(key, usage string, field func(*Config) *string) Setting {
	s := setting(key, "HOST:PORT|off", usage)
	s.set = func(c *Config, values []string) error {
		if values[0] == off {
			*field(c) = ""
			return nil
		}
		if err := parseListen(values[0]); err != nil {
			return fmt.Errorf("%w; or off for none", err)
		}
		*field(c) = values[0]
		return nil
	}
	s.get = func(c *Config) any { return cmp.Or(*field(c), off) }
	return s
}

// listSetting takes any number of values. check may be nil.
func listSetting(key, arg, usage string, field func(*Config) *[]string, check func(string) error) Setting {
	s := setting(key, arg, usage)
	s.List = true
	s.set = func(c *Config, values []string) error {
		for i := 0; i < len(values) && check != nil; i++ {
			if err := check(values[i]); err != nil {
				return err
			}
		}
		*field(c) = append([]string(nil), values...)
		return nil
	}
	s.get = func(c *Config) any { return *field(c) }
	return s
}

// unlessEmpty keeps a text from being printed while it is empty.
func unlessEmpty(s Setting) Setting {
	return printedIf(func(c *Config) bool { return s.get(c) != "" }, s)
}

func printedIf(applies func(*Config) bool, s Setting) Setting {
	get := s.get
	s.get = func(c *Config) any {
		if !applies(c) {
			return nil
		}
		return get(c)
	}
	return s
}

// listenAddresses returns the addresses of an AMQP listener, none if it is off.
func listenAddresses(values []string) ([]string, error) {
	if len(values) == 1 && values[0] == off {
		return nil, nil
	}
	for _, v := range values {
		if err := parseListen(v); err != nil {
			return nil, err
		}
	}
	if len(values) == 0 {
		return nil, errors.New("names no address; give at least one, such as :5672, or off")
	}
	return values, nil
}

func dataSettings() []Setting {
	data := setting("data", "DIR", "directory for everything that survives a restart; created if it does not exist")
	data.set = func(c *Config, values []string) error {
		if values[0] == "" {
			return errors.New("names no directory (to keep everything in memory, use the setting memory)")
		}
		c.Data = values[0]
		return nil
	}
	data.get = func(c *Config) any {
		if c.Memory {
			return nil // --data and --memory cannot be combined
		}
		return c.Data
	}
	return []Setting{data, boolSetting("memory", "keep everything in memory: nothing survives a restart",
		func(c *Config) *bool { return &c.Memory })}
}

// definitionsSetting is separate from dataSettings, because it has its own table in the
// file.
func definitionsSetting() Setting {
	return unlessEmpty(textSetting("definitions.file", "FILE", "definitions file of RabbitMQ or WarrenMQ to import at the start, unless it has not changed since it was imported",
		func(c *Config) *string { return &c.Definitions }))
}

func boolSetting(key, usage string, field func(*Config) *bool) Setting {
	s := setting(key, "", usage)
	s.Bool = true
	s.set = func(c *Config, values []string) error {
		on, err := strconv.ParseBool(values[0])
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", values[0])
		}
		*field(c) = on
		return nil
	}
	s.get = func(c *Config) any { return *field(c) }
	return s
}

func whoSettings() []Setting {
	loopback := setting("loopback_users", "NAME", "user that can only log in from this machine, instead of guest; repeat for more, empty for none")
	loopback.Flag, loopback.List = "loopback-user", true
	loopback.set = func(c *Config, values []string) error {
		c.LoopbackUsers = slices.DeleteFunc(values, func(v string) bool { return v == "" })
		return nil
	}
	loopback.get = func(c *Config) any { return c.LoopbackUsers }

	user := setting("user", "NAME:PASSWORD", "add a user; other users of this machine can read a password in the process list, so prefer --user-hash or the file")
	user.List, user.Env = true, "WARREN_USERS"
	user.set = func(c *Config, values []string) error {
		return putUsers(c, values, func(name, password string) (User, error) {
			return newUser(name, password, "", nil)
		})
	}
	hash := setting("user_hash", "NAME:HASH", "add a user by salted password hash, as printed by `warren hash-password` or RabbitMQ")
	hash.List, hash.Env = true, "WARREN_USER_HASHES"
	hash.set = func(c *Config, values []string) error {
		return putUsers(c, values, func(name, hash string) (User, error) {
			return newUser(name, "", hash, nil)
		})
	}
	return []Setting{loopback, backendsSetting(), user, hash}
}

func putUsers(c *Config, values []string, make func(name, secret string) (User, error)) error {
	for _, v := range values {
		name, secret, err := splitUser(v)
		if err != nil {
			return err
		}
		u, err := make(name, secret)
		if err != nil {
			return err
		}
		c.putUser(u)
	}
	return nil
}

// newUser checks a user from any source. At most one of password and hash is given.
func newUser(name, password, hash string, vhosts []string) (User, error) {
	u := User{Name: name, Password: password, Hash: hash, Vhosts: vhosts}
	made, err := catalog.User{Hashing: catalog.SHA256}, error(nil) // for a login with a certificate
	switch {
	case hash != "":
		made, err = auth.HashedUser(hash)
	case password != "":
		made, err = auth.NewUser(password)
	}
	if err != nil {
		return u, fmt.Errorf("user '%s': %w", name, err)
	}
	return u, catalog.New().Put(made.Entry(name))
}

// checkTags refuses unknown tags.
func checkTags(u User, tags []string) error {
	if err := auth.CheckTags(tags...); err != nil {
		return fmt.Errorf("user '%s': %w", u.Name, err)
	}
	return nil
}

func limitSettings() []Setting {
	return []Setting{
		wholeSetting("limits.frame_max", "largest frame in bytes", 4096, 16<<20,
			func(c *Config) *uint32 { return &c.Limits.FrameMaxBytes }),
		wholeSetting("limits.channel_max", "maximum number of channels per connection", 1, math.MaxUint16,
			func(c *Config) *uint16 { return &c.Limits.ChannelMax }),
		span("limits.heartbeat", "heartbeat interval that the server proposes, in whole seconds; 0 for none", 0, math.MaxUint16*time.Second,
			func(c *Config) *time.Duration { return &c.Limits.Heartbeat }),
		amount("limits.max_message_size", "largest message body", 1, maxMessageCeiling,
			func(c *Config) *int64 { return &c.Limits.MaxMessageBytes }),
		wholeSetting("limits.max_connections", "maximum number of connections; 0 for as many as the limit of open files allows", 0, math.MaxInt32,
			func(c *Config) *int { return &c.Limits.MaxConnections }),
		wholeSetting("limits.connection_rate", "AMQP connections accepted per second, so that many clients that reconnect at once do not slow down the others; 0 for no limit", 0, 1_000_000,
			func(c *Config) *int { return &c.Limits.ConnectionRate }),
		wholeSetting("limits.event_loops", "on Linux: number of threads that serve the connections of clients; 0 for one for every two processors, -1 to give each connection its own goroutines instead", -1, 256,
			func(c *Config) *int { return &c.Limits.EventLoops }),
		wholeSetting("limits.management_connections", "maximum number of HTTP connections to the management API; beyond that, new ones replace idle ones", 1, 65536,
			func(c *Config) *int { return &c.Limits.ManagementConnections }),
		wholeSetting("limits.management_connections_per_address", "maximum number of HTTP connections from one address", 1, 65536,
			func(c *Config) *int { return &c.Limits.ManagementPerAddress }),
		memorySetting(),
		amount("limits.body_memory", "memory for bodies of persistent messages, and the same amount for transient ones; the rest is only on disk", minBodyMemory, maxBytes,
			func(c *Config) *int64 { return &c.Limits.BodyMemoryBytes }),
		amount("limits.index_memory", "memory for the indexes of long queues; the rest is kept in the data directory", minIndexMemory, maxBytes,
			func(c *Config) *int64 { return &c.Limits.IndexMemoryBytes }),
		amount("limits.disk_free_limit", "block publishers when the disk of the data directory has less free space than this; 0 blocks them only when hardly any is left", 0, maxBytes,
			func(c *Config) *int64 { return &c.Limits.DiskFreeBytes }),
		span("limits.handshake_timeout", "time in which a client has to log in after connecting", 100*time.Millisecond, time.Hour,
			func(c *Config) *time.Duration { return &c.Limits.HandshakeTimeout }),
		span("limits.consumer_timeout", "time in which a consumer of a quorum queue has to acknowledge a message; 0 for no limit", 0, 10*365*24*time.Hour,
			func(c *Config) *time.Duration { return &c.Limits.ConsumerTimeout }),
	}
}

func span(key, usage string, low, high time.Duration, field func(*Config) *time.Duration) Setting {
	s := setting(key, "DURATION", usage)
	s.set = func(c *Config, values []string) error {
		d, err := parseDuration(values[0])
		if err != nil {
			return err
		}
		if d < low || d > high {
			return fmt.Errorf("%s is out of range, it must be from %s to %s", d, low, high)
		}
		if key == "limits.heartbeat" && d%time.Second != 0 {
			return fmt.Errorf("%s is not a whole number of seconds, and the protocol has no smaller unit", d)
		}
		*field(c) = d
		return nil
	}
	s.get = func(c *Config) any { return field(c).String() }
	return s
}

// maxMessageCeiling is RabbitMQ's own maximum for max_message_size.
const maxMessageCeiling = 512 << 20

// minBodyMemory is one block of the log, the unit in which bodies are kept.
const minBodyMemory = 1 << 20

// minIndexMemory is 64,000 messages.
const minIndexMemory = 1 << 20

// maxBytes is larger than any real size, and small enough for sums not to overflow.
const maxBytes = 1 << 60

// amount is a setting with a number of bytes.
func amount(key, usage string, low, high int64, field func(*Config) *int64) Setting {
	s := setting(key, "BYTES", usage)
	s.set = func(c *Config, values []string) error {
		n, err := parseBytes(values[0])
		if err != nil {
			return err
		}
		if n < low || n > high {
			return fmt.Errorf("%s is out of range, it must be from %s to %s", formatBytes(n), inWords(low), formatBytes(high))
		}
		*field(c) = n
		return nil
	}
	s.get = func(c *Config) any { return formatBytes(*field(c)) }
	return s
}

// inWords writes 1 as "1 byte", because a bare 1 would look like a number without a unit.
func inWords(bytes int64) string {
	if bytes == 1 {
		return "1 byte"
	}
	return formatBytes(bytes)
}

// minMemory is the least memory with which the broker works: two chunks of bodies.
const minMemory = 2 << 20

func memorySetting() Setting {
	s := setting("limits.memory_limit", "BYTES|N%", "block publishers when the broker uses this much memory, in bytes (512MiB) or as a share of what this process may use")
	s.set = func(c *Config, values []string) error {
		size, err := parseSize(values[0])
		if err != nil {
			return err
		}
		if usable := UsableMemoryBytes(); size.In(usable) < minMemory {
			text := fmt.Sprintf("%s is out of range, it must be at least %s", size, formatBytes(minMemory))
			if size.Percent > 0 {
				text = fmt.Sprintf("%s of %s is too little, it must be at least %s", size, formatBytes(usable), formatBytes(minMemory))
			}
			return errors.New(text)
		}
		c.Limits.Memory = size
		return nil
	}
	s.get = func(c *Config) any { return c.Limits.Memory.String() }
	return s
}

func logSettings() []Setting {
	level := setting("log.level", "LEVEL", "debug, info, warn or error")
	level.set = func(c *Config, values []string) error {
		l, err := parseLevel(values[0])
		if err == nil {
			c.Log.Level = l
		}
		return err
	}
	level.get = func(c *Config) any { return strings.ToLower(c.Log.Level.String()) }

	format := setting("log.format", "FORMAT", "text or json")
	format.set = func(c *Config, values []string) error {
		if values[0] != "text" && values[0] != "json" {
			return fmt.Errorf("%s is not a log format, choose text or json", strconv.Quote(values[0]))
		}
		c.Log.Format = values[0]
		return nil
	}
	format.get = func(c *Config) any { return c.Log.Format }

	file := unlessEmpty(textSetting("log.file", "FILE", "append the log to this file instead of writing it to standard error; SIGHUP reopens the file",
		func(c *Config) *string { return &c.Log.File }))
	return []Setting{level, format, file}
}
