package topology

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/exchange"
)

// Exchanges returns all exchanges, sorted by name. The default exchange comes first.
func (v *VHost) Exchanges() []*Exchange {
	xs := v.AppendExchanges(nil)
	slices.SortFunc(xs, func(a, b *Exchange) int { return strings.Compare(a.Name, b.Name) })
	return xs
}

// Queues returns all queues, sorted by name.
func (v *VHost) Queues() []*Queue {
	qs := v.AppendQueues(nil)
	slices.SortFunc(qs, func(a, b *Queue) int { return strings.Compare(a.Name, b.Name) })
	return qs
}

// implied returns the binding that the default exchange has to every queue.
func implied(q *Queue) Binding {
	return Binding{Kind: exchange.Queue, Dest: q.Name, Key: q.Name}
}

// Bindings returns all bindings, including those of the default exchange. They are sorted
// by source, destination kind, destination and key.
func (v *VHost) Bindings() []Binding { return sortBindings(v.AppendBindings(nil)) }

// BindingsFrom returns the bindings that have an exchange as their source, sorted.
func (v *VHost) BindingsFrom(x *Exchange) []Binding {
	if x.Name == "" {
		return sortBindings(v.appendImplied(nil))
	}
	return sortBindings(x.out.list(nil))
}

// BindingsToQueue returns the bindings that lead to a queue, including that of the default
// exchange, sorted.
func (v *VHost) BindingsToQueue(q *Queue) []Binding {
	return sortBindings(q.in.list([]Binding{implied(q)}))
}

// BindingsToExchange returns the bindings that lead to an exchange, sorted.
func (v *VHost) BindingsToExchange(x *Exchange) []Binding {
	return sortBindings(x.in.list(nil))
}

func (l *bindingList) list(bs []Binding) []Binding {
	for b := l.first; b != nil; b = l.link(b).next {
		bs = append(bs, b.Binding)
	}
	return bs
}

func sortBindings(bs []Binding) []Binding {
	slices.SortFunc(bs, func(a, b Binding) int {
		return cmp.Or(
			strings.Compare(a.Source, b.Source),
			cmp.Compare(a.Kind, b.Kind),
			strings.Compare(a.Dest, b.Dest),
			strings.Compare(a.Key, b.Key),
			strings.Compare(exchange.EncodeArgs(a.Args), exchange.EncodeArgs(b.Args)),
		)
	})
	return bs
}

// The Append methods copy the lists without sorting them, so that the topology is locked as
// briefly as possible.

// AppendExchanges appends all exchanges.
func (v *VHost) AppendExchanges(dst []*Exchange) []*Exchange {
	return slices.AppendSeq(slices.Grow(dst, len(v.exchanges)), maps.Values(v.exchanges))
}

// AppendQueues appends all queues.
func (v *VHost) AppendQueues(dst []*Queue) []*Queue {
	return slices.AppendSeq(slices.Grow(dst, len(v.queues)), maps.Values(v.queues))
}

// AppendBindings appends all bindings, including those of the default exchange.
func (v *VHost) AppendBindings(dst []Binding) []Binding {
	dst = v.appendImplied(slices.Grow(dst, len(v.queues)+len(v.bindings)))
	for _, b := range v.bindings {
		dst = append(dst, b.Binding)
	}
	return dst
}

func (v *VHost) appendImplied(dst []Binding) []Binding {
	for _, q := range v.queues {
		dst = append(dst, implied(q))
	}
	return dst
}

// AppendBindingsFrom appends the bindings whose source has this name. If there is no such
// exchange, it appends nothing.
func (v *VHost) AppendBindingsFrom(dst []Binding, source string) []Binding {
	if source == "" {
		return v.appendImplied(dst)
	}
	if x := v.exchanges[source]; x != nil {
		dst = x.out.list(dst)
	}
	return dst
}

// AppendBindingsTo appends the bindings that lead to a queue or an exchange. If the
// destination does not exist, it appends nothing.
func (v *VHost) AppendBindingsTo(dst []Binding, kind exchange.DestKind, name string) []Binding {
	if kind == exchange.Queue {
		if q := v.queues[name]; q != nil {
			dst = q.in.list(append(dst, implied(q)))
		}
		return dst
	}
	if x := v.exchanges[name]; x != nil {
		dst = x.in.list(dst)
	}
	return dst
}
