package replica

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// Membership says who belongs to a cluster. Nobody changes one that Replica.Membership has returned.
type Membership struct {
	Identity Identity `json:"identity"`
	// Nodes are the addresses of the nodes that are to belong to the cluster, by name. The leader brings the
	// members in line with them.
	Nodes map[string]string `json:"nodes"`
	// Members are the names of raft's members, by id.
	Members map[uint64]string `json:"members"`
	// Format is the newest format of entries that the leader may write, see NewestFormat. Nodes that cannot read it are refused.
	Format int `json:"format,omitempty"`
}

const (
	// fewestNodes is how many nodes a cluster has at least. With two, it would stop when one of them fails.
	fewestNodes = 3
	// mostNodes is how many it has at most, because the leader sends all data to each.
	mostNodes = 9
)

// entry is the context of a change of the members in raft's log. Format 1 had the bare name of the node.
type entry struct {
	Name    string `json:"name"`
	Address string `json:"address,omitempty"` // new address, which also adds the node
	Leaves  bool   `json:"leaves,omitempty"`  // the node is not to belong to the cluster any more
	Format  int    `json:"format,omitempty"`  // from now on, the leader may write this one, see Membership
}

func readEntry(context []byte) (e entry, err error) {
	if len(context) == 0 || context[0] != '{' {
		return entry{Name: string(context)}, nil
	}
	d := json.NewDecoder(bytes.NewReader(context))
	d.DisallowUnknownFields()
	if err := d.Decode(&e); err != nil {
		return e, fmt.Errorf("%w (%w)", errUnknown, err)
	}
	return e, nil
}

// after returns the membership after a change.
func (m Membership) after(c *raftpb.ConfChangeV2) (Membership, error) {
	e, err := readEntry(c.GetContext())
	if err != nil {
		return m, err
	}
	m.Nodes, m.Members = maps.Clone(m.Nodes), maps.Clone(m.Members)
	if m.Nodes == nil { // in the log behind a state of format 1
		m.Nodes = map[string]string{}
	}
	if e.Address != "" {
		m.Nodes[e.Name] = e.Address
	}
	if e.Leaves {
		delete(m.Nodes, e.Name)
	}
	m.Format = max(m.Format, e.Format)
	for _, one := range c.GetChanges() {
		switch {
		case one.GetNodeId() == 0:
		case one.GetType() == raftpb.ConfChangeRemoveNode:
			delete(m.Members, one.GetNodeId())
		default:
			m.Members[one.GetNodeId()] = e.Name
		}
	}
	return m, nil
}

// Membership returns who belongs to the cluster. Whenever that changes, it returns another pointer.
func (r *Replica) Membership() *Membership { return r.membership }

func (r *Replica) publish() {
	m := r.machine.Membership
	r.membership = &m
}

// Verb is what a Change does.
type Verb string

// The verbs.
const (
	Add     Verb = "add"     // a new node
	Replace Verb = "replace" // a node that has lost its data, perhaps by another machine
	Remove  Verb = "remove"  // a node
	// Transfer lets a node lead. The owner of a Replica does that, see MayLead and Retire.
	Transfer Verb = "transfer"
)

// Change is a change of the nodes that belong to a cluster.
type Change struct {
	Verb    Verb   `json:"verb"`
	Name    string `json:"name"`
	Address string `json:"address,omitempty"` // where the other nodes reach it; not for Remove
}

var (
	// ErrWait says that the change is not possible yet. Try again in a moment.
	ErrWait = errors.New("the nodes of the cluster are changing, or it has a new leader")
	// ErrLeads says that the leader cannot be removed.
	ErrLeads = errors.New("this node leads the cluster, so another one has to lead before it can be removed")
)

// Refused is why a change would do harm, and what to do instead.
type Refused struct{ Reason string }

func (e *Refused) Error() string { return e.Reason }

func refuse(format string, args ...any) error { return &Refused{fmt.Sprintf(format, args...)} }

// Has reports whether a change has taken effect.
func (r *Replica) Has(c Change) bool {
	if c.Verb != Remove {
		return r.machine.Nodes[c.Name] == c.Address
	}
	_, member := r.memberNamed(c.Name)
	return !member && r.machine.Nodes[c.Name] == ""
}

// Change proposes a change, which only the leader can do. Somebody has to Meet a node that is to come. Raft may
// forget what was proposed, so call it again until Has returns true.
func (r *Replica) Change(c Change) (err error) {
	defer catch(&err)
	if _, leads := r.Leads(); !leads {
		return ErrNotLeader
	}
	if r.ticks-r.ledSince <= ElectionTicks { // it does not know yet who is down
		return ErrWait
	}
	e := entry{Name: c.Name}
	switch c.Verb {
	case Add:
		e.Address, err = c.Address, r.mayAdd(c.Name)
	case Replace:
		e.Address, err = c.Address, r.mayReplace(c.Name)
	case Remove:
		e.Leaves, err = true, r.mayRemove(c.Name)
	default:
		err = refuse("nodes cannot be changed by %q", c.Verb)
	}
	if err == nil && c.Verb != Remove && c.Address == "" {
		err = refuse("the address of node %s is missing", c.Name)
	}
	if err == nil {
		r.propose(raftpb.ConfChangeUpdateNode, 0, e)
	}
	return err
}

