package definitions

import (
	"cmp"
	"crypto/md5"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

// Components of parameters that have an effect here; others are only stored.
const (
	operatorPolicy = "operator_policy"
	vhostLimits    = "vhost-limits"
)

func (im *importer) user(_, name string, o *object) (Outcome, string) {
	u := catalog.User{Tags: o.texts("tags")}
	before, there := im.to.Catalog().User(name)
	u.AllVHosts = there && before.AllVHosts // permissions do the same: an import only adds to them
	remark, err := credentials(&u, before, o)
	limits := o.fields("limits")
	if o.err != nil {
		return Refused, ""
	}
	if _, ok := o.Get("tags"); !ok {
		im.words = "tags_not_present"
		return Refused, "it has no tags (an empty list will do)"
	}
	if err != nil {
		return Refused, err.Error()
	}
	outcome, why := im.put(u.Entry(name))
	for _, limit := range limits {
		if why != "" {
			break
		}
		entry := catalog.ValueEntry(catalog.Key{Kind: catalog.UserLimits, Name: name, Part: limit.Key}, limit.Value)
		outcome, why = im.limit(entry, outcome)
	}
	if why != "" {
		return outcome, why
	}
	return outcome, remark
}

// credentials reads a user's password or its hash. RabbitMQ accepts hashes that cannot
// belong to any password, so such a hash is no reason to refuse the file. The remark
// mentions it.
func credentials(u *catalog.User, before catalog.User, o *object) (remark string, err error) {
	encoded, password := o.text("password_hash"), o.text("password")
	if password != "" {
		if encoded == "" && auth.Matches(before, password) {
			u.PasswordHash, u.Hashing = before.PasswordHash, before.Hashing // keep the old salt for the same password
			return "", nil
		}
		made, err := auth.NewUser(password)
		u.PasswordHash, u.Hashing = made.PasswordHash, made.Hashing
		return "", err
	}
	u.PasswordHash, err = base64.StdEncoding.DecodeString(encoded)
	if u.Hashing = o.text("hashing_algorithm"); u.Hashing == "" {
		u.Hashing = HashingOf(u.PasswordHash)
	}
	if err != nil || catalog.New().Put(u.Entry("anybody")) != nil {
		u.PasswordHash, u.Hashing = []byte{}, catalog.SHA256
		return "nobody can log in with its password_hash, which is no salted hash as RabbitMQ makes them", nil
	}
	return "", nil
}

// HashingOf finds the hashing algorithm from the length of a salted hash. Older files and some
// clients of the API do not name the algorithm.
func HashingOf(hash []byte) string {
	const salt = 4
	switch len(hash) {
	case salt + md5.Size:
		return catalog.MD5
	case salt + sha512.Size:
		return catalog.SHA512
	}
	return catalog.SHA256
}

// limit stores a limit of a user or a virtual host. so is the object's outcome so far.
func (im *importer) limit(entry catalog.Entry, so Outcome) (Outcome, string) {
	if _, ok := catalog.Value(entry.Value).(int64); !ok {
		return Refused, fmt.Sprintf("its limit %s%s is not a whole number", entry.Name, entry.Part)
	}
	outcome, why := im.put(entry)
	if outcome == Refused || so == Same {
		so = outcome
	}
	return so, why
}

func (im *importer) virtualHost(_, name string, o *object) (Outcome, string) {
	if _, given := o.Get("name"); given && name == "" && o.err == nil {
		im.nameless = true
		return Ignored, "a virtual host needs a name here, so neither it nor anything in it is imported"
	}
	key := catalog.Key{Kind: catalog.VHosts, Name: name}
	before, there := im.to.Catalog().Get(key)
	v := catalog.VHostOf(before)
	meta := object{Table: o.fields("metadata")}
	for _, t := range []*object{&meta, o} { // older versions write some fields outside of metadata
		if _, ok := t.Get("description"); ok {
			v.Description = t.text("description")
		}
		if _, ok := t.Get("tags"); ok {
			v.Tags = t.texts("tags")
		}
		if s := t.text("default_queue_type"); s != "" && s != "undefined" {
			v.DefaultQueueType = s
		}
		v.Protected = t.flag("protected_from_deletion", v.Protected)
	}
	v.Tracing = o.flag("tracing", v.Tracing)
	limits := o.fields("limits")
	if o.err == nil {
		o.err = meta.err
	}
	if o.err != nil {
		return Refused, ""
	}
	if old := catalog.VHostOf(before); there { // exports contain these values even if nobody has set them
		if old.Description == "" && v.Description == defaultDescription(name) {
			v.Description = ""
		}
		if old.DefaultQueueType == "" && v.DefaultQueueType == topology.Classic.String() {
			v.DefaultQueueType = ""
		}
	}
	outcome := Same
	if entry := v.Entry(name); !there || !amqp.EqualTables(before, entry.Value) {
		var why string
		if outcome, why = im.put(entry); why != "" {
			return outcome, why
		}
	}
	return im.vhostLimits(name, limits, outcome)
}

func (im *importer) vhostLimits(vhost string, limits amqp.Table, outcome Outcome) (Outcome, string) {
	for _, limit := range limits {
		var why string
		entry := catalog.ValueEntry(catalog.Key{Kind: catalog.VHostLimits, VHost: vhost, Name: limit.Key}, limit.Value)
		if outcome, why = im.limit(entry, outcome); why != "" {
			return outcome, why
		}
	}
	return outcome, ""
}

// defaultQueueType returns the type of queues that are declared without one, "" for the
// broker's default.
func (im *importer) defaultQueueType(vhost string) string {
	t, _ := im.to.Catalog().Get(catalog.Key{Kind: catalog.VHosts, Name: vhost})
	return catalog.VHostOf(t).DefaultQueueType
}

func (im *importer) permission(vhost, name string, o *object) (Outcome, string) {
	p := catalog.Permission{Configure: o.text("configure"), Write: o.text("write"), Read: o.text("read")}
	if why := badPatterns(p.Configure, p.Write, p.Read); why != "" || o.err != nil {
		return Refused, why
	}
	if _, own := im.to.Catalog().Get(p.Entry(vhost, name).Key); !own {
		if now, ok := im.to.Catalog().Permission(vhost, name); ok && now == p && im.to.Topology(vhost) != nil {
			return Same, "" // the user may already open all virtual hosts
		}
	}
	return im.grant(vhost, name, p.Entry(vhost, name))
}

// grant stores a permission, if the user exists.
func (im *importer) grant(vhost, user string, entry catalog.Entry) (Outcome, string) {
	if _, ok := im.to.Catalog().User(user); !ok {
		im.words = "{no_such_user," + exchange.Term(user) + "}"
		return Refused, "there is no such user"
	}
	if im.to.Topology(vhost) == nil {
		return im.noVHost(vhost)
	}
	return im.put(entry)
}

func (im *importer) topicPermission(vhost, name string, o *object) (Outcome, string) {
	p := catalog.TopicPermission{Write: o.text("write"), Read: o.text("read")}
	at := o.text("exchange")
	if why := badPatterns(p.Write, p.Read); why != "" || o.err != nil {
		return Refused, why
	}
	return im.grant(vhost, name, p.Entry(vhost, name, at))
}

func badPatterns(patterns ...string) string {
	for _, p := range patterns {
		if _, err := pattern.Compile(p); err != nil {
			return fmt.Sprintf("'%s' is not a regular expression: %s", p, err)
		}
	}
	return ""
}

func (im *importer) globalParameter(_, name string, o *object) (Outcome, string) {
	if IsInternal(name) {
		return Ignored, "" // it describes the cluster that wrote the file
	}
	return im.put(catalog.ValueEntry(catalog.Key{Kind: catalog.GlobalParameters, Name: name}, parameterValue(o)))
}

// IsInternal reports whether a global parameter belongs to the broker itself.
func IsInternal(name string) bool { return strings.HasPrefix(name, internalPrefix) }

// internalPrefix is the prefix of global parameters that exports leave out.
const internalPrefix = "internal"

// parameterValue returns the value of a parameter. The rabbitmqctl of 3.x writes an
// object as a list of pairs.
func parameterValue(o *object) any {
	v, _ := o.Get("value")
	if list, ok := v.(amqp.Array); ok && len(list) > 0 {
		if t, ok := fieldsOf(list); ok {
			return t
		}
	}
	return v
}

func (im *importer) parameter(vhost, name string, o *object) (Outcome, string) {
	component := o.text("component")
	if o.err != nil {
		return Refused, ""
	}
	switch component {
	case operatorPolicy, vhostLimits:
		value := object{Table: o.fields("value")}
		if o.err != nil {
			return Refused, ""
		}
		if component == operatorPolicy {
			return im.anyPolicy(catalog.OperatorPolicies, vhost, name, &value)
		}
		if im.to.Topology(vhost) == nil {
			return im.noVHost(vhost)
		}
		return im.vhostLimits(vhost, value.Table, Same)
	}
	if im.to.Topology(vhost) == nil {
		return im.noVHost(vhost)
	}
	value := parameterValue(o)
	entry := catalog.ValueEntry(catalog.Key{Kind: catalog.Parameters, VHost: vhost, Name: name, Part: component}, value)
	outcome, why := im.put(entry)
	if component == shovel.Component {
		fields, _ := value.(amqp.Table)
		if _, err := shovel.ParseStored(name, fields); err != nil && outcome != Refused {
			return Kept, "the shovel cannot work here: " + strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		im.report.Shovels = append(im.report.Shovels, Shovel{vhost, name})
		return outcome, why
	}
	if outcome == Refused {
		return outcome, why
	}
	return Kept, fmt.Sprintf("nothing here uses parameters of the component %s", component)
}

func (im *importer) policy(vhost, name string, o *object) (Outcome, string) {
	return im.anyPolicy(catalog.Policies, vhost, name, o)
}

// anyPolicy stores a policy. Keys that have no meaning here stay in it, so that exports
// contain them. Everything else has to be valid.
func (im *importer) anyPolicy(kind catalog.Kind, vhost, name string, o *object) (Outcome, string) {
	p := catalog.Policy{Pattern: o.text("pattern"), ApplyTo: o.text("apply-to"), Priority: o.number("priority"), Definition: o.fields("definition")}
	if o.err != nil {
		return Refused, o.err.Error()
	}
	if im.to.Topology(vhost) == nil {
		return im.noVHost(vhost)
	}
	p.ApplyTo = cmp.Or(p.ApplyTo, "all")
	checked := p
	checked.Definition = nil
	var unknown []string
	for _, f := range p.Definition {
		if policy.Known(kind, f.Key) {
			checked.Definition = append(checked.Definition, f)
		} else {
			unknown = append(unknown, f.Key)
		}
	}
	if len(unknown) > 0 && len(checked.Definition) == 0 {
		checked.Definition = amqp.Table{{Key: "max-length", Value: int64(0)}} // to check everything but the definition
	}
	if err := policy.Check(kind, name, checked); err != nil {
		im.words = fmt.Sprintf("Validation failed\n\n%s\n (vhost: \"%s\" key: \"%s\")", err, vhost, name)
		return Refused, err.Error()
	}
	outcome, why := im.put(p.Entry(kind, vhost, name))
	if why == "" && len(unknown) > 0 {
		why = "without effect here: " + strings.Join(unknown, ", ")
		if strings.HasPrefix(unknown[0], "ha-") {
			why += " (there are no mirrored queues, nor in RabbitMQ since 4.0)"
		}
	}
	return outcome, why
}
