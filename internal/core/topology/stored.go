package topology

import (
	"fmt"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// What a data directory defines was accepted once, by the rules of the version that wrote it. So it
// comes back whatever a declare would say today. An argument that the older version did not know,
// and whose value this one would refuse, stays among the arguments and still has no effect.

// IgnoredArg is a stored argument without effect. Reason is what a declare would say about it.
type IgnoredArg struct{ Name, Reason string }

// CheckStoredQueue returns the arguments of a stored queue that have no effect. The error says that
// the queue has a type which only a newer version knows.
func CheckStoredQueue(args amqp.Table) (ignored []IgnoredArg, err error) {
	if v, ok := args.Get(typeArg); ok && checkQueueType(v, args) != "" {
		return nil, fmt.Errorf("this version does not know the queue type %s", exchange.Term(v))
	}
	t := queueTypeOf(args)
	for _, a := range arguments {
		v, ok := args.Get(a.Name)
		switch {
		case !ok:
		case !a.Known(t):
			ignored = append(ignored, IgnoredArg{a.Name, "it is not for queues of type " + t.String()})
		case a.check != nil && a.check(v, args) != "":
			ignored = append(ignored, IgnoredArg{a.Name, a.check(v, args)})
		}
	}
	return ignored, nil
}

// CheckStoredExchange is CheckStoredQueue for an exchange.
func CheckStoredExchange(name, typ string, args amqp.Table) (ignored []IgnoredArg, err error) {
	if _, ok := exchange.Find(exchange.Type(typ)); !ok {
		return nil, fmt.Errorf("this version does not know the exchange type %s", exchange.Term(typ))
	}
	if v, ok := args.Get(alternateArg); ok && checkString(v, args) != "" {
		ignored = append(ignored, IgnoredArg{alternateArg, checkString(v, args)})
	}
	if text := exchange.CheckCacheArgs(args); text != "" && exchange.RemovesDuplicates(args) {
		ignored = append(ignored, IgnoredArg{exchange.DedupArg, text})
	}
	if v, _ := args.Get(exchange.DelayedArg); v == true {
		if err := (&Exchange{Name: name}).checkDelays(); err != nil {
			ignored = append(ignored, IgnoredArg{exchange.DelayedArg, err.Text})
		}
	}
	return ignored, nil
}

func isIgnored(ignored []IgnoredArg, name string) bool {
	return slices.ContainsFunc(ignored, func(a IgnoredArg) bool { return a.Name == name })
}

func withoutIgnored(args amqp.Table, ignored []IgnoredArg) amqp.Table {
	if len(ignored) == 0 {
		return args
	}
	return slices.DeleteFunc(slices.Clone(args), func(f amqp.Field) bool { return isIgnored(ignored, f.Key) })
}

// ArgsInEffect returns Args without those in Ignored. The caller must not change the result.
func (q *Queue) ArgsInEffect() amqp.Table { return withoutIgnored(q.Args, q.Ignored) }

// ArgsInEffect returns Args without those in Ignored. The caller must not change the result.
func (x *Exchange) ArgsInEffect() amqp.Table { return withoutIgnored(x.Args, x.Ignored) }

// RestoreQueue adds a durable queue from a data directory. Of r it uses Name, AutoDelete, Args, User
// and ID. The name must be free.
func (v *VHost) RestoreQueue(r DeclareQueue) (*Queue, error) {
	if v.queues[r.Name] != nil {
		return nil, fmt.Errorf("there is another queue with the name %q", r.Name)
	}
	q := &Queue{ID: r.ID, Name: r.Name, Durable: true, AutoDelete: r.AutoDelete, Args: withQueueType(r), User: r.User}
	var err error
	if q.Ignored, err = CheckStoredQueue(q.Args); err != nil {
		return nil, err
	}
	q.Config = parseConfig(q.ArgsInEffect())
	q.delaysFor()
	if err := v.admit(q.memoryBytes()); err != nil {
		return nil, err
	}
	v.addQueue(q)
	return q, nil
}

// RestoreExchange adds a durable exchange from a data directory, unless there is one with its name.
func (v *VHost) RestoreExchange(r DeclareExchange) error {
	ignored, err := CheckStoredExchange(r.Name, r.Type, r.Args)
	if err != nil || v.exchanges[r.Name] != nil {
		return err
	}
	spec, _ := exchange.Find(exchange.Type(r.Type))
	x := &Exchange{Name: r.Name, Type: spec.Type, Durable: true, AutoDelete: r.AutoDelete, Internal: r.Internal, Args: r.Args, Ignored: ignored}
	x.alternate, x.hasAlternate = amqp.Lookup[string](r.Args, alternateArg)
	if err := v.admit(x.memoryBytes()); err != nil {
		return err
	}
	v.addExchange(x)
	return nil
}

// RestoreBinding adds a binding from a data directory. A checkpoint can repeat definitions out of
// order, so one end of the binding may be deleted already. Then nothing happens.
func (v *VHost) RestoreBinding(b Binding) error {
	var err *amqp.Error
	x, q, to := v.exchanges[b.Source], v.queues[b.Dest], v.exchanges[b.Dest]
	switch {
	case x == nil:
	case b.Dest == "":
		x.lostBinding = true // see DropUnbound
	case b.Kind == exchange.Queue && q != nil:
		_, err = v.link(x, exchange.Dest{Kind: b.Kind, ID: q.ID}, q.Name, &q.in, b.Key, b.Args)
	case b.Kind == exchange.Exchange && to != nil:
		_, err = v.link(x, exchange.Dest{Kind: b.Kind, ID: to.ID}, to.Name, &to.in, b.Key, b.Args)
	}
	if err != nil {
		return err
	}
	return nil
}

// sameStoredArg is sameArg, except that a client may leave out an argument that has no effect, as
// it could with the version that stored it.
func sameStoredArg(key, on string, current, received amqp.Table, ignored []IgnoredArg) *amqp.Error {
	if _, ok := received.Get(key); !ok && isIgnored(ignored, key) {
		return nil
	}
	return sameArg(key, on, current, received)
}
