package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Kind says what an Entry defines. The numbers are part of the disk format.
type Kind uint8

const (
	VHosts           Kind = 1  // Name
	Users            Kind = 2  // Name
	Permissions      Kind = 3  // VHost, Name of the user
	TopicPermissions Kind = 4  // VHost, Name of the user, Part: the exchange
	Policies         Kind = 5  // VHost, Name
	OperatorPolicies Kind = 6  // VHost, Name
	Parameters       Kind = 7  // VHost, Name, Part: the component
	GlobalParameters Kind = 8  // Name
	VHostLimits      Kind = 9  // VHost, Name of the limit
	UserLimits       Kind = 10 // Name of the user, Part: the limit
	// Configured stores what the configuration said about another entry. VHost and Part are those of
	// that entry. Name is that entry's kind and name. See Configure.
	Configured Kind = 11
	// Kept is an object from an imported definitions file that this version cannot create: VHost, Name,
	// and as Part its kind in that file. Only an export reads it. See KeptObject.
	Kept Kind = 12
	// PausedQueues are queues whose consumers get no messages: VHost, Name. The value contains the
	// queue's id, so that a later queue with the same name is not paused.
	PausedQueues Kind = 13
)

// kindNames are the names of the kinds in error texts and listings.
var kindNames = [...]string{
	VHosts: "vhost", Users: "user", Permissions: "permission", TopicPermissions: "topic permission",
	Policies: "policy", OperatorPolicies: "operator policy", Parameters: "parameter", GlobalParameters: "global parameter",
	VHostLimits: "vhost limit", UserLimits: "user limit", Configured: "configured entry",
	Kept: "kept object", PausedQueues: "paused queue",
}

// String returns the name of the kind.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("entry of kind %d", uint8(k))
}

// Key identifies an entry. Kind decides which fields are set.
type Key struct {
	Kind              Kind
	VHost, Name, Part string
}

// IsPolicy reports whether the key belongs to a user's or an operator's policy.
func (k Key) IsPolicy() bool { return k.Kind == Policies || k.Kind == OperatorPolicies }

// String describes the entry for error texts.
func (k Key) String() string {
	s := fmt.Sprintf("%s '%s'", k.Kind, k.Name)
	if k.Part != "" {
		s += " (" + k.Part + ")"
	}
	if k.VHost != "" {
		s += " in vhost '" + k.VHost + "'"
	}
	return s
}

// Entry is one definition.
type Entry struct {
	Key
	Value amqp.Table
}

// Change puts an entry, or deletes the entry with its key.
type Change struct {
	Entry
	Delete bool
}

// Catalog is a set of entries. New creates one; the zero value is not usable.
type Catalog struct {
	entries map[Key]amqp.Table
}

// New returns an empty catalogue.
func New() *Catalog { return &Catalog{entries: make(map[Key]amqp.Table)} }

// maxNameBytes limits each name in a key, because AMQP transmits names as short strings.
const maxNameBytes = 255

// Get returns the value of an entry. The caller must not change it.
func (c *Catalog) Get(k Key) (value amqp.Table, ok bool) {
	value, ok = c.entries[k]
	return value, ok
}

// InvalidError says why an entry cannot be stored.
type InvalidError struct {
	Key Key
	Err error
}

// Error implements error.
func (e *InvalidError) Error() string { return e.Key.String() + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *InvalidError) Unwrap() error { return e.Err }

// Put adds an entry or replaces the one with the same key. If the entry is invalid, or if the virtual
// host or user that it belongs to does not exist, Put returns an InvalidError. The catalogue keeps
// e.Value.
func (c *Catalog) Put(e Entry) error {
	if err := c.check(e); err != nil {
		return &InvalidError{e.Key, err}
	}
	c.entries[e.Key] = e.Value
	return nil
}

func (c *Catalog) check(e Entry) error {
	for _, name := range []string{e.VHost, e.Name, e.Part} {
		if len(name) > maxNameBytes {
			return fmt.Errorf("a name of %d bytes is too long, at most %d are allowed", len(name), maxNameBytes)
		}
	}
	if e.Name == "" {
		return errors.New("it needs a name")
	}
	for _, owner := range e.owners() {
		if _, ok := c.entries[owner]; !ok {
			return fmt.Errorf("there is no %s", owner)
		}
	}
	return checkValue(e)
}

