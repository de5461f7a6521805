package restrictions

import (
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
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			s, record := newSite(t, file), strings.TrimSuffix(file, ".conf")+".txt"
			if port, _ := strconv.Atoi(os.Getenv("WARREN_RABBITMQ_PORT")); port == 0 {
				t.Parallel()
			} else if answers := s.ask(s.startRabbitMQ(t, port)); os.Getenv("WARREN_RECORD") != "" {
				write(t, record, answers)
			} else {
				compare(t, "RabbitMQ", answers, read(t, record))
			}
			compare(t, "WarrenMQ", s.ask(s.startWarren(t)), read(t, record))
		})
	}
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
	servers   *certtest.Authority
	clients   map[string]*tls.Certificate
}

func newSite(t *testing.T, file string) *site {
	conf, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{dir: t.TempDir(), conf: "listeners.tcp.default = 127.0.0.1:{amqp}\ndistribution.listener.interface = 127.0.0.1\n" + string(conf),
		servers: certtest.NewAuthority(t, "servers")}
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
	var users []map[string]string
	for _, name := range []string{"anna", "otto", "CN=anna", "anna.example", "a@example.com", "b@example.com", "spiffe://example.com/anna"} {
		users = append(users, map[string]string{"name": name, "password": "secret", "tags": "administrator"})
	}
	definitions, _ := json.Marshal(map[string]any{"users": users, "vhosts": []map[string]string{{"name": "closed"}}})
	certtest.WriteFile(t, filepath.Join(s.dir, "definitions.json"), definitions)
	return s
}

// writeConf fills in the folder, as the broker sees it, and the ports. It returns the addresses.
func (s *site) writeConf(t *testing.T, dir string, port int) map[string]string {
	text, at := strings.ReplaceAll(s.conf, "{dir}", dir), map[string]string{}
	for i, name := range listeners() {
		text = strings.ReplaceAll(text, "{"+name+"}", strconv.Itoa(port+i))
		at[name] = "127.0.0.1:" + strconv.Itoa(port+i)
	}
	certtest.WriteFile(t, filepath.Join(s.dir, "rabbitmq.conf"), []byte(text))
	return at
}

func (s *site) startRabbitMQ(t *testing.T, port int) map[string]string {
	at := s.writeConf(t, "/mnt", port)
	run := func(verb string) {
		cmd := exec.Command("../peers/rabbitmq-forky.sh", verb, strconv.Itoa(port))
		cmd.Env = append(os.Environ(), "WARREN_RABBITMQ_FILES="+s.dir, "WARREN_RABBITMQ_PLUGINS=rabbitmq_auth_mechanism_ssl,rabbitmq_prometheus")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", verb, err, out)
		}
	}
	t.Cleanup(func() { run("stop") })
	run("start")
	awaitListener(t, at["amqps"])
	return at
}

// startWarren gives each address of the configuration a free port instead.
func (s *site) startWarren(t *testing.T) map[string]string {
	named := s.writeConf(t, s.dir, 1)
	c, err := config.Load(config.Sources{File: filepath.Join(s.dir, "rabbitmq.conf"), Flags: map[string][]string{"memory": {"true"}}})
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.Open(c.Broker(nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Shutdown(context.Background()) })
	opened := map[string]string{}
	for address, serve := range map[string]func(net.Listener) error{
		c.Listen[0]: b.Serve, c.TLS.Listen[0]: b.ServeTLS, c.Management: b.ServeManagement,
		c.TLS.Management: b.ServeManagementTLS, c.Metrics: b.ServeMetrics, c.TLS.Metrics: b.ServeMetricsTLS,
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
		go serve(l)
		opened[address] = l.Addr().String()
	}
	at := map[string]string{}
	for name, address := range named {
		at[name] = opened[address]
	}
	return at
}
