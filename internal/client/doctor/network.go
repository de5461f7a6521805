package doctor

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/client/topoplan"
	"github.com/warrenmq/warren/internal/mgmt/checks"
	"github.com/warrenmq/warren/reliable"
)

// network is a delay network together with the objects that it should consist of.
type network struct {
	checks.Network
	topology reliable.Topology
}

// networksFor returns the delay networks as package reliable declares them on a server.
func networksFor(product, version string) (list []network) {
	for _, kind := range []reliable.QueueType{reliable.Quorum, reliable.Classic} {
		t, err := reliable.TopologyFor(product, version, kind)
		if err != nil {
			continue // it fails only for invalid queue names
		}
		n := network{checks.Network{Kind: kind.String()}, t}
		for _, q := range t.Queues {
			if q.Arguments["x-message-ttl"] != nil {
				n.Levels = append(n.Levels, q.Name)
			} else {
				n.Lost = q.Name
			}
		}
		for _, e := range t.Exchanges {
			if e.Type == "direct" {
				n.Exchanges = append(n.Exchanges, e.Name)
			}
		}
		n.Damage = func(l *Look, vhost string) (notes []string, missing bool) {
			missing = true
			for _, f := range topoplan.Compare(&t, live(l, vhost)) {
				if f.Differs() {
					notes = append(notes, noteOf(&f))
					missing = missing && f.State == topoplan.Missing
				}
			}
			return notes, missing
		}
		list = append(list, n)
	}
	return list
}

func noteOf(f *topoplan.Finding) string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s is %s: %s", f.Kind, f.Name, f.State, f.Note), ": ")
}

// live returns the state of one virtual host in the form that topoplan compares.
func live(look *Look, vhost string) *topoplan.Live {
	var l topoplan.Live
	for _, e := range look.Exchanges {
		if e.VHost == vhost {
			l.Exchanges = append(l.Exchanges, e)
		}
	}
	for _, q := range look.Queues {
		if q.VHost == vhost {
			l.Queues = append(l.Queues, q)
		}
	}
	for _, b := range look.Bindings {
		if b.VHost == vhost {
			l.Bindings = append(l.Bindings, b)
		}
	}
	return &l
}
