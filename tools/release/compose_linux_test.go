package main

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"sigs.k8s.io/yaml"

	"github.com/warrenmq/warren/internal/cli/local"
)

// service is what the test understands of a service in a compose file.
type service struct {
	Image       string
	Command     any // a text or a list
	User        string
	CapDrop     []string `json:"cap_drop"` // only ALL
	ReadOnly    bool     `json:"read_only"`
	Environment map[string]string
	Volumes     []string
	Ports       []string
	Healthcheck struct{ Test any }
	Want        expectation `json:"x-test"`
}

type expectation struct {
	URL     string            // of a client that gets in; by default guest at the usual port
	ShutOut string            `json:"shut-out"` // of one that does not
	Ready   []string          // on standard output, besides the ready line
	Log     []string          // on standard error
	Run     []string          // for the shell, as the container's user and as root
	First   map[string]string // more environment for the first container
	As      string            // the broker's user and group; by default the container's, or the image's own in place of root
	Refused string            // it does not start, and says this
}

// TestCompose: each service starts, passes its health check, takes a message, and still has it in a new container that gets
// only the named volumes and the folders of the host. WARREN_TEST_IMAGE is the image of a release, or a static binary to pack.
func TestCompose(t *testing.T) {
	archive := os.Getenv("WARREN_TEST_IMAGE")
	if archive == "" {
		t.Skip("it needs root, and WARREN_TEST_IMAGE")
	}
	if !strings.HasSuffix(archive, ".tar") {
		r := &release{source: "../..", out: t.TempDir(), work: t.TempDir(), version: "0.0.0", time: time.Unix(1e9, 0)}
		check(t, r.writeImages(t.Context(), []*binary{{platform: platform{"linux", runtime.GOARCH}, path: archive}}))
		archive = filepath.Join(r.out, "warren_0.0.0_image.tar")
	}
	images := map[string]unpacked{imageName: unpack(t, archive), imageName + ":noshell": unpack(t, strings.TrimSuffix(archive, ".tar")+"-noshell.tar")}
	if user := images[imageName+":noshell"].config.User; user != "10001:10001" {
		t.Errorf("the image without a shell starts as %s, so runAsNonRoot refuses it", user)
	}
	if _, err := os.Lstat(images[imageName+":noshell"].root + "/usr/bin/busybox"); err == nil {
		t.Error("the image without a shell has one")
	}
	var file struct {
		Services map[string]service
		Volumes  map[string]any
	}
	check(t, yaml.UnmarshalStrict(must(os.ReadFile("testdata/compose.yaml"))(t), &file))
	for name, s := range file.Services {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, images[s.Image], s)
			c := p.up(t, s.Want.First)
			if s.Want.Refused != "" {
				c.await(t, &c.stderr, s.Want.Refused)
				if <-c.ended; c.err == nil {
					t.Error("status 0")
				}
				return
			}
			ch := p.ready(t, c)
			must(ch.QueueDeclare("orders", true, false, false, false, nil))(t)
			check(t, ch.Confirm(false))
			if !must(ch.PublishWithDeferredConfirm("", "orders", true, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(name)}))(t).Wait() {
				t.Fatal("the message is not confirmed")
			}
			p.examine(t, c)
			c.stop(t)

			c = p.up(t, nil)
			m, there, err := p.ready(t, c).Get("orders", true)
			p.checkAccount(t, c)
			if err != nil || !there || string(m.Body) != name {
				t.Errorf("the new container has %q, %v", m.Body, err)
			}
			c.stop(t)
		})
	}
}

// project is a service with what outlasts its containers.
type project struct {
	service
	image  unpacked
	dir    string // that of the compose file
	mounts []mount
	tls    *tls.Config
}

