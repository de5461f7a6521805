package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/broker"
)

// rabbitConf collects the settings of a rabbitmq.conf that have to be combined.
type rabbitConf struct {
	c          *Config
	ours       map[string]Setting // by key
	schema     schema
	file       string
	place, key string            // of the setting that is currently applied
	places     map[string]string // of all keys so far

	tcp, tls     []string
	noTCP, noTLS bool
	amqp         rabbitTLS
	// The listeners of the management API: management.tcp, management.ssl and management.listener.
	http, httpsAddress, legacy rabbitAddress
	https, legacyTLS           rabbitTLS
	legacySecure               bool
	headers                    []string
	// Those of Prometheus, without and with TLS.
	prometheus, metricsAddress rabbitAddress
	metricsTLS                 rabbitTLS
	noMetrics                  bool

	stomp rabbitSTOMP

	mechanisms      []string // those that warren has
	mechanismsGiven bool
	levelRank       int // of the key that has set the level of the log
	nodes           int // of a cluster
	user            rabbitUser
	loopback        []string // nil: do not change it
	backends        map[int]rabbitBackend
	cached          rabbitBackend
	lists           map[string][]string    // values for those of our settings that are spread over several lines, by key
	aliases         map[string]rabbitAlias // by number
}

func newRabbitConf(c *Config, file string) *rabbitConf {
	r := &rabbitConf{c: c, schema: newSchema(), file: file, places: map[string]string{}, ours: map[string]Setting{}, backends: map[int]rabbitBackend{}, lists: map[string][]string{}, aliases: map[string]rabbitAlias{}}
	for _, s := range Settings() {
		r.ours[s.Key] = s
	}
	return r
}

// rabbitUser is the user that RabbitMQ creates at its first start.
type rabbitUser struct {
	name, password, vhost  string
	configure, write, read string
	tags                   []string // nil: administrator
	unlessDefinitions      bool     // see broker.User
}

// put applies one of our settings.
func (r *rabbitConf) put(key string, values ...string) error {
	s, ok := r.ours[key]
	if !ok {
		return fmt.Errorf("there is no setting %s", key) // a mistake in the table, which a test finds
	}
	if err := s.set(r.c, values); err != nil {
		return err
	}
	r.c.origin[key] = r.place
	return nil
}

func (r *rabbitConf) noListeners(value string, none *bool) error {
	if value != "none" {
		return errors.New("want none, or a listener with a name, such as listeners.tcp.default = 5672")
	}
	*none = true
	return nil
}

func (r *rabbitConf) finish() error {
	r.place = r.file
	for _, step := range []func() error{r.putListeners, r.putHTTP, r.putSTOMP, r.putTLS, r.putMechanisms, r.putUser, r.putBackends, r.putOAuth2} {
		if err := step(); err != nil {
			return fmt.Errorf("%s: %w", r.file, err)
		}
	}
	return nil
}

func (r *rabbitConf) putListeners() error {
	if r.noTCP {
		r.tcp = []string{off}
	}
	if len(r.tcp) == 0 {
		return nil
	}
	return r.put("listen", r.tcp...)
}

// putUser records the default user for applyRabbitEnv.
func (r *rabbitConf) putUser() error {
	if r.loopback != nil {
		if err := r.put("loopback_users", r.loopback...); err != nil {
			return err
		}
	}
	r.c.rabbitUser = r.user
	return nil
}

// applyRabbitEnv adds the default user. A rabbitmq.conf and the variables of RabbitMQ's
// container image describe it together; a variable takes precedence.
func (c *Config) applyRabbitEnv(getenv func(string) (string, bool)) error {
	u := c.rabbitUser
	for _, v := range []struct {
		name  string
		field *string
	}{{"RABBITMQ_DEFAULT_USER", &u.name}, {"RABBITMQ_DEFAULT_PASS", &u.password}, {"RABBITMQ_DEFAULT_VHOST", &u.vhost}} {
		if value, _ := getenv(v.name); value != "" {
			*v.field = value
		}
	}
	if err := c.putDefaultUser(u); err != nil {
		return fmt.Errorf("the default user of RabbitMQ's configuration: %w", err)
	}
	return nil
}

func (c *Config) putDefaultUser(u rabbitUser) error {
	if u.vhost != "" && !slices.Contains(c.Vhosts, u.vhost) {
		c.Vhosts = append(c.Vhosts, u.vhost)
	}
	if u.name == "" && u.password == "" && u.tags == nil && u.configure+u.write+u.read == "" {
		return nil
	}
	made, err := newUser(cmp.Or(u.name, "guest"), cmp.Or(u.password, "guest"), "", []string{cmp.Or(u.vhost, "/")})
	if err != nil {
		return err
	}
	if made.Tags = u.tags; u.tags == nil {
		made.Tags = []string{"administrator"}
	}
	if err := checkTags(made, made.Tags); err != nil {
		return err
	}
	if u.configure+u.write+u.read != "" {
		made.Permissions = broker.Permissions{Configure: cmp.Or(u.configure, ".*"), Write: cmp.Or(u.write, ".*"), Read: cmp.Or(u.read, ".*")}
	}
	if made.UnlessDefinitions = u.unlessDefinitions; u.unlessDefinitions {
		c.Ignored = append(c.Ignored, Ignored{c.origin["definitions.file"], "default_user", "as in RabbitMQ, this user is not created beside definitions; one that exists stays"})
	}
	c.putUser(made)
	return nil
}
