package restrictions

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// listeners returns the names that stand for ports in the files, in the order of the ports.
func listeners() []string {
	return []string{"amqp", "amqps", "http", "https", "metrics", "metrics-tls"}
}

func TestSameFileSameAnswers(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.conf")
	if len(files) == 0 {
		t.Fatal("there are no files")
	}
	port, _ := strconv.Atoi(os.Getenv("WARREN_RABBITMQ_PORT"))
	var all sync.WaitGroup // not t.Parallel, which allows only as many as there are processors: they mostly wait
	for _, file := range files {
		all.Go(func() { t.Run(filepath.Base(file), func(t *testing.T) { compareOn(t, file, port) }) })
		if port != 0 {
			all.Wait()
		}
	}
	all.Wait()
}

// compareOn starts no RabbitMQ if its port is 0.
func compareOn(t *testing.T, file string, port int) {
	s, record := newSite(t, file), strings.TrimSuffix(file, ".conf")+".txt"
	switch {
	case port == 0:
	case os.Getenv("WARREN_RECORD") != "":
		write(t, record, s.ask(s.startRabbitMQ(t, port)))
	default:
		compare(t, "RabbitMQ", s.ask(s.startRabbitMQ(t, port)), read(t, record))
	}
	compare(t, "WarrenMQ", s.ask(s.startWarren(t)), stricter(read(t, record)))
}

// stricter changes the answers where WarrenMQ refuses on purpose whom RabbitMQ lets in: it tries the default user's
// password for nobody else, and with ssl_cert_login a client without a certificate has to log in.
func stricter(answers map[string]string) map[string]string {
	for _, question := range []string{"stomp, otto, no password", "stomps, otto, no password", "stomps, no login, no certificate"} {
		if _, asked := answers[question]; asked {
			answers[question] = refused
		}
	}
	return answers
}

func compare(t *testing.T, who string, got, want map[string]string) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s gave %d answers, and %d are recorded", who, len(got), len(want))
	}
	for _, question := range slices.Sorted(maps.Keys(want)) {
		if got[question] != want[question] {
			t.Errorf("%s: %s says %q, recorded is %q", question, who, got[question], want[question])
		}
	}
}

