//go:build linux

package local

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func places(t *testing.T) Places {
	dir, err := os.MkdirTemp("", "l") // the path of a socket has to be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return Places{Service: filepath.Join(dir, "run", "warren"), Shared: []string{dir}, Trusted: []int{os.Geteuid()}}
}

func (p Places) own() string { return filepath.Join(p.Shared[0], "warren-"+strconv.Itoa(os.Geteuid())) }

// answer serves a socket that says its name, the path, and whether it was sent a password.
func answer(t *testing.T, p Places, port int, name string) net.Listener {
	l, err := p.Listen(port)
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		fmt.Fprint(w, name, " ", r.URL.EscapedPath(), password)
	})}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { s.Close() })
	return l
}

type network struct{}

func (network) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("network") }

func ask(to Transport) string {
	to.Network = network{}
	r, _ := http.NewRequest(http.MethodGet, "http://localhost/prefix/api/queues/%2F", nil)
	r.SetBasicAuth("guest", "guest")
	got, err := to.RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer got.Body.Close()
	text, _ := io.ReadAll(got.Body)
	return string(text)
}

func TestWhichBroker(t *testing.T) {
	p := places(t)
	want := func(to Transport, text string) {
		t.Helper()
		if got := ask(to); !strings.HasPrefix(got, text) {
			t.Errorf("port %d, or the only one %v: got %q, want %q", to.Port, to.OrOnly, got, text)
		}
	}
	want(Transport{Places: p, Port: 1, OrOnly: true}, "network")
	answer(t, p, 12, "a")
	want(Transport{Places: p, Port: 1}, "network")
	want(Transport{Places: p, Port: 1, OrOnly: true}, "a ")
	answer(t, p, 0, "b")
	want(Transport{Places: p, Port: 1, OrOnly: true}, "2 brokers")
	if got := ask(Transport{Places: p, Port: 12, OrOnly: true}); got != "a /api/queues/%2F" {
		t.Errorf("got %q", got)
	}
}

func TestSocketOfKilledBroker(t *testing.T) {
	p := places(t)
	l, err := p.Listen(1)
	if err != nil {
		t.Fatal(err)
	}
	l.(guarded).SetUnlinkOnClose(false)
	l.Close()
	if got := ask(Transport{Places: p, Port: 1}); got != "network" {
		t.Errorf("got %q", got)
	}
	answer(t, p, 1, "next").Close()
	if left, _ := os.ReadDir(p.own()); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestFolderThatOthersControlIsNotUsed(t *testing.T) {
	for name, spoil := range map[string]func(dir string) error{
		"open to others": func(dir string) error { return os.Chmod(dir, 0o733) },
		"a link":         func(dir string) error { return errors.Join(os.Rename(dir, dir+"x"), os.Symlink(dir+"x", dir)) },
		"another user's": func(dir string) error { return os.Chown(dir, 4242, 4242) },
	} {
		t.Run(name, func(t *testing.T) {
			p := places(t)
			answer(t, p, 1, "planted")
			if err := spoil(p.own()); errors.Is(err, os.ErrPermission) {
				t.Skip("it needs root")
			} else if err != nil {
				t.Fatal(err)
			}
			if got := ask(Transport{Places: p, Port: 1, OrOnly: true}); got != "network" {
				t.Errorf("the client got %q", got)
			}
			if l, err := p.Listen(2); err == nil {
				l.Close()
				t.Error("a broker listens there")
			}
		})
	}
}

func TestFolderOfTheService(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("it needs root")
	}
	p := places(t)
	if err := os.MkdirAll(p.Service, 0o700); err != nil {
		t.Fatal(err)
	}
	answer(t, p, 1, "service")
	p.Trusted = nil
	if got := ask(Transport{Places: p, Port: 1}); !strings.HasPrefix(got, "service") {
		t.Errorf("got %q", got)
	}
	for name, spoil := range map[string]func() error{
		"the listener is not the folder's owner": func() error { return os.Chown(p.Service, 4242, 4242) },
		"anybody can have made the folder":       func() error { return os.Chmod(filepath.Dir(p.Service), 0o777) },
	} {
		if err := errors.Join(os.Chown(p.Service, 0, 0), os.Chmod(filepath.Dir(p.Service), 0o755), spoil()); err != nil {
			t.Fatal(err)
		}
		if got := ask(Transport{Places: p, Port: 1}); got != "network" {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
