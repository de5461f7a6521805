package catalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// VHost is the value of a virtual host.
type VHost struct {
	Description      string
	Tags             []string
	DefaultQueueType string // "" for the broker's default
	Tracing          bool
	Protected        bool // cannot be deleted until this is false
}

// Entry returns the virtual host as an entry.
func (v VHost) Entry(name string) Entry {
	var t amqp.Table
	t = setText(t, "description", v.Description)
	t = setTexts(t, "tags", v.Tags)
	t = setText(t, "default_queue_type", v.DefaultQueueType)
	t = setTrue(t, "tracing", v.Tracing)
	t = setTrue(t, "protected_from_deletion", v.Protected)
	return Entry{Key{Kind: VHosts, Name: name}, t}
}

// VHostOf reads the value of a virtual host.
func VHostOf(t amqp.Table) VHost {
	return VHost{
		Description: t.Text("description"), Tags: t.Texts("tags"), DefaultQueueType: t.Text("default_queue_type"),
		Tracing: truth(t, "tracing"), Protected: truth(t, "protected_from_deletion"),
	}
}

// Names of the algorithms for password hashes, as in RabbitMQ.
const (
	SHA256 = "rabbit_password_hashing_sha256"
	SHA512 = "rabbit_password_hashing_sha512"
	MD5    = "rabbit_password_hashing_md5"
)

// User is the value of a user.
type User struct {
	// PasswordHash is a 4-byte salt followed by the hash of salt and password. If it is empty, the user
	// cannot log in with a password.
	PasswordHash []byte
	Hashing      string // SHA256, SHA512 or MD5
	Tags         []string
	// AllVHosts gives the user all permissions in every virtual host. This is for configured users for
	// whom the configuration names no virtual hosts. Other users need Permissions.
	AllVHosts bool
}

// Entry returns the user as an entry.
func (u User) Entry(name string) Entry {
	t := amqp.Table{{Key: "password_hash", Value: u.PasswordHash}, {Key: "hashing_algorithm", Value: u.Hashing}}
	t = setTexts(t, "tags", u.Tags)
	t = setTrue(t, "all_vhosts", u.AllVHosts)
	return Entry{Key{Kind: Users, Name: name}, t}
}

// UserOf reads the value of a user.
func UserOf(t amqp.Table) User {
	hash, _ := t.Get("password_hash")
	b, _ := hash.([]byte)
	return User{PasswordHash: b, Hashing: t.Text("hashing_algorithm"), Tags: t.Texts("tags"), AllVHosts: truth(t, "all_vhosts")}
}

// Permission says what a user may do in a virtual host. The names of resources must match these
// patterns. An empty pattern allows nothing.
type Permission struct{ Configure, Write, Read string }

// Entry returns the permission as an entry.
func (p Permission) Entry(vhost, user string) Entry {
	return Entry{Key{Kind: Permissions, VHost: vhost, Name: user}, amqp.Table{
		{Key: "configure", Value: p.Configure}, {Key: "write", Value: p.Write}, {Key: "read", Value: p.Read}}}
}

// PermissionOf reads the value of a permission.
func PermissionOf(t amqp.Table) Permission {
	return Permission{Configure: t.Text("configure"), Write: t.Text("write"), Read: t.Text("read")}
}

// TopicPermission further restricts what a user may do at a topic exchange. Routing keys must match
// these patterns. Without a TopicPermission, every key is allowed.
type TopicPermission struct{ Write, Read string }

// Entry returns the topic permission as an entry.
func (p TopicPermission) Entry(vhost, user, exchange string) Entry {
	return Entry{Key{Kind: TopicPermissions, VHost: vhost, Name: user, Part: exchange}, amqp.Table{
		{Key: "write", Value: p.Write}, {Key: "read", Value: p.Read}}}
}

// TopicPermissionOf reads the value of a topic permission.
func TopicPermissionOf(t amqp.Table) TopicPermission {
	return TopicPermission{Write: t.Text("write"), Read: t.Text("read")}
}

// Policy is the value of a user's or an operator's policy.
type Policy struct {
	Pattern string // may match any part of a name; see package pattern
	// ApplyTo is all, queues, classic_queues, quorum_queues, streams or exchanges.
	ApplyTo    string
	Priority   int64      // if several policies match, the highest priority applies
	Definition amqp.Table // values by policy key, not empty
}

// Entry returns the policy as an entry of this kind, which is Policies or OperatorPolicies.
func (p Policy) Entry(kind Kind, vhost, name string) Entry {
	return Entry{Key{Kind: kind, VHost: vhost, Name: name}, amqp.Table{
		{Key: "pattern", Value: p.Pattern}, {Key: "apply-to", Value: p.ApplyTo},
		{Key: "priority", Value: p.Priority}, {Key: "definition", Value: p.Definition}}}
}

// PolicyOf reads the value of a policy.
func PolicyOf(t amqp.Table) Policy {
	p := Policy{Pattern: t.Text("pattern"), ApplyTo: t.Text("apply-to")}
	if v, ok := t.Get("priority"); ok {
		p.Priority, _ = v.(int64)
	}
	if v, ok := t.Get("definition"); ok {
		p.Definition, _ = v.(amqp.Table)
	}
	return p
}

// ValueEntry returns an entry with a single value: a parameter, or a limit, which is an int64.
func ValueEntry(k Key, value any) Entry { return Entry{k, amqp.Table{{Key: "value", Value: value}}} }