func list(names []string) string { return strings.Join(names, ", ") }

// joining returns the nodes that have no vote yet.
func (r *Replica) joining() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(r.machine.Nodes)) {
		if id, ok := r.memberNamed(name); !ok || !slices.Contains(r.conf.GetVoters(), id) {
			names = append(names, name)
		}
	}
	return names
}

// oneAtATime refuses a change while another node is joining.
func (r *Replica) oneAtATime(name string) error {
	if j := r.joining(); len(j) > 0 && !slices.Contains(j, name) {
		return refuse("node %s is still joining the cluster: wait until it is a follower, or remove it", j[0])
	}
	return nil
}

func (r *Replica) mayAdd(name string) error {
	if r.machine.Nodes[name] != "" {
		return refuse("node %s belongs to the cluster already: if it has lost its data or its machine, use replace", name)
	}
	if len(r.machine.Nodes) >= mostNodes {
		return refuse("a cluster has at most %d nodes: remove another one first", mostNodes)
	}
	if err := r.oneAtATime(name); err != nil {
		return err
	}
	return r.mayJoin(name)
}

// mayJoin refuses a node that would lose its data.
func (r *Replica) mayJoin(name string) error {
	switch p, met := r.peers[name]; {
	case !met:
		return ErrWait
	case !p.fresh:
		return refuse("node %s has the data of a cluster: move its data directory away, and start it with an empty one", name)
	case p.data:
		return refuse("node %s has the data of a broker, which cannot come into an existing cluster: start it with an empty directory", name)
	}
	return nil
}

func (r *Replica) mayReplace(name string) error {
	if r.machine.Nodes[name] == "" {
		return refuse("no node of the cluster has the name %s: its nodes are %s", name, list(slices.Sorted(maps.Keys(r.machine.Nodes))))
	}
	if id, member := r.memberNamed(name); member && r.answers(id) {
		return refuse("node %s works: stop it before you replace it", name)
	}
	if err := r.oneAtATime(name); err != nil {
		return err
	}
	return r.mayJoin(name)
}

func (r *Replica) mayRemove(name string) error {
	left := slices.DeleteFunc(slices.Sorted(maps.Keys(r.machine.Nodes)), func(n string) bool { return n == name })
	_, member := r.memberNamed(name)
	switch {
	case len(left) == len(r.machine.Nodes) && member: // it has left the list, and tendMembers does the rest
		return ErrWait
	case len(left) == len(r.machine.Nodes):
		return refuse("no node of the cluster has the name %s: its nodes are %s", name, list(left))
	case len(left) < fewestNodes:
		return refuse("a cluster needs at least %d nodes: add another node before you remove %s, or replace it", fewestNodes, name)
	case name == r.cfg.Name:
		return ErrLeads
	}
	if err := r.oneAtATime(name); err != nil {
		return err
	}
	var well, down []string
	for _, id := range r.conf.GetVoters() {
		switch other := r.machine.Members[id]; {
		case other == name:
		case r.answers(id):
			well = append(well, other)
		default:
			down = append(down, other)
		}
	}
	if len(well) <= len(down) {
		slices.Sort(down)
		return refuse("without node %s, the cluster would lose its majority, because %s does not answer: start that node first, or remove it instead", name, list(down))
	}
	return nil
}

// answers reports whether a member has said something lately.
func (r *Replica) answers(id uint64) bool {
	return id == r.machine.ID || r.ticks-r.heard[id] <= ElectionTicks
}

// tendMembers brings the members in line with the nodes, one step at a time.
func (r *Replica) tendMembers() {
	for _, id := range slices.Sorted(maps.Keys(r.machine.Members)) {
		if name := r.machine.Members[id]; r.machine.Nodes[name] == "" {
			if id == r.machine.ID {
				r.Retire("")
			} else {
				r.propose(raftpb.ConfChangeRemoveNode, id, entry{Name: name})
			}
			return
		}
	}
	progress := map[uint64]tracker.Progress{}
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) { progress[id] = p })
	for _, id := range slices.Sorted(maps.Keys(progress)) {
		if at := progress[id]; at.IsLearner && at.State == tracker.StateReplicate && at.Match >= r.committed && r.answers(id) {
			r.propose(raftpb.ConfChangeAddNode, id, entry{Name: r.machine.Members[id]})
			return
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.machine.Nodes)) {
		p := r.peers[name]
		if _, member := progress[p.id]; member || !p.fresh || name == r.cfg.Name {
			continue
		}
		if old, ok := r.memberNamed(name); ok {
			if r.ticks-r.heard[old] > replaceTicks {
				r.propose(raftpb.ConfChangeRemoveNode, old, entry{Name: name})
				return
			}
			continue
		}
		r.propose(raftpb.ConfChangeAddLearnerNode, p.id, entry{Name: name})
		return
	}
	if format := r.readableByAll(); format > r.machine.Format {
		r.propose(raftpb.ConfChangeUpdateNode, 0, entry{Name: r.cfg.Name, Format: format})
	}
}

