package catalog

import (
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Configure returns the changes that bring a configuration into the catalogue. The rule is: if the
// configuration has been edited, it takes precedence. Otherwise, changes made at run time stay.
//
//   - An entry that is new in the configuration, or that the configuration describes differently
//     than before, is put. If a permission needs a user or a virtual host that has been deleted,
//     these come back too.
//   - An entry that the configuration describes as before is left alone, even if it was changed or
//     deleted at run time. But if it was deleted together with its user or its virtual host and
//     these come back, so does the entry.
//   - A user or a permission that the configuration no longer contains is deleted. It stays if it
//     was changed at run time, or if it is the permission of a user who stays for that reason.
//     Virtual hosts always stay, because they contain messages.
//
// The changes also store what the configuration says now, as entries of kind Configured.
func (c *Catalog) Configure(entries []Entry) (changes []Change) {
	named := make(map[Key]bool, len(entries))
	put := c.toPut(entries)
	for _, e := range entries {
		memory := configuredKey(e.Key)
		named[memory] = true
		if put[e.Key] {
			changes = append(changes, Change{Entry: e}, Change{Entry: Entry{memory, e.Value}})
		}
	}
	for _, old := range c.Of(Configured) {
		if named[old.Key] {
			continue
		}
		changes = append(changes, Change{Entry: Entry{Key: old.Key}, Delete: true})
		subject, ok := old.Key.subject()
		if !ok || subject.Kind == VHosts {
			continue
		}
		user := Key{Kind: Users, Name: subject.Name}
		if subject.Kind == Permissions && !named[configuredKey(user)] {
			continue // the permission is deleted with the user, or stays with it
		}
		if now, ok := c.entries[subject]; ok && amqp.EqualTables(now, old.Value) {
			changes = append(changes, Change{Entry: Entry{Key: subject}, Delete: true})
		}
	}
	return changes
}

// toPut returns which of the configured entries must be put.
func (c *Catalog) toPut(entries []Entry) map[Key]bool {
	put := make(map[Key]bool)
	for _, e := range entries {
		if before, ok := c.LastConfigured(e.Key); !ok || !amqp.EqualTables(before, e.Value) {
			put[e.Key] = true
			for _, owner := range e.owners() {
				if _, there := c.entries[owner]; !there {
					put[owner] = true
				}
			}
		}
	}
	for _, e := range entries {
		back, whole := false, true
		for _, owner := range e.owners() {
			_, there := c.entries[owner]
			back = back || put[owner] && !there
			whole = whole && (put[owner] || there)
		}
		if back && whole {
			put[e.Key] = true
		}
	}
	return put
}

// LastConfigured returns the value that the configuration gave to this entry when the broker last
// started. ok is false if the configuration did not contain the entry.
func (c *Catalog) LastConfigured(k Key) (value amqp.Table, ok bool) {
	return c.Get(configuredKey(k))
}

// Remember returns an entry that says that the configuration described e in this way. As long as the
// configuration does not change, Configure then leaves the entry with e's key alone.
func Remember(e Entry) Entry { return Entry{configuredKey(e.Key), e.Value} }

// configuredKey returns the key under which the catalogue stores what the configuration said about an
// entry.
func configuredKey(k Key) Key {
	return Key{Kind: Configured, VHost: k.VHost, Name: strconv.Itoa(int(k.Kind)) + " " + k.Name, Part: k.Part}
}

// subject returns the key of the entry that a Configured key is about.
func (k Key) subject() (of Key, ok bool) {
	for i := range len(k.Name) {
		if k.Name[i] == ' ' {
			kind, err := strconv.ParseUint(k.Name[:i], 10, 8)
			return Key{Kind: Kind(kind), VHost: k.VHost, Name: k.Name[i+1:], Part: k.Part}, err == nil
		}
	}
	return Key{}, false
}
