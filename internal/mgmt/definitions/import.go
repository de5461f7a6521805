package definitions

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Target is where the objects of a file are created. The changes take effect together
// when the import ends, or not at all. During the import, the target already shows them.
// A declaration returns whether it created something, or the error that a client would
// get.
type Target interface {
	Catalog() *catalog.Catalog
	Topology(vhost string) *topology.VHost // nil if there is no such virtual host
	Put(catalog.Entry) error
	DeclareExchange(vhost string, r topology.DeclareExchange) (created bool, err *amqp.Error)
	DeclareQueue(vhost string, r topology.DeclareQueue) (created bool, err *amqp.Error)
	Bind(vhost string, b topology.Binding) (added bool, err *amqp.Error)
}

// Options say how to import.
type Options struct {
	// VHost imports only exchanges, queues, bindings, policies and parameters, and
	// imports all of them into this virtual host, whatever the file says.
	VHost string
	// User is recorded as the one who declares the file's queues; "" if there is none.
	User string
	// Strict refuses a file if any of its objects would end up different from the file.
	Strict bool
	// DryRun changes nothing. The report says what an import would do.
	DryRun bool
}

// Editor makes a change to many definitions. If change returns an error, it undoes
// everything and returns that error.
type Editor func(change func(Target) error) error

// Load imports a file as one change. It returns a report even if the file is refused.
func Load(edit Editor, f *File, o Options) (report *Report, err error) {
	err = edit(func(to Target) (err error) {
		report, err = Import(f, to, o)
		if err == nil && o.DryRun {
			return errDryRun
		}
		return err
	})
	if errors.Is(err, errDryRun) {
		err = nil
	}
	return report, err
}

var errDryRun = errors.New("definitions: this was a dry run")

// Import creates the objects of a file. If it returns an error, the caller has to undo
// what has been created so far. The report lists everything that is wrong with the file.
func Import(f *File, to Target, o Options) (*Report, error) {
	im := &importer{file: f, to: to, only: o.VHost, as: o.User, report: newReport(), made: make(map[string]int), limits: make(map[string]int64)}
	for _, e := range to.Catalog().Of(catalog.VHostLimits) {
		if n, ok := to.Catalog().Limit(catalog.VHostLimits, e.VHost, maxQueues); ok && e.Name == maxQueues {
			im.limits[e.VHost] = n
		}
	}
	if err := im.checkVHosts(); err != nil {
		return im.report, err
	}
	for _, section := range []struct {
		name     string
		ofOne    bool // also imported into a single virtual host
		describe func(*object) (name string)
		put      func(vhost, name string, o *object) (Outcome, string)
	}{
		{users, false, named, im.user},
		{vhosts, false, named, im.virtualHost},
		{permissions, false, func(o *object) string { return o.text("user") }, im.permission},
		{exchanges, true, named, im.exchange},
		{topicPermissions, false, func(o *object) string { return o.text("user") }, im.topicPermission},
		{globalParameters, false, named, im.globalParameter},
		{policies, true, named, im.policy},
		{parameters, true, named, im.parameter},
		{queues, true, named, im.queue},
		{bindings, true, bindingName, im.binding},
	} {
		if im.only != "" && !section.ofOne {
			continue
		}
		for _, t := range f.sections[section.name] {
			im.one(section.name, t, section.describe, section.put)
			if im.full != nil {
				return im.report, im.full
			}
		}
	}
	im.checkLimits()
	return im.report, im.report.Err(o.Strict)
}

type importer struct {
	file   *File
	to     Target
	only   string // Options.VHost
	as     string // Options.User
	report *Report
	made   map[string]int   // new queues by virtual host
	limits map[string]int64 // of queues, as they were before the import
	full   error            // set when there is no room for more objects
	// nameless is set if the file has a virtual host without a name. RabbitMQ can have one: some clients
	// create it by mistake, because they do not encode the / in /api/vhosts/%2F.
	nameless bool
	// words is RabbitMQ's explanation why the current object is refused, if it differs
	// from the remark.
	words string
}

func named(o *object) string { return o.text("name") }

func bindingName(o *object) string {
	return o.text("source") + " -> " + o.text("destination") + " (" + o.text("routing_key") + ")"
}