func write(t *testing.T, name string, answers map[string]string) {
	var text strings.Builder
	for _, question := range slices.Sorted(maps.Keys(answers)) {
		text.WriteString(question + ": " + answers[question] + "\n")
	}
	if err := os.WriteFile(name, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) map[string]string {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	answers := map[string]string{}
	for line := range strings.Lines(string(text)) {
		question, answer, _ := strings.Cut(strings.TrimSpace(line), ": ")
		answers[question] = answer
	}
	return answers
}

// site is a rabbitmq.conf with the files that it names, and the certificates of its clients.
type site struct {
	dir, conf string
	fill      []string // more names in braces, each followed by its value
	accounts  map[string]account
	servers   *certtest.Authority
	clients   map[string]*tls.Certificate
}

func newSite(t *testing.T, file string) *site {
	conf, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{dir: t.TempDir(), conf: "distribution.listener.interface = 127.0.0.1\n" + string(conf),
		servers: certtest.NewAuthority(t, "servers"), accounts: map[string]account{}}
	if !s.has("NODE_PORT=") {
		s.conf = "listeners.tcp.default = 127.0.0.1:{amqp}\n" + s.conf
	}
	issuer := s.servers.Intermediate(t, "issuer") // clients know only the root, and brokers find this one in cacertfile
	for _, name := range []string{"amqp", "web"} {
		issuer.Issue(t, func(c *x509.Certificate) { c.Subject.CommonName, c.DNSNames = name, []string{"localhost"} }).Write(t, s.dir, name)
	}
	apps, operators := certtest.NewAuthority(t, "apps"), certtest.NewAuthority(t, "operators")
	certtest.WriteFile(t, filepath.Join(s.dir, "apps.pem"), slices.Concat(apps.PEM, issuer.PEM, s.servers.PEM))
	certtest.WriteFile(t, filepath.Join(s.dir, "operators.pem"), slices.Concat(operators.PEM, issuer.PEM, s.servers.PEM))
	issue := func(by ...*certtest.Authority) *tls.Certificate {
		pair := by[0].Issue(t, func(c *x509.Certificate) {
			c.Subject.CommonName, c.DNSNames, c.EmailAddresses = "anna", []string{"anna.example"}, []string{"a@example.com", "b@example.com"}
			c.URIs = []*url.URL{{Scheme: "spiffe", Host: "example.com", Path: "/anna"}}
		})
		for _, between := range by[:len(by)-1] {
			pair.Certificate = append(pair.Certificate, between.PEM...)
		}
		return new(pair.TLS(t))
	}
	branch := apps.Intermediate(t, "branch")
	s.clients = map[string]*tls.Certificate{
		"no certificate": {}, "app": issue(apps), "operator": issue(operators), "app without the names": new(apps.Client(t, "otto").TLS(t)),
		"app below one authority": issue(branch, apps), "app below two authorities": issue(branch.Intermediate(t, "team"), branch, apps),
	}
	apps.Client(t, "broker").Write(t, s.dir, "broker")
	s.addDirectory(t)
	s.addWebServer(t, apps)
	var users []map[string]string
	for _, name := range []string{"anna", "otto", "CN=anna", "anna.example", "a@example.com", "b@example.com", "spiffe://example.com/anna"} {
		users = append(users, map[string]string{"name": name, "password": "secret", "tags": "administrator"})
	}
	definitions, _ := json.Marshal(map[string]any{"users": users, "vhosts": []map[string]string{{"name": "closed"}, {"name": "shop"}},
		"permissions": []map[string]string{{"user": "otto", "vhost": "shop", "configure": "^allowed$", "write": ".*", "read": ".*"}}})
	certtest.WriteFile(t, filepath.Join(s.dir, "definitions.json"), definitions)
	return s
}

func (s *site) has(text string) bool { return strings.Contains(s.conf, text) }

// writeConf fills in the folder, as the broker sees it, and the ports. It returns the addresses.
// A line "## NAME" begins another file than rabbitmq.conf.
func (s *site) writeConf(t *testing.T, dir string, port int) map[string]string {
	text, at := strings.NewReplacer(append(s.fill, "{dir}", dir)...).Replace(s.conf), map[string]string{}
	for i, name := range append(listeners(), stompListeners()...) {
		text = strings.ReplaceAll(text, "{"+name+"}", strconv.Itoa(port+i))
		at[name] = "127.0.0.1:" + strconv.Itoa(port+i)
	}
	for file := range strings.SplitSeq("rabbitmq.conf\n"+text, "\n## ") {
		name, content, _ := strings.Cut(file, "\n")
		if err := os.MkdirAll(filepath.Dir(filepath.Join(s.dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		certtest.WriteFile(t, filepath.Join(s.dir, name), []byte(content+"\n"))
	}
	return at
}

func (s *site) startRabbitMQ(t *testing.T, port int) map[string]string {
	at := s.writeConf(t, "/mnt", port)
	// The script sets RABBITMQ_NODE_PORT, and waits for that port.
	port += max(0, slices.IndexFunc(listeners(), func(name string) bool { return s.has("NODE_PORT={" + name + "}") }))
	plugins := "rabbitmq_auth_mechanism_ssl,rabbitmq_prometheus"
	for _, backend := range []string{"cache", "http", "ldap", "oauth2"} {
		if s.has("auth_" + backend + ".") {
			plugins += ",rabbitmq_auth_backend_" + backend
		}
	}
	if s.has("stomp.") {
		plugins += ",rabbitmq_stomp,rabbitmq_web_stomp"
	}
	run := func(verb string, more ...string) {
		cmd := exec.Command("../peers/rabbitmq-forky.sh", append([]string{verb, strconv.Itoa(port)}, more...)...)
		cmd.Env = append(os.Environ(), "WARREN_RABBITMQ_FILES="+s.dir, "WARREN_RABBITMQ_PLUGINS="+plugins)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", verb, err, out)
		}
	}
	t.Cleanup(func() { run("kill"); run("stop") })
	run("start")
	run("ctl", "await_startup")
	return at
}

// startWarren gives each address of the configuration a free port instead.
func (s *site) startWarren(t *testing.T) map[string]string {
	named := s.writeConf(t, s.dir, 1)
	c, err := config.Load(config.Sources{File: s.dir, Flags: map[string][]string{"memory": {"true"}}, Getenv: func(name string) (string, bool) {
		value, ok := map[string]string{"RABBITMQ_CONF_ENV_FILE": filepath.Join(s.dir, "env.conf"), "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1"}[name]
		return value, ok
	}})
	if err != nil {
		t.Fatal(err)
	}
	c.Limits.HandshakeTimeout = patience // hundreds of handshakes run at once, and one that is cut looks like a refusal
	b, err := broker.Open(c.Broker(nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Shutdown(context.Background()) })
	opened := map[string]string{}
	if len(c.Listen) > 1 || len(c.TLS.Listen) > 1 {
		t.Errorf("there are more listeners than the file asks for: %v, %v", c.Listen, c.TLS.Listen)
	}
	if !c.TLS.On() {
		c.TLS = config.TLS{} // it has the default addresses
	}
	for address, serve := range map[string]func(net.Listener) error{
		cmp.Or(c.Listen...): b.Serve, cmp.Or(c.TLS.Listen...): b.ServeTLS, c.Management: b.ServeManagement,
		c.TLS.Management: b.ServeManagementTLS, c.Metrics: b.ServeMetrics, c.TLS.Metrics: b.ServeMetricsTLS,
		cmp.Or(c.STOMP.Listen...): b.ServeSTOMP, cmp.Or(c.STOMP.TLSListen...): b.ServeSTOMPTLS,
		cmp.Or(c.STOMP.WebListen...): b.ServeWebSTOMP, cmp.Or(c.STOMP.WebTLSListen...): b.ServeWebSTOMPTLS,
	} {
		if address == "" {
			continue
		}
		if !slices.Contains(slices.Collect(maps.Values(named)), address) {
			t.Errorf("the file does not ask for a listener at %s", address)
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = serve(l) }() // until the broker shuts down
		opened[address] = l.Addr().String()
	}
	at := map[string]string{}
	for name, address := range named {
		at[name] = opened[address]
	}
	return at
}
