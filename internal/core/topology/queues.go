package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// DeclareQueue contains the arguments of queue.declare. The caller must handle names that
// begin with amq.rabbitmq.reply-to itself, because these are not queues.
type DeclareQueue struct {
	Name       string // "": the broker chooses the name
	Passive    bool   // only check whether the queue exists; then only Name and Owner are used
	Durable    bool
	Exclusive  bool
	AutoDelete bool
	Args       amqp.Table // kept or copied, never changed
	User       string     // who declares the queue; "" if it is not known

	Owner         uint64 // id of the declaring connection, not 0
	ID            uint64 // unused id for a new queue; it remains unused if created is false
	GeneratedName string // "amq.gen-…", used if Name is empty

	// DefaultType is the type of a queue whose arguments name none, if the queue can have
	// this type. "" means classic.
	DefaultType string
	// Limited: a new queue is refused if there are already MaxQueues.
	Limited   bool
	MaxQueues int64
	// Reserved are the parking queues that policies name; see HasRoom.
	Reserved []string

	Denied
}

// Denied contains the reasons why the user may not declare something, nil if the user may.
// These errors have their place between the others, in RabbitMQ's order.
type Denied struct {
	Declare *amqp.Error // the user may not declare a resource with this name, nor look at it
	Create  *amqp.Error // the user may not create it with these arguments
	// Targets has the queues that the arguments name and that the user may not create. That matters if they are missing.
	Targets map[string]*amqp.Error
}

// DeclareQueue declares a queue, or finds an equivalent one that already exists. created
// says which. Errors: 403 for a reserved name, 404 if a passive declare finds nothing, 405
// for another connection's exclusive queue or an exclusive declare of a shared queue, 406
// for bad arguments, for a combination that the queue type refuses, or if the existing
// queue is not equivalent.
func (v *VHost) DeclareQueue(r DeclareQueue) (q *Queue, created bool, err *amqp.Error) {
	name := CleanName(r.Name)
	if r.Passive {
		if r.Denied.Declare != nil {
			return nil, false, r.Denied.Declare
		}
		if q, err = v.FindQueue(name); err != nil {
			return nil, false, err
		}
		return q, false, v.CheckAccess(q, r.Owner)
	}
	r.Args = withQueueType(r)
	if name == "" {
		if err = serverNamedAllowed(r.Args); err != nil {
			return nil, false, err
		}
		name = r.GeneratedName
	} else if err = reservedName(exchange.Queue, name); err != nil {
		return nil, false, err
	}
	if r.Denied.Declare != nil {
		return nil, false, r.Denied.Declare
	}
	// An exclusive queue ends with its connection, so it cannot be durable.
	r.Durable = r.Durable && !r.Exclusive
	if q = v.queues[name]; q != nil {
		return q, false, v.queueEquivalent(q, r)
	}
	if r.Denied.Create != nil {
		return nil, false, r.Denied.Create
	}
	if err = v.checkQueueArgs(name, r); err != nil {
		return nil, false, err
	}
	if r.Limited && int64(len(v.queues)) >= r.MaxQueues {
		return nil, false, precondition(fmt.Sprintf("cannot declare queue '%s': queue limit in vhost '%s' (%d) is reached",
			name, v.name, r.MaxQueues))
	}
	if err = v.checkTargets(name, &r); err != nil {
		return nil, false, err
	}
	q = &Queue{
		ID: r.ID, Name: name,
		Durable: r.Durable, Exclusive: r.Exclusive, AutoDelete: r.AutoDelete,
		Args: r.Args, Config: parseConfig(r.Args), User: r.User,
	}
	if r.Exclusive {
		q.Owner = r.Owner
	}
	if err = v.admit(q.memoryBytes()); err != nil {
		return nil, false, err
	}
	v.addQueue(q)
	return q, true, nil
}

func (v *VHost) addQueue(q *Queue) {
	q.in.incoming = true
	v.queues[q.Name] = q
	v.queuesByID[q.ID] = q
	if q.Owner != 0 {
		if v.owned[q.Owner] == nil {
			v.owned[q.Owner] = make(map[uint64]*Queue)
		}
		v.owned[q.Owner][q.ID] = q
	}
	v.epoch++
}

