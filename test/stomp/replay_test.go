package stomp

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

// embedded is a broker inside the test, with a listener of each kind.
type embedded struct {
	*broker.Broker
	target
}

func start(t *testing.T, c broker.Config) embedded {
	t.Helper()
	c.HandshakeTimeout = patience
	b, err := broker.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return embedded{b, target{listen(t, b.Serve), listen(t, b.ServeSTOMP), listen(t, b.ServeWebSTOMP), listen(t, b.ServeManagement)}}
}

func listen(t *testing.T, serve func(net.Listener) error) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = serve(l) }() // it ends with the broker
	return l.Addr().String()
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// receiptOfError is a deviation in all scripts: an ERROR names the receipt that its frame will not get, as the
// specification asks. TestFullQueue checks it.
var receiptOfError = regexp.MustCompile(`^(\w+ ERROR .*?) receipt-id:\S+`)

func TestReplay(t *testing.T) {
	t.Parallel()
	eachScript(t, start(t, broker.Config{Dir: t.TempDir(), EventLoops: 1}).target, func(p *player, path string) {
		for _, s := range readScript(p.t, path) {
			want := s.recorded
			if len(s.why)+len(s.ours) > 0 {
				if want = s.ours; len(s.why) == 0 || slices.Equal(s.ours, s.recorded) {
					p.t.Errorf("%s: a deviation needs a reason and a difference", s.command)
				}
			}
			got := p.do(s.command)
			if strings.HasPrefix(s.command, "api GET") {
				eventually(p.t, s.command+" gives "+want[0]+", not "+got[0], func() bool { got = p.do(s.command); return slices.Equal(got, want) })
			}
			for _, answer := range want {
				if name, _, _ := strings.Cut(answer, " "); name != "api" {
					f, _ := p.clients[name].nextWithin(patience)
					got = append(got, receiptOfError.ReplaceAllString(p.mask(name+" "+f.String()), "$1"))
				}
			}
			if !slices.Equal(ordered(got), want) {
				p.t.Errorf("%s\n got: %s\nwant: %s", s.command, strings.Join(got, "\n      "), strings.Join(want, "\n      "))
			}
		}
		for _, c := range p.clients {
			if !c.ended {
				c.send("DISCONNECT receipt:end", "")
				c.expect("RECEIPT", "receipt-id:end")
			}
		}
	})
}