// owners returns the entries without which this one cannot exist.
func (k Key) owners() (list []Key) {
	if k.Kind == Configured {
		return nil
	}
	if k.VHost != "" || k.Kind == Permissions || k.Kind == TopicPermissions {
		list = append(list, Key{Kind: VHosts, Name: k.VHost})
	}
	switch k.Kind {
	case Permissions, TopicPermissions, UserLimits:
		list = append(list, Key{Kind: Users, Name: k.Name})
	}
	return list
}

// Delete removes an entry and everything that belongs to it. It returns the keys of all removed
// entries, beginning with k, or nothing if k did not exist.
func (c *Catalog) Delete(k Key) (gone []Key) {
	if _, ok := c.entries[k]; !ok {
		return nil
	}
	delete(c.entries, k)
	gone = append(gone, k)
	if k.Kind != VHosts && k.Kind != Users {
		return gone
	}
	for other := range c.entries {
		if slices.Contains(other.owners(), k) {
			delete(c.entries, other)
			gone = append(gone, other)
		}
	}
	slices.SortFunc(gone[1:], compareKeys)
	return gone
}

// ErrProtected is the error for deleting a virtual host that is protected from deletion.
type ErrProtected struct{ VHost string }

// Error returns RabbitMQ's text.
func (e ErrProtected) Error() string {
	return "Refusing to delete virtual host '" + e.VHost + "' because it is protected from deletion"
}

// Apply makes a change; see Put and Delete. It is no error to delete an entry that does not exist. For
// a protected virtual host, Apply returns ErrProtected and deletes nothing.
func (c *Catalog) Apply(change Change) (gone []Key, err error) {
	if change.Delete {
		if t, ok := c.entries[change.Key]; ok && change.Kind == VHosts && VHostOf(t).Protected {
			return nil, ErrProtected{change.Name}
		}
		return c.Delete(change.Key), nil
	}
	return nil, c.Put(change.Entry)
}

// User returns the user with this name.
func (c *Catalog) User(name string) (u User, ok bool) {
	t, ok := c.entries[Key{Kind: Users, Name: name}]
	return UserOf(t), ok
}

// UserNames returns the names of the users, sorted.
func (c *Catalog) UserNames() []string {
	names := []string{}
	for _, e := range c.Of(Users) {
		names = append(names, e.Name)
	}
	return names
}

// Permission returns a user's permissions in a virtual host. ok is false if the user may not even open
// the virtual host.
func (c *Catalog) Permission(vhost, user string) (p Permission, ok bool) {
	if t, ok := c.entries[Key{Kind: Permissions, VHost: vhost, Name: user}]; ok {
		return PermissionOf(t), true
	}
	if u, ok := c.User(user); ok && u.AllVHosts {
		return Permission{Configure: ".*", Write: ".*", Read: ".*"}, true
	}
	return Permission{}, false
}

// Clone returns an independent copy. The two share their values, which nobody changes.
func (c *Catalog) Clone() *Catalog { return &Catalog{entries: maps.Clone(c.entries)} }

// Entries returns all entries in an order in which Put accepts them: virtual hosts and users come
// before the entries that belong to them. Within a kind they are sorted.
func (c *Catalog) Entries() []Entry {
	list := make([]Entry, 0, len(c.entries))
	for k, v := range c.entries {
		list = append(list, Entry{k, v})
	}
	slices.SortFunc(list, func(a, b Entry) int { return compareKeys(a.Key, b.Key) })
	return list
}

// Of returns the entries of one kind, sorted.
func (c *Catalog) Of(kind Kind) []Entry {
	var list []Entry
	for k, v := range c.entries {
		if k.Kind == kind {
			list = append(list, Entry{k, v})
		}
	}
	slices.SortFunc(list, func(a, b Entry) int { return compareKeys(a.Key, b.Key) })
	return list
}

// In returns the entries of one kind that belong to a virtual host, sorted.
func (c *Catalog) In(kind Kind, vhost string) []Entry {
	var list []Entry
	for k, v := range c.entries {
		if k.Kind == kind && k.VHost == vhost {
			list = append(list, Entry{k, v})
		}
	}
	slices.SortFunc(list, func(a, b Entry) int { return compareKeys(a.Key, b.Key) })
	return list
}

func compareKeys(a, b Key) int {
	return cmp.Or(
		cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.VHost, b.VHost),
		cmp.Compare(a.Name, b.Name), cmp.Compare(a.Part, b.Part),
	)
}
