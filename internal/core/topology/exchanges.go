package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

const alternateArg = "alternate-exchange"

// DeclareExchange contains the arguments of exchange.declare.
type DeclareExchange struct {
	Name       string
	Type       string
	Passive    bool // only check whether the exchange exists; then only Name is used
	Durable    bool
	AutoDelete bool
	Internal   bool
	Args       amqp.Table // kept, not copied

	Denied
}

// DeclareExchange declares an exchange, or finds an equivalent one that already exists.
// created says which. Errors: 403 for the default exchange or a reserved name, 404 if a
// passive declare finds nothing, 406 for an unknown type or if the existing exchange is not
// equivalent.
func (v *VHost) DeclareExchange(r DeclareExchange) (x *Exchange, created bool, err *amqp.Error) {
	name := CleanName(r.Name)
	if r.Passive {
		if name == "" {
			return nil, false, defaultExchangeRefused()
		}
		if r.Denied.Declare != nil {
			return nil, false, r.Denied.Declare
		}
		x, err = v.FindExchange(name)
		return x, false, err
	}
	if r.Type == "" {
		return nil, false, precondition("invalid exchange type ''")
	}
	spec, ok := exchange.Find(exchange.Type(r.Type))
	if !ok {
		return nil, false, precondition("unknown exchange type '" + r.Type + "'")
	}
	r.Type = string(spec.Type)
	if name == "" {
		return nil, false, defaultExchangeRefused()
	}
	if r.Denied.Declare != nil {
		return nil, false, r.Denied.Declare
	}
	if x = v.exchanges[name]; x != nil {
		return x, false, v.exchangeEquivalent(x, r)
	}
	if err = reservedName(exchange.Exchange, name); err != nil && !v.isEventExchange(name, r) {
		return nil, false, err
	}
	x = &Exchange{
		Name: name, Type: exchange.Type(r.Type),
		Durable: r.Durable, AutoDelete: r.AutoDelete, Internal: r.Internal, Args: r.Args,
	}
	if alt, ok := r.Args.Get(alternateArg); ok {
		s, isString := alt.(string)
		if !isString {
			return nil, false, precondition(fmt.Sprintf("invalid type '%s' for arg '%s' in %s",
				amqp.TypeName(alt), alternateArg, v.describeExchange(name)))
		}
		x.alternate, x.hasAlternate = s, true
	}
	if r.Denied.Create != nil {
		return nil, false, r.Denied.Create
	}
	if spec.CheckArgs != nil {
		if text := spec.CheckArgs(r.Args); text != "" {
			return nil, false, precondition(text)
		}
	}
	if exchange.RemovesDuplicates(r.Args) {
		if text := exchange.CheckCacheArgs(r.Args); text != "" {
			return nil, false, precondition(text)
		}
	}
	if exchange.For(spec.Type, r.Args).Delays {
		if err = x.checkDelays(); err != nil {
			return nil, false, err
		}
	}
	if err = v.admit(x.memoryBytes()); err != nil {
		return nil, false, err
	}
	v.addExchange(x)
	return x, true, nil
}

// EventExchange receives the broker's events. It is the only exchange with a reserved name
// that clients can declare, because RabbitMQ has it only with a plugin. It must be in
// EventVHost and declared as in NewEventExchange.
const (
	EventExchange = "amq.rabbitmq.event"
	EventVHost    = "/"
)

// NewEventExchange returns the declaration of the exchange for events.
func NewEventExchange() DeclareExchange {
	return DeclareExchange{Name: EventExchange, Type: string(exchange.Topic), Durable: true, Internal: true}
}

func (v *VHost) isEventExchange(name string, r DeclareExchange) bool {
	return v.name == EventVHost && name == EventExchange &&
		r.Type == string(exchange.Topic) && r.Durable && r.Internal && !r.AutoDelete && len(r.Args) == 0
}

// ExchangeKeys has the policy keys that apply to exchanges, with the argument of exchange.declare
// that does the same.
var ExchangeKeys = []struct{ Policy, Argument string }{
	{alternateArg, alternateArg},
	{exchange.DelayedPolicy, exchange.DelayedArg},
	{exchange.DedupArg, exchange.DedupArg},
	{exchange.CacheSizeArg, exchange.CacheSizeArg},
	{exchange.CacheTTLArg, exchange.CacheTTLArg},
}