func newProject(t *testing.T, image unpacked, s service) *project {
	p := &project{service: s, image: image, dir: t.TempDir()}
	check(t, os.CopyFS(p.dir, os.DirFS("testdata/files")))
	p.makeCertificate(t)
	for _, f := range []struct {
		name     string
		mode     fs.FileMode
		uid, gid int
	}{
		{"of-root", 0o755, 0, 0},                                                                       // as Docker makes a folder that is missing
		{"claim", fs.ModeSetgid | 0o775, 0, imageUser}, {"empty", fs.ModeSetgid | 0o777, 0, imageUser}, // with Kubernetes' fsGroup
		{"used", 0o755, 999, 0}, {"used/mnesia", 0o755, 999, 999}, {"used/mnesia/rabbit@mq", 0o755, 999, 999}, // as RabbitMQ's image leaves it
		{"closed", 0o700, 0, 0}, {"closed-of-rabbitmq", 0o700, 999, 999}, {"secrets", 0o755, 0, 0},
		{"trap", 0o777, imageUser, imageUser}, {"linked", 0o755, 0, 0}, {"linked/warren", 0o700, 0, 0},
	} {
		makeFolder(t, filepath.Join(p.dir, f.name), f.mode, f.uid, f.gid)
	}
	for name, text := range map[string]string{"used/mnesia/rabbit@mq/node-type.txt": "untouched", "secrets/password": "secret"} {
		check(t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
		check(t, os.Chown(filepath.Join(p.dir, name), 999, 999))
	}
	check(t, os.Symlink("/etc/warren", filepath.Join(p.dir, "trap/warren")))
	check(t, os.Symlink("/etc/warren", filepath.Join(p.dir, "linked/warren/elsewhere")))
	for _, v := range s.Volumes {
		parts := strings.Split(v, ":")
		m := mount{from: filepath.Join(p.dir, parts[0]), to: parts[1], readOnly: slices.Contains(parts[2:], "ro")}
		if !strings.HasPrefix(v, "./") {
			m.from = p.newVolume(t, m.to)
		}
		p.mounts = append(p.mounts, m)
	}
	return p
}

func makeFolder(t *testing.T, name string, mode fs.FileMode, uid, gid int) {
	check(t, os.Mkdir(name, 0o700))
	check(t, os.Chown(name, uid, gid))
	check(t, os.Chmod(name, mode))
}

// newVolume makes a volume, which begins as a copy of its place in the image.
func (p *project) newVolume(t *testing.T, at string) string {
	volume := filepath.Join(t.TempDir(), "volume")
	check(t, filepath.WalkDir(p.image.root+at, func(name string, e fs.DirEntry, err error) error {
		if err == nil {
			info := must(e.Info())(t)
			makeFolder(t, volume+strings.TrimPrefix(name, p.image.root+at), info.Mode(), local.Owner(info), local.Owner(info))
		}
		return err
	}))
	return volume
}

// makeCertificate makes one certificate for the broker, its clients and their authority.
func (p *project) makeCertificate(t *testing.T) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	about := &x509.Certificate{DNSNames: []string{"mq"}, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
	about.Subject.CommonName = "mq"
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, about, about, key.Public(), key))(t)})
	secret := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))(t)})
	check(t, os.WriteFile(filepath.Join(p.dir, "cert.pem"), cert, 0o644))
	check(t, os.WriteFile(filepath.Join(p.dir, "key.pem"), secret, 0o644))
	p.tls = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{must(tls.X509KeyPair(cert, secret))(t)}}
	p.tls.RootCAs.AppendCertsFromPEM(cert)
}

// words returns a list of the compose file. text says what a single text stands for.
func words(value any, text func(string) []string) (all []string) {
	if s, ok := value.(string); ok {
		return text(s)
	}
	list, _ := value.([]any)
	for _, word := range list {
		all = append(all, word.(string))
	}
	return all
}

