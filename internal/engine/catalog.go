package engine

import (
	"errors"
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/events"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// The catalogue (virtual hosts, users and what belongs to them) is guarded by Engine.mu. A Catalog
// that is in use is never written to. A change makes a copy and replaces the old Catalog, so a
// reader may go on with the one that it has.

// ChangeCatalog makes changes to the catalogue, all of them or none, and returns when they are
// durable. They take effect before it returns: new virtual hosts can be opened, and deleted ones
// are empty. It calls Config.OnRights. The error is a catalog.InvalidError (see Catalog.Put and
// checkFormat), or means that the disk has failed.
func (e *Engine) ChangeCatalog(changes ...catalog.Change) error {
	if err := e.checkFormat(changes); err != nil {
		return err
	}
	gone, dropped, err := e.applyChanges(changes)
	if err != nil {
		return err
	}
	for _, vh := range dropped {
		e.emptyVHost(vh)
	}
	changed := make([]catalog.Key, len(changes))
	for i := range changes {
		changed[i] = changes[i].Key
	}
	e.policiesChanged(changed)
	e.pausesChanged(changed)
	e.rightsChanged(changed, gone)
	if werr := e.settled(); werr != nil {
		return errors.New(werr.Text)
	}
	return nil
}

// applyChanges logs the changes as one group and replaces the catalogue. It returns the keys of all
// deleted entries, and the deleted virtual hosts. Those no longer log anything, but still have
// their queues.
func (e *Engine) applyChanges(changes []catalog.Change) (gone []catalog.Key, dropped []*VHost, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := e.catalog.Clone()
	var defs []store.Definition
	keys := make([]catalog.Key, 0, len(changes))
	for _, ch := range changes {
		keys = append(keys, ch.Key)
		removed, err := next.Apply(ch)
		if err != nil {
			return nil, nil, err
		}
		if !ch.Delete {
			defs = append(defs, store.Definition{Kind: store.EntryPut, Entry: ch.Entry})
		} else if len(removed) > 0 {
			defs = append(defs, store.Definition{Kind: store.EntryDeleted, Entry: ch.Entry})
			gone = append(gone, removed...)
		}
	}
	for _, k := range gone {
		if vh := e.vhosts[k.Name]; k.Kind == catalog.VHosts && vh != nil {
			// All records of the virtual host must come before the record of its deletion.
			vh.mu.Lock()
			vh.deleted = true
			vh.histories.End()
			vh.duplicates.End(&e.rt.Alarm.Budget)
			vh.mu.Unlock()
			delete(e.vhosts, k.Name)
			e.deleted.Add(vh.counted())
			dropped = append(dropped, vh)
		}
	}
	e.define(defs...)
	e.events.Catalog(e.catalog, next, slices.Concat(keys, gone))
	e.setCatalog(next, keys, nil)
	for _, entry := range next.Of(catalog.VHosts) {
		if e.vhosts[entry.Name] == nil {
			e.vhosts[entry.Name] = e.newVHost(entry.Name)
		}
	}
	return gone, dropped, nil
}

func (e *Engine) newVHost(name string) *VHost {
	vh := &VHost{e: e, name: name, top: topology.NewVHost(name)}
	vh.top.CountIn(definitions{e})
	vh.top.Rebuild(e.rt.Restoring())
	vh.readSettings()
	vh.changed()
	return vh
}

// emptyVHost deletes the queues of a virtual host that has been deleted. This needs no records,
// because the record of the virtual host's deletion includes its queues. Called without locks.
func (e *Engine) emptyVHost(vh *VHost) {
	w := e.rt.NewWorker()
	w.Begin()
	vh.mu.RLock()
	defs := vh.top.Queues()
	vh.mu.RUnlock()
	for _, def := range defs {
		e.deleteQueue(&w, def.Runtime.(*queues.Queue), events.InternalUser)
	}
	vh.mu.Lock()
	definitions{e}.Release(vh.top.MemoryBytes())
	vh.top.CountIn(nil)
	vh.mu.Unlock()
	w.Finish()
}

// configure merges the configuration into the catalogue (catalog.Catalog.Configure). A data directory
// that has no catalogue yet keeps its virtual hosts like any other, whether the configuration names
// them or not.
func (e *Engine) configure(configured func(last LastConfigured) []catalog.Entry) error {
	entries := configured(e.catalog.LastConfigured)
	var changes []catalog.Change
	for _, name := range slices.Sorted(maps.Keys(e.vhosts)) { // without a lock: nobody else uses the engine yet
		entry := catalog.VHost{}.Entry(name)
		if _, known := e.catalog.Get(entry.Key); !known && !slices.ContainsFunc(entries, func(x catalog.Entry) bool { return x.Key == entry.Key }) {
			changes = append(changes, catalog.Change{Entry: entry})
		}
	}
	changes = append(changes, e.catalog.Configure(entries)...)
	if len(changes) == 0 {
		return nil
	}
	return e.ChangeCatalog(changes...)
}

// entriesNow returns the catalogue as definitions. Called with e.mu held.
func (e *Engine) entriesNow() (defs []store.Definition) {
	for _, entry := range e.catalog.Entries() {
		defs = append(defs, store.Definition{Kind: store.EntryPut, Entry: entry})
	}
	return defs
}

// Catalog returns the catalogue as it is now. It must not be written to.
func (e *Engine) Catalog() *catalog.Catalog {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.catalog
}