// one imports an object and reports the outcome.
func (im *importer) one(section string, t amqp.Table, describe func(*object) string, put func(vhost, name string, o *object) (Outcome, string)) {
	o := &object{Table: t}
	name, vhost := describe(o), o.text("vhost")
	if im.only != "" {
		vhost = im.only
	}
	outcome, why := Refused, ""
	im.words = ""
	switch {
	case o.err != nil:
	case im.nameless && vhost == "" && !slices.Contains([]string{users, vhosts, globalParameters}, section):
		outcome = Ignored // the remark about the virtual host says so
	default:
		outcome, why = put(vhost, name, o)
	}
	if o.err != nil {
		outcome, why = Refused, o.err.Error()
	}
	im.report.count(section, outcome)
	if why != "" {
		im.report.Remarks = append(im.report.Remarks, Remark{Kind: singular(section), VHost: vhost, Name: name, Outcome: outcome, Why: why, words: im.words})
	}
}

// ErrOneVHost refuses a file that describes a single virtual host when no virtual host is
// given to import it into. RabbitMQ does the same.
var ErrOneVHost = errors.New("queues, exchanges or bindings in the file name no virtual host: " +
	"it describes a single one, so say into which it is to be imported")

func (im *importer) checkVHosts() error {
	if im.only != "" {
		return nil
	}
	for _, section := range []string{queues, exchanges, bindings} {
		for _, t := range im.file.sections[section] {
			if _, ok := t.Get("vhost"); !ok {
				return ErrOneVHost
			}
		}
	}
	return nil
}

const maxQueues = "max-queues"

// checkLimits refuses new queues that exceed the limit that their virtual host had before
// the import. The file itself may set a limit that is lower than its number of queues;
// that limit then applies only to later queues.
func (im *importer) checkLimits() {
	for vhost, n := range im.made {
		limit, ok := im.limits[vhost]
		if now := im.to.Topology(vhost).QueueCount(); ok && int64(now) > limit {
			im.report.count(vhosts, Refused)
			im.report.Remarks = append(im.report.Remarks, Remark{Kind: singular(vhosts), Name: vhost, Outcome: Refused,
				Why: fmt.Sprintf("%d more queues would exceed its limit of %d, it has %d", n, limit, now-n),
				words: fmt.Sprintf("Adding %d queue(s) to virtual host \"%s\" would exceed the limit of %d queue(s).\n\n"+
					"This virtual host currently has %d queue(s) defined.\n\nImport aborted!", n, vhost, limit, now-n)})
		}
	}
}

// put stores an entry in the catalogue.
func (im *importer) put(entry catalog.Entry) (Outcome, string) {
	before, there := im.to.Catalog().Get(entry.Key)
	if there && amqp.EqualTables(before, entry.Value) {
		return Same, ""
	}
	if err := im.to.Put(entry); err != nil {
		return Refused, err.Error()
	}
	if there {
		return Changed, ""
	}
	return Made, ""
}

// keep stores an object that cannot be created here, for a later export.
func (im *importer) keep(vhost, name, part string, o *object, why string) (Outcome, string) {
	if im.to.Topology(vhost) == nil {
		return im.noVHost(vhost)
	}
	if outcome, wrong := im.put(catalog.KeptObject(vhost, name, part, slices.Clone(o.Table).Delete("vhost"))); outcome == Refused {
		return outcome, wrong
	}
	return Kept, why
}

// noVHost refuses an object of a virtual host that does not exist.
func (im *importer) noVHost(name string) (Outcome, string) {
	im.words = fmt.Sprintf("Please create virtual host \"%s\" prior to importing definitions.", name)
	return Refused, "there is no such virtual host"
}

// isKept reports whether an object of that name was kept instead of created.
func (im *importer) isKept(vhost, name, part string) bool {
	_, ok := im.to.Catalog().Get(catalog.Key{Kind: catalog.Kept, VHost: vhost, Name: name, Part: part})
	return ok
}

// declared returns the outcome of a declaration.
func (im *importer) declared(created bool, err *amqp.Error) (Outcome, string) {
	switch {
	case err != nil && err.Code == amqp.ResourceError:
		im.full = fmt.Errorf("not everything has room: %s", err.Text)
		return Refused, err.Text
	case err != nil:
		im.words = strings.ToLower(amqp.CodeName(err.Code)) + ": " + err.Text
		return Refused, err.Text
	case created:
		return Made, ""
	}
	return Same, ""
}

func reserved(name string) bool { return name == "" || strings.HasPrefix(name, "amq.") }
