package transfer

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// Manager runs the shovels that a broker's parameters define. It implements shovel.Shovels.
type Manager struct {
	host    shovel.Host
	changed chan struct{} // holds a token after a change
	stop    context.CancelFunc
	ended   sync.WaitGroup
	cut     chan struct{} // closed when Close waits no longer

	mu      sync.Mutex
	workers map[catalog.Key]*worker
}

// Start runs the shovels of a broker until Close.
func Start(h shovel.Host) shovel.Shovels {
	ctx, stop := context.WithCancel(context.Background())
	m := &Manager{host: h, changed: make(chan struct{}, 1), stop: stop, cut: make(chan struct{}), workers: map[catalog.Key]*worker{}}
	m.Changed()
	m.ended.Go(func() {
		for {
			select {
			case <-m.changed:
				m.update(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return m
}

// Changed implements shovel.Shovels.
func (m *Manager) Changed() {
	select {
	case m.changed <- struct{}{}:
	default: // the manager will look anyway
	}
}

// update ends the shovels whose parameter is gone or has changed, and starts new ones.
func (m *Manager) update(ctx context.Context) {
	wanted := m.wanted()
	var old []*worker
	kept := map[catalog.Key]*privateQueue{}
	m.mu.Lock()
	for key, w := range m.workers {
		if e, ok := wanted[key]; !ok || !reflect.DeepEqual(e.Value, w.entry.Value) || w.hasEnded() {
			old = append(old, w)
			delete(m.workers, key)
		}
	}
	m.mu.Unlock()
	for _, w := range old {
		w.bequeaths.Store(sameSource(w.entry, wanted[w.entry.Key]))
		w.end()
	}
	for _, w := range old { // a changed shovel must not run twice
		<-w.ended
		kept[w.entry.Key] = w.private
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, e := range wanted {
		if m.workers[key] == nil {
			w := newWorker(&m.host, e, m.cut)
			w.private = kept[key]
			m.workers[key] = w
			m.ended.Go(func() {
				w.run(ctx)
				m.Changed() // the same shovel may have been created again meanwhile
			})
		}
	}
}

// sameSource reports whether two parameters are valid and take messages from the same place.
func sameSource(a, b catalog.Entry) bool {
	x, errA := specOf(a)
	y, errB := specOf(b)
	return errA == nil && errB == nil && reflect.DeepEqual(x.Source, y.Source)
}

// wanted returns the parameters of all shovels.
func (m *Manager) wanted() map[catalog.Key]catalog.Entry {
	wanted := map[catalog.Key]catalog.Entry{}
	for _, e := range m.host.Catalog().Of(catalog.Parameters) {
		if e.Part == shovel.Component {
			wanted[e.Key] = e
		}
	}
	return wanted
}

// Status implements shovel.Shovels.
func (m *Manager) Status() (all []shovel.Status) {
	for key := range m.wanted() {
		m.mu.Lock()
		w := m.workers[key]
		m.mu.Unlock()
		if w != nil {
			all = append(all, w.describe())
		} else { // update is about to start it
			all = append(all, shovel.Status{VHost: key.VHost, Name: key.Name, State: shovel.Starting, Since: m.host.Now()})
		}
	}
	slices.SortFunc(all, func(a, b shovel.Status) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// Restart implements shovel.Shovels.
func (m *Manager) Restart(vhost, name string) bool {
	m.mu.Lock()
	w := m.workers[Key(vhost, name)]
	m.mu.Unlock()
	if w != nil {
		w.again()
	}
	return w != nil
}

// Close implements shovel.Shovels.
func (m *Manager) Close(ctx context.Context) {
	m.stop()
	defer context.AfterFunc(ctx, func() { close(m.cut) })()
	m.ended.Wait()
}

// Key returns the key of a shovel's parameter.
func Key(vhost, name string) catalog.Key {
	return catalog.Key{Kind: catalog.Parameters, VHost: vhost, Name: name, Part: shovel.Component}
}