func (p *project) up(t *testing.T, more map[string]string) *container {
	config := *p.image.config.DeepCopy()
	config.User = cmp.Or(p.User, config.User)
	if p.Command != nil {
		config.Cmd = words(p.Command, strings.Fields)
	}
	env := map[string]string{}
	for _, variable := range config.Env {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	maps.Copy(env, p.Environment)
	maps.Copy(env, more)
	config.Env = nil
	for name, value := range env {
		config.Env = append(config.Env, name+"="+value)
	}
	mounts := slices.Clone(p.mounts)
	for at := range config.Volumes {
		if !slices.ContainsFunc(mounts, func(m mount) bool { return m.to == at }) {
			mounts = append(mounts, mount{from: p.newVolume(t, at), to: at})
		}
	}
	return startContainer(t, p.image, config, mounts, p.ReadOnly, len(p.CapDrop) > 0)
}

// ready waits as Testcontainers does, runs the health check, and connects.
func (p *project) ready(t *testing.T, c *container) *amqp.Channel {
	t.Helper()
	for _, line := range append([]string{"Server startup complete"}, p.Want.Ready...) {
		c.await(t, &c.stdout, line)
	}
	health := words(p.Healthcheck.Test, func(s string) []string { return []string{"CMD-SHELL", s} })
	for _, test := range [][]string{p.image.config.Healthcheck.Test, health} {
		switch {
		case test == nil:
		case test[0] == "CMD-SHELL":
			check(t, c.exec(c.user, "/bin/sh", "-c", test[1]))
		default:
			check(t, c.exec(c.user, test[1:]...))
		}
	}
	conn := must(p.connect(c, cmp.Or(p.Want.URL, "amqp://guest:guest@mq")))(t)
	t.Cleanup(func() { conn.Close() })
	return must(conn.Channel())(t)
}

func (p *project) connect(c *container, url string) (*amqp.Connection, error) {
	return amqp.DialConfig(url, amqp.Config{Dial: c.dial, TLSClientConfig: p.tls.Clone()})
}

// checkAccount: the broker has the expected user and group, and nothing of root's.
func (p *project) checkAccount(t *testing.T, c *container) {
	t.Helper()
	want := identity(cmp.Or(p.Want.As, strings.TrimPrefix(strings.TrimPrefix(c.user, shellUser), "0"), "10001:10001"))
	lines := []string{"Uid:" + strings.Repeat("\t"+want[1], 4), "Gid:" + strings.Repeat("\t"+want[3], 4)}
	if want[1] != "0" {
		lines = append(lines, "CapPrm:\t0000000000000000", "Groups:\t ")
	}
	brokers := 0
	processes := fmt.Sprintf("/proc/%d/root/proc/[0-9]*", c.process.Pid)
	for _, process := range must(filepath.Glob(processes))(t) {
		command, _ := os.ReadFile(process + "/cmdline") // it may have ended
		if !regexp.MustCompile(`^[^\x00]*(entrypoint.sh\x00serve|rabbitmq-server)\x00$`).Match(command) {
			continue
		}
		brokers++
		status := string(must(os.ReadFile(process + "/status"))(t))
		for _, line := range lines {
			if !strings.Contains(status, "\n"+line+"\n") {
				t.Errorf("the broker's status lacks %q:\n%s", line, status)
			}
		}
	}
	if brokers != 1 {
		t.Errorf("%d brokers run", brokers)
	}
}

// examine checks what else the service expects.
func (p *project) examine(t *testing.T, c *container) {
	t.Helper()
	for _, text := range p.Want.Log {
		c.await(t, &c.stderr, text)
	}
	for _, command := range p.Want.Run {
		check(t, c.exec(c.user, "/bin/sh", "-c", command))
		check(t, c.exec("0", "/bin/sh", "-c", command))
	}
	for _, ports := range p.Ports {
		port := ports[strings.LastIndex(ports, ":")+1:]
		must(c.dial("tcp", ":"+port))(t).Close()
		if _, exposed := p.image.config.ExposedPorts[port+"/tcp"]; !exposed {
			t.Errorf("the image does not expose %s", port)
		}
	}
	if p.Want.ShutOut == "" {
		return
	}
	if conn, err := p.connect(c, p.Want.ShutOut); err == nil {
		conn.Close()
		t.Errorf("%s gets in", p.Want.ShutOut)
	}
	if !strings.Contains(p.Want.URL, "guest:guest") && c.exec("4242", "rabbitmqctl", "list_users") == nil { // guest needs no socket
		t.Error("another user of the container gets in")
	}
}