// queueEquivalent checks whether r describes q, in RabbitMQ's order.
func (v *VHost) queueEquivalent(q *Queue, r DeclareQueue) *amqp.Error {
	owner := uint64(0)
	if r.Exclusive {
		owner = r.Owner
	}
	if q.Owner != owner {
		return v.locked(q)
	}
	on := v.describeQueue(q.Name)
	if err := sameField("durable", on, q.Durable, r.Durable); err != nil {
		return err
	}
	if err := sameField("auto_delete", on, q.AutoDelete, r.AutoDelete); err != nil {
		return err
	}
	current, received := withAgeInMs(q.Args), withAgeInMs(r.Args)
	for _, name := range compared(q.Config.Type) {
		if err := sameStoredArg(name, on, current, received, q.Ignored); err != nil {
			return err
		}
	}
	return nil
}

// CheckAccess returns a 405 if q belongs exclusively to another connection than connID.
func (v *VHost) CheckAccess(q *Queue, connID uint64) *amqp.Error {
	if q.Owner == 0 || q.Owner == connID {
		return nil
	}
	return v.locked(q)
}

func (v *VHost) locked(q *Queue) *amqp.Error {
	return amqp.ChannelError(amqp.ResourceLocked, "cannot obtain exclusive access to locked %s. "+
		"It could be originally declared on another connection or the exclusive property value "+
		"does not match that of the original declaration.", v.describeQueue(q.Name))
}

// CheckDelete returns an error if connection connID may not delete q. consumers and
// messages are the numbers of consumers and ready messages, which matter for the two flags
// of queue.delete.
func (v *VHost) CheckDelete(q *Queue, connID uint64, ifUnused, ifEmpty bool, consumers, messages int) *amqp.Error {
	if err := v.CheckUse(q); err != nil {
		return err
	}
	if err := v.CheckAccess(q, connID); err != nil {
		return err
	}
	if q.Config.Type == Quorum && (ifUnused || ifEmpty) {
		flag := "if-unused"
		if !ifUnused {
			flag = "if-empty"
		}
		return amqp.ConnectionError(amqp.NotImplemented,
			"cannot delete %s. queue.delete operations with %s flag set are not supported by quorum queues",
			v.describeQueue(q.Name), flag)
	}
	if ifUnused && consumers > 0 {
		return precondition(v.describeQueue(q.Name) + " in use")
	}
	if ifEmpty && messages > 0 {
		return precondition(v.describeQueue(q.Name) + " not empty")
	}
	return nil
}

// DeleteQueue removes a queue with its bindings. If there is no such queue, deleted is nil,
// which is not an error. gone contains the auto-delete exchanges that lost their last
// binding with the queue.
func (v *VHost) DeleteQueue(name string) (deleted *Queue, gone []*Exchange) {
	q := v.queues[CleanName(name)]
	if q == nil {
		return nil, nil
	}
	delete(v.queues, q.Name)
	delete(v.queuesByID, q.ID)
	v.release(q.memoryBytes())
	if mine := v.owned[q.Owner]; mine != nil {
		delete(mine, q.ID)
		if len(mine) == 0 {
			delete(v.owned, q.Owner)
		}
	}
	v.epoch++
	gone = v.dropIncoming(nil, &q.in)
	for i := 0; i < len(gone); i++ {
		gone = v.dropIncoming(gone, &gone[i].in)
	}
	return q, gone
}

// OwnedQueues returns the exclusive queues of a connection, sorted by id. They must be
// deleted when the connection closes.
func (v *VHost) OwnedQueues(connID uint64) []*Queue {
	mine := v.owned[connID]
	if len(mine) == 0 {
		return nil
	}
	qs := slices.SortedFunc(maps.Values(mine), func(a, b *Queue) int { return cmp.Compare(a.ID, b.ID) })
	return qs
}
