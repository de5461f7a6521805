package config

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/warrenmq/warren/broker"
)

// rabbitConf collects the settings of a rabbitmq.conf that have to be combined.
type rabbitConf struct {
	c          *Config
	ours       map[string]Setting // by key
	file       string
	place, key string            // of the setting that is currently applied
	places     map[string]string // of all keys so far

	tcp, tls     []string
	noTCP, noTLS bool
	versions     []string // of TLS
	amqp, http   rabbitTLS
	https        rabbitTLS
	prometheus   rabbitTLS
	user         rabbitUser
	loopback     []string // nil: do not change it
	backends     map[int]rabbitBackend
	cached       rabbitBackend
	lists        map[string][]string    // values for those of our settings that are spread over several lines, by key
	aliases      map[string]rabbitAlias // by number
}

func newRabbitConf(c *Config, file string) *rabbitConf {
	r := &rabbitConf{c: c, file: file, places: map[string]string{}, ours: map[string]Setting{}, backends: map[int]rabbitBackend{}, lists: map[string][]string{}, aliases: map[string]rabbitAlias{}}
	for _, s := range Settings() {
		r.ours[s.Key] = s
	}
	return r
}

// rabbitTLS has the options of one listener, or those that all listeners of a kind share.
type rabbitTLS struct {
	ip, port      string
	cert, key, ca string
	verify        string
	required      bool
}

// rabbitUser is the user that RabbitMQ creates at its first start.
type rabbitUser struct {
	name, password, vhost  string
	configure, write, read string
	tags                   []string // nil: administrator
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
	for _, step := range []func() error{r.putListeners, r.putTLS, r.putUser, r.putBackends, r.putOAuth2} {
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
	if len(r.tcp) > 0 {
		if err := r.put("listen", r.tcp...); err != nil {
			return err
		}
	}
	if r.prometheus != (rabbitTLS{}) {
		if err := r.put("metrics", net.JoinHostPort(r.prometheus.ip, orElse(r.prometheus.port, "15692"))); err != nil {
			return err
		}
	}
	switch {
	case r.http.port != "" || r.http.ip != "":
		return r.put("management", net.JoinHostPort(r.http.ip, orElse(r.http.port, "15672")))
	case r.https != (rabbitTLS{}):
		return r.put("management", off) // the management API has only a TLS listener
	}
	return nil
}

func orElse(value, other string) string {
	if value == "" {
		return other
	}
	return value
}

// putTLS sets up TLS with a single certificate for AMQP and the management API.
func (r *rabbitConf) putTLS() error {
	amqps, https := len(r.tls) > 0 && !r.noTLS, r.https != (rabbitTLS{})
	if !amqps && !https {
		return nil
	}
	files := r.amqp
	if !amqps || files.cert == "" {
		files = r.https
	}
	if files.cert == "" || files.key == "" {
		return errors.New("listeners with TLS need ssl_options.certfile and ssl_options.keyfile")
	}
	if https && r.https.cert != "" && r.https.cert != files.cert {
		r.c.Ignored = append(r.c.Ignored, Ignored{r.file, "management.ssl.certfile", "the management API has the certificate of ssl_options"})
	}
	ca := orElse(r.amqp.ca, r.https.ca)
	listen, management := []string{off}, off
	if amqps {
		listen = r.tls
	}
	if https {
		management = net.JoinHostPort(r.https.ip, orElse(r.https.port, "15671"))
	}
	minimum := "1.2"
	if len(r.versions) > 0 && !slices.ContainsFunc(r.versions, func(v string) bool { return v != "tlsv1.3" }) {
		minimum = "1.3"
	}
	if err := r.put("tls.listen", listen...); err != nil {
		return err
	}
	for _, s := range [][2]string{
		{"tls.management", management}, {"tls.cert", files.cert}, {"tls.key", files.key}, {"tls.client_ca", ca},
		{"tls.client_certs", r.amqp.clients()}, {"tls.management_client_certs", r.https.clients()}, {"tls.min_version", minimum},
	} {
		if err := r.put(s[0], s[1]); err != nil {
			return err
		}
	}
	return nil
}

// clients says whether clients have to present a certificate.
func (t *rabbitTLS) clients() string {
	switch {
	case t.verify != "verify_peer":
		return string(broker.ClientNone)
	case t.required:
		return string(broker.ClientRequired)
	}
	return string(broker.ClientOptional)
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
	made, err := newUser(orElse(u.name, "guest"), orElse(u.password, "guest"), "", []string{orElse(u.vhost, "/")})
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
		made.Permissions = broker.Permissions{Configure: orElse(u.configure, ".*"), Write: orElse(u.write, ".*"), Read: orElse(u.read, ".*")}
	}
	c.putUser(made)
	return nil
}
