package engine

import (
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Policies are in the catalogue. The settings that follow from them are not logged, because a start
// finds the same policies and applies them again. Only what then happens to messages is logged.

// policiesChanged applies the policies of the virtual hosts in which some have changed.
func (e *Engine) policiesChanged(keys []catalog.Key) {
	done := make(map[string]bool)
	for _, k := range keys {
		if k.IsPolicy() && !done[k.VHost] {
			done[k.VHost] = true
			e.applyPolicies(k.VHost)
		}
	}
}

// applyPolicies applies the policies that the catalogue now has for a virtual host. When it
// returns, all its queues and exchanges use them, and so do those that are declared later. Queues
// keep working while their settings change. Called without locks, after the change is in the log.
func (e *Engine) applyPolicies(vhost string) {
	e.policiesMu.Lock() // the last caller has the latest catalogue
	defer e.policiesMu.Unlock()
	vh := e.vhost(vhost)
	if vh == nil {
		return
	}
	set := policy.Compile(e.Catalog(), vhost, vh.policies)
	since := set.Since(vh.policies)
	vh.mu.Lock()
	vh.policies = set
	for _, x := range vh.top.Exchanges() {
		vh.applyTo(x)
	}
	vh.changed()
	defs := vh.top.Queues()
	vh.mu.Unlock()

	w := e.rt.NewWorker()
	for _, def := range defs {
		w.Begin()
		def.Runtime.(*queues.Queue).Reconfigure(&w, since)
		w.End()
	}
	w.Finish()
	vh.mu.Lock()
	vh.top.Touch() // cached routes know whether a queue removes duplicates
	vh.changed()
	vh.mu.Unlock()
	e.sweepBy(e.rt.Now()) // consumers may have less time now
}

// applyTo applies to an exchange the policy that matches it. Called with vh.mu held for writing.
func (vh *VHost) applyTo(x *topology.Exchange) {
	user, _ := vh.policies.To(policy.Exchange, x.Name).Definitions()
	vh.top.ApplyPolicy(x, user)
	if x.Dedup() == nil {
		vh.duplicates.Forget(&vh.e.rt.Alarm.Budget, x)
	}
}

// ApplyPolicies implements durable.Restoration. It does nothing to existing messages, because the
// log says what happened to them.
func (k *kept) ApplyPolicies(vhost string) {
	vh := k.vhosts[vhost]
	if vh == nil {
		return
	}
	set := policy.Compile(k.catalog, vhost, vh.policies)
	since := set.Since(vh.policies)
	vh.policies = set
	for _, x := range vh.top.Exchanges() {
		vh.applyTo(x)
	}
	for _, def := range vh.top.Queues() {
		def.Runtime.(*queues.Queue).RestorePolicies(since)
	}
}

// dropSurplus is part of a start. A crash may have come when a policy was in the log and not all
// the messages over its limit had been dropped.
func (e *Engine) dropSurplus() {
	w := e.rt.NewWorker()
	for _, vhost := range e.VHosts() {
		for _, q := range e.queues(vhost) {
			w.Begin()
			q.DropSurplus(&w)
			w.End()
		}
	}
	w.Finish()
}

// changedKeys returns the keys of those definitions that change the catalogue.
func changedKeys(defs []store.Definition) (keys []catalog.Key) {
	for i := range defs {
		if defs[i].Kind == store.EntryPut || defs[i].Kind == store.EntryDeleted {
			keys = append(keys, defs[i].Entry.Key)
		}
	}
	return keys
}
