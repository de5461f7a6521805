package topology

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// BindQueue is queue.bind from connection connID. added is false if exactly this binding
// already existed. Errors: 403 for the default exchange, 404 for a missing exchange or
// queue, 405 for another connection's exclusive queue, 406 for a binding that the exchange
// type refuses, 506 if the binding would take too much memory.
func (v *VHost) BindQueue(queue, source, key string, args amqp.Table, connID uint64) (added bool, err *amqp.Error) {
	queue, source = CleanName(queue), CleanName(source)
	if err := bindingRefused(exchange.Queue, queue, source); err != nil {
		return false, err
	}
	x, q := v.exchanges[source], v.queues[queue]
	if x == nil {
		return false, v.NoExchange(source)
	}
	if q == nil {
		return false, v.NoQueue(queue)
	}
	if err := v.CheckUse(q); err != nil {
		return false, err
	}
	b := exchange.NewBinding{Key: key, Args: args, Kind: exchange.Queue, QueueType: q.Config.Type.String()}
	if err := x.checkBinding(b); err != nil {
		return false, err
	}
	if err := v.CheckAccess(q, connID); err != nil {
		return false, err
	}
	return v.link(x, exchange.Dest{Kind: exchange.Queue, ID: q.ID}, q.Name, &q.in, key, args)
}

// UnbindQueue is queue.unbind. It is no error if the binding, the queue or the exchange
// does not exist. If an auto-delete exchange has lost its last binding, gone contains this
// exchange and the ones that were deleted with it.
func (v *VHost) UnbindQueue(queue, source, key string, args amqp.Table, connID uint64) (removed bool, gone []*Exchange, err *amqp.Error) {
	queue, source = CleanName(queue), CleanName(source)
	if err := bindingRefused(exchange.Queue, queue, source); err != nil {
		return false, nil, err
	}
	x, q := v.exchanges[source], v.queues[queue]
	if x == nil || q == nil {
		return false, nil, nil
	}
	b := v.bindings[bindingID{x.ID, exchange.Dest{Kind: exchange.Queue, ID: q.ID}, key, exchange.EncodeArgs(args)}]
	if b == nil {
		return false, nil, nil
	}
	if err := v.CheckAccess(q, connID); err != nil {
		return false, nil, err
	}
	return true, v.unbind(b), nil
}

// BindExchange is exchange.bind: messages of source also go to dest. The errors are those
// of BindQueue.
func (v *VHost) BindExchange(dest, source, key string, args amqp.Table) (added bool, err *amqp.Error) {
	dest, source = CleanName(dest), CleanName(source)
	if err := bindingRefused(exchange.Exchange, dest, source); err != nil {
		return false, err
	}
	x, to := v.exchanges[source], v.exchanges[dest]
	if x == nil {
		return false, v.NoExchange(source)
	}
	if to == nil {
		return false, v.NoExchange(dest)
	}
	if err := x.checkBinding(exchange.NewBinding{Key: key, Args: args, Kind: exchange.Exchange}); err != nil {
		return false, err
	}
	return v.link(x, exchange.Dest{Kind: exchange.Exchange, ID: to.ID}, to.Name, &to.in, key, args)
}

// UnbindExchange is exchange.unbind; see UnbindQueue.
func (v *VHost) UnbindExchange(dest, source, key string, args amqp.Table) (removed bool, gone []*Exchange, err *amqp.Error) {
	dest, source = CleanName(dest), CleanName(source)
	if err := bindingRefused(exchange.Exchange, dest, source); err != nil {
		return false, nil, err
	}
	x, to := v.exchanges[source], v.exchanges[dest]
	if x == nil || to == nil {
		return false, nil, nil
	}
	b := v.bindings[bindingID{x.ID, exchange.Dest{Kind: exchange.Exchange, ID: to.ID}, key, exchange.EncodeArgs(args)}]
	if b == nil {
		return false, nil, nil
	}
	return true, v.unbind(b), nil
}

// checkBinding returns a 406 if the exchange's type refuses the binding.
func (x *Exchange) checkBinding(b exchange.NewBinding) *amqp.Error {
	if x.spec.CheckBinding == nil {
		return nil
	}
	if text := x.spec.CheckBinding(b); text != "" {
		return precondition(text)
	}
	return nil
}

// bindingRefused makes the checks that need only the names, in RabbitMQ's order.
func bindingRefused(kind exchange.DestKind, dest, source string) *amqp.Error {
	if kind == exchange.Queue && strings.HasPrefix(dest, ReplyPrefix) {
		return amqp.ChannelError(amqp.AccessRefused, "cannot bind or unbind to a volatile (direct reply-to) queue")
	}
	if source == "" || kind == exchange.Exchange && dest == "" {
		return defaultExchangeRefused()
	}
	return nil
}

// link adds a binding if it does not exist yet.
func (v *VHost) link(x *Exchange, d exchange.Dest, destName string, in *bindingList, key string, args amqp.Table) (added bool, err *amqp.Error) {
	id := bindingID{x.ID, d, key, exchange.EncodeArgs(args)}
	if v.bindings[id] != nil {
		return false, nil
	}
	b := &binding{
		Binding: Binding{Source: x.Name, Kind: d.Kind, Dest: destName, Key: key, Args: args},
		source:  x, target: in, id: id,
	}
	if err := v.admit(b.memoryBytes()); err != nil {
		return false, err
	}
	v.bindings[id] = b
	x.table.Bind(key, args, d)
	x.out.push(b)
	in.push(b)
	v.epoch++
	return true, nil
}

// unlink removes a binding from all lists.
func (v *VHost) unlink(b *binding) {
	delete(v.bindings, b.id)
	b.source.table.Unbind(b.Key, b.Args, b.id.dest)
	b.source.out.remove(b)
	b.target.remove(b)
	v.release(b.memoryBytes())
	v.epoch++
}

// unbind removes a binding. It also removes the source exchange if that is auto-delete and
// now unused.
func (v *VHost) unbind(b *binding) (gone []*Exchange) {
	source := b.source
	v.unlink(b)
	if source.AutoDelete && source.out.n == 0 && !v.rebuilding {
		gone = v.dropExchange(nil, source)
	}
	return gone
}