func (r *Replica) memberNamed(name string) (id uint64, ok bool) {
	for _, id := range slices.Sorted(maps.Keys(r.machine.Members)) {
		if r.machine.Members[id] == name {
			return id, true
		}
	}
	return 0, false
}

// propose proposes one change. With the id 0 it changes only the nodes. Raft ignores it while another one is under
// way.
func (r *Replica) propose(kind raftpb.ConfChangeType, id uint64, e entry) {
	context, err := json.Marshal(e)
	if err != nil {
		return // it has only strings
	}
	_ = r.raft.ProposeConfChange(&raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: kind.Enum(), NodeId: new(id)}}, Context: context})
}

// changeMembers applies a change of the members.
func (r *Replica) changeMembers(e *raftpb.Entry) error {
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(e.GetData(), change); err != nil {
		return err
	}
	r.changing = true // raft may ask for a snapshot, which would have the old members
	r.conf = raftpb.EnsureConfState(proto.Clone(r.raft.ApplyConfChange(change)).(*raftpb.ConfState))
	r.changing = false
	m, err := r.machine.after(change)
	if err == nil {
		err = m.ReadableBy(r.cfg.Format)
	}
	if err != nil {
		return err
	}
	what, _ := readEntry(change.GetContext()) // after could read it
	for id := range m.Members {
		if r.machine.Members[id] == "" {
			r.heard[id] = r.ticks
		}
	}
	for id := range r.machine.Members {
		if m.Members[id] == "" {
			delete(r.heard, id)
		}
	}
	r.machine.Membership = m
	r.unsaved = max(r.unsaved, r.cfg.SaveBytes) // LastNodes reads only what is saved
	r.publish()
	r.cfg.Logger.Info("cluster: members changed", "change", change.GetChanges()[0].GetType().String(), "node", what.Name,
		"id", change.GetChanges()[0].GetNodeId(), "nodes", list(slices.Sorted(maps.Keys(m.Nodes))))
	return nil
}

// Removed returns an error if this replica does not belong to the cluster any more, as a leader of some term says.
// Leaders of earlier terms do not know it yet.
func (r *Replica) Removed(term uint64) error {
	if r.Fresh() || term < r.raft.BasicStatus().GetTerm() {
		return nil
	}
	return fmt.Errorf("node %s was removed from the cluster, or another node has taken its place: it has to stop. To let it join again, move its data directory away", r.cfg.Name)
}

// MayLead returns why a node cannot take over from this one now. With "" it can be any other node.
func (r *Replica) MayLead(name string) error {
	if _, leads := r.Leads(); !leads {
		return ErrNotLeader
	}
	if name != "" && r.machine.Nodes[name] == "" {
		return refuse("no node of the cluster has the name %s: its nodes are %s", name, list(slices.Sorted(maps.Keys(r.machine.Nodes))))
	}
	if r.successor(name) == 0 {
		name = cmp.Or(name, "any other one")
		return refuse("node %s cannot lead now, because it does not answer or lacks data: see warren cluster status", name)
	}
	return nil
}

// successor returns the member that is the least behind, among those with this name. "" means all, and 0 that there is none.
func (r *Replica) successor(name string) (best uint64) {
	match := uint64(0)
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id != r.machine.ID && (name == "" || r.machine.Members[id] == name) && !p.IsLearner && p.State == tracker.StateReplicate && r.answers(id) && p.Match > match {
			best, match = id, p.Match
		}
	})
	return best
}

// Retire gives the leadership to the node with this name, or to the one that is the least behind.
func (r *Replica) Retire(name string) {
	best := r.successor(name)
	if best != 0 {
		r.raft.TransferLeader(best)
	}
}

// Leader returns the name of the leader, "" if there is none.
func (r *Replica) Leader() string { return r.NameOf(r.raft.BasicStatus().Lead) }

// NameOf returns the name of the node with an id, "" if it is not known. A node that joins does not know
// the members yet, but has met the leader.
func (r *Replica) NameOf(id uint64) string {
	if name := r.machine.Members[id]; name != "" {
		return name
	}
	for name, p := range r.peers {
		if p.id == id {
			return name
		}
	}
	return ""
}