// EffectiveExchangeArgs returns the arguments of an exchange that was declared with args while a policy
// with these keys applies to it. Its own arguments take precedence. If the policy changes nothing, the
// result is args itself.
func EffectiveExchangeArgs(args, policy amqp.Table) (effective amqp.Table, changed bool) {
	effective = args
	for _, k := range ExchangeKeys {
		v, set := policy.Get(k.Policy)
		if _, own := args.Get(k.Argument); !set || own {
			continue
		}
		if !changed {
			effective, changed = slices.Clone(args), true
		}
		effective = effective.Set(k.Argument, v)
	}
	return effective, changed
}

// ApplyPolicy applies a policy with these keys to an exchange, or no policy if it is nil.
func (v *VHost) ApplyPolicy(x *Exchange, policy amqp.Table) {
	args, byPolicy := EffectiveExchangeArgs(x.ArgsInEffect(), policy)
	if !byPolicy && !x.byPolicy {
		return
	}
	x.byPolicy = byPolicy
	x.alternate, x.hasAlternate = amqp.Lookup[string](args, alternateArg)
	spec := exchange.For(x.Type, args)
	x.delays, x.dedup = spec.Delays, spec.Dedup
	v.epoch++
}

// exchangeEquivalent checks whether r describes x, in RabbitMQ's order.
func (v *VHost) exchangeEquivalent(x *Exchange, r DeclareExchange) *amqp.Error {
	on := v.describeExchange(x.Name)
	if err := sameField("type", on, string(x.Type), r.Type); err != nil {
		return err
	}
	if err := sameField("durable", on, x.Durable, r.Durable); err != nil {
		return err
	}
	if err := sameField("auto_delete", on, x.AutoDelete, r.AutoDelete); err != nil {
		return err
	}
	if err := sameField("internal", on, x.Internal, r.Internal); err != nil {
		return err
	}
	return sameStoredArg(alternateArg, on, x.Args, r.Args, x.Ignored)
}

// DeleteExchange is exchange.delete. It is no error if the exchange does not exist. gone
// contains the deleted exchanges: first the named one, then the auto-delete exchanges that
// lost their last binding with it. Errors: 403 for the default exchange and the system
// exchanges, 406 if ifUnused is set and the exchange is the source of bindings.
func (v *VHost) DeleteExchange(name string, ifUnused bool) (gone []*Exchange, err *amqp.Error) {
	name = CleanName(name)
	if name == "" {
		return nil, defaultExchangeRefused()
	}
	if strings.HasPrefix(name, systemPrefix) {
		return nil, amqp.ChannelError(amqp.AccessRefused, "deletion of system %s not allowed", v.describeExchange(name))
	}
	x := v.exchanges[name]
	if x == nil {
		return nil, nil
	}
	if ifUnused && x.out.n > 0 {
		return nil, precondition(v.describeExchange(name) + " in use")
	}
	return v.dropExchange(nil, x), nil
}

// dropExchange removes x with all its bindings, and the auto-delete exchanges that then
// have no bindings left. It appends all of them to gone.
func (v *VHost) dropExchange(gone []*Exchange, x *Exchange) []*Exchange {
	gone = append(gone, x)
	v.removeExchange(x)
	// Removing an exchange also removes the bindings that lead to it. These may be the last
	// bindings of another auto-delete exchange, and so on. Use a list instead of recursion,
	// because clients can build chains of any length.
	for i := len(gone) - 1; i < len(gone); i++ {
		gone = v.dropIncoming(gone, &gone[i].in)
	}
	return gone
}

// removeExchange removes x from the virtual host, with the bindings that it is the source
// of.
func (v *VHost) removeExchange(x *Exchange) {
	for x.out.first != nil {
		v.unlink(x.out.first)
	}
	delete(v.exchanges, x.Name)
	delete(v.exchangesByID, x.ID)
	v.release(x.memoryBytes())
	v.epoch++
}

// dropIncoming removes all bindings to a destination. It also removes the auto-delete
// exchanges that lose their last binding by this, and appends them to gone. The caller must
// then drop the bindings to those.
func (v *VHost) dropIncoming(gone []*Exchange, in *bindingList) []*Exchange {
	for in.first != nil {
		source := in.first.source
		v.unlink(in.first)
		if source.AutoDelete && source.out.n == 0 && !v.rebuilding && v.exchanges[source.Name] == source {
			v.removeExchange(source)
			gone = append(gone, source)
		}
	}
	return gone
}

// Predeclared reports whether every virtual host has an exchange with this name from the
// start. No client can declare or delete such an exchange.
func Predeclared(name string) bool { return name == "" || strings.HasPrefix(name, "amq.") }