// Value returns the value in an entry from ValueEntry, nil if there is none.
func Value(t amqp.Table) any {
	v, _ := t.Get("value")
	return v
}

// KeptObject returns the entry for an object that this version cannot create. object contains its
// fields from the definitions file.
func KeptObject(vhost, name, part string, object amqp.Table) Entry {
	return Entry{Key{Kind: Kept, VHost: vhost, Name: name, Part: part}, amqp.Table{{Key: "object", Value: object}}}
}

// KeptFields returns the fields in an entry from KeptObject.
func KeptFields(t amqp.Table) amqp.Table {
	object, _ := amqp.Lookup[amqp.Table](t, "object")
	return object
}

// Limit returns a limit of a virtual host (VHostLimits) or of a user (UserLimits). of is the name of
// the virtual host or user. ok is false if there is no limit. A negative number means the same.
func (c *Catalog) Limit(kind Kind, of, limit string) (n int64, ok bool) {
	k := Key{Kind: kind, VHost: of, Name: limit}
	if kind == UserLimits {
		k = Key{Kind: kind, Name: of, Part: limit}
	}
	t, ok := c.entries[k]
	if !ok {
		return 0, false
	}
	n, ok = Value(t).(int64)
	return n, ok && n >= 0
}

// ClusterNameParameter is the global parameter that holds the cluster's name.
const ClusterNameParameter = "cluster_name"

// ClusterName returns the cluster's name, which clients see.
func (c *Catalog) ClusterName() string {
	if name, ok := Value(c.entries[Key{Kind: GlobalParameters, Name: ClusterNameParameter}]).(string); ok {
		return name
	}
	return "warren"
}

// hashBytes is the length of a salted hash.
var hashBytes = map[string]int{SHA256: 4 + 32, SHA512: 4 + 64, MD5: 4 + 16}

// checkValue checks the fields that this version knows.
func checkValue(e Entry) error {
	switch e.Kind {
	case VHosts:
		return errors.Join(wantTexts(e.Value, "description", "default_queue_type"), wantList(e.Value, "tags"),
			wantBools(e.Value, "tracing", "protected_from_deletion"))
	case Users:
		return checkUser(e.Value)
	case Permissions:
		return wantTexts(e.Value, "configure", "write", "read")
	case TopicPermissions:
		return wantTexts(e.Value, "write", "read")
	case Policies, OperatorPolicies:
		return checkPolicy(e.Value)
	case VHostLimits, UserLimits, Parameters, GlobalParameters:
		if _, ok := e.Value.Get("value"); !ok {
			return errors.New("it needs a value")
		}
		return nil
	case Configured, PausedQueues:
		return nil
	case Kept:
		return wantAll(e.Value, []string{"object"}, "a table", func(v any) bool { _, ok := v.(amqp.Table); return ok })
	}
	return errors.New("this version does not know such entries")
}

func checkUser(t amqp.Table) error {
	u := UserOf(t)
	if want, ok := hashBytes[u.Hashing]; !ok {
		return fmt.Errorf("its password is hashed with '%s', which is not supported", u.Hashing)
	} else if len(u.PasswordHash) != 0 && len(u.PasswordHash) != want {
		return fmt.Errorf("its password hash has %d bytes, want %d: a 4-byte salt and the hash of salt and password", len(u.PasswordHash), want)
	}
	return errors.Join(wantList(t, "tags"), wantBools(t, "all_vhosts"))
}

func checkPolicy(t amqp.Table) error {
	definition, _ := t.Get("definition")
	if d, ok := definition.(amqp.Table); !ok || len(d) == 0 {
		return errors.New("its definition is empty or not a table")
	}
	if p, ok := t.Get("priority"); ok {
		if _, isInt := p.(int64); !isInt {
			return fmt.Errorf("its priority is a %s, not a number", amqp.TypeName(p))
		}
	}
	return wantTexts(t, "pattern", "apply-to")
}

// The set functions below write a field only if it is not the zero value. The others read a missing
// field as the zero value.

func setText(t amqp.Table, key, s string) amqp.Table {
	if s == "" {
		return t
	}
	return t.Set(key, s)
}

func setTexts(t amqp.Table, key string, list []string) amqp.Table {
	if len(list) == 0 {
		return t
	}
	return t.Set(key, amqp.TextArray(list))
}

func setTrue(t amqp.Table, key string, on bool) amqp.Table {
	if !on {
		return t
	}
	return t.Set(key, true)
}

func truth(t amqp.Table, key string) bool {
	v, _ := t.Get(key)
	return v == true
}

func wantTexts(t amqp.Table, keys ...string) error {
	return wantAll(t, keys, "text", func(v any) bool { _, ok := v.(string); return ok })
}

func wantBools(t amqp.Table, keys ...string) error {
	return wantAll(t, keys, "true or false", func(v any) bool { _, ok := v.(bool); return ok })
}

func wantList(t amqp.Table, keys ...string) error {
	return wantAll(t, keys, "a list of texts", func(v any) bool {
		a, ok := v.(amqp.Array)
		return ok && !slices.ContainsFunc(a, func(x any) bool { _, isText := x.(string); return !isText })
	})
}

// wantAll checks the keys that exist in the table.
func wantAll(t amqp.Table, keys []string, want string, ok func(any) bool) error {
	for _, key := range keys {
		if v, there := t.Get(key); there && !ok(v) {
			return fmt.Errorf("its %s is a %s, want %s", key, amqp.TypeName(v), want)
		}
	}
	return nil
}
