package definitions

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

const queueTypeArg = "x-queue-type"

func (im *importer) exchange(vhost, name string, o *object) (Outcome, string) {
	r := topology.DeclareExchange{
		Name: name, Type: o.text("type"), Durable: o.flag("durable", true), AutoDelete: o.flag("auto_delete", false),
		Internal: o.flag("internal", false), Args: o.fields("arguments"),
	}
	if o.err != nil {
		return Refused, ""
	}
	if reserved(name) {
		return Ignored, ""
	}
	v := im.to.Topology(vhost)
	if v == nil {
		return im.noVHost(vhost)
	}
	there := v.Exchange(name) != nil
	if _, known := exchange.Find(exchange.Type(r.Type)); !known && !there && strings.HasPrefix(r.Type, "x-") {
		return im.keep(vhost, name, exchanges, o, fmt.Sprintf("there is no exchange type %s here", r.Type))
	}
	outcome, why := im.declared(im.to.DeclareExchange(vhost, r))
	if there && outcome == Refused {
		return Different, why
	}
	return outcome, why
}

func (im *importer) queue(vhost, name string, o *object) (Outcome, string) {
	r := topology.DeclareQueue{
		Name: name, Durable: o.flag("durable", true), AutoDelete: o.flag("auto_delete", false), Args: queueArgs(o), User: im.as,
	}
	if o.err != nil {
		return Refused, ""
	}
	if name == "" {
		return Refused, "it has no name"
	}
	if reserved(name) {
		return Ignored, ""
	}
	v := im.to.Topology(vhost)
	if v == nil {
		return im.noVHost(vhost)
	}
	there := v.Queue(name) != nil
	kind, named := r.Args.Get(queueTypeArg)
	if !named && r.Durable && !r.AutoDelete {
		kind = im.defaultQueueType(vhost) // the type that a declaration would choose
	}
	if !there && !supported(kind) {
		return im.keep(vhost, name, queues, o, fmt.Sprintf("there are no queues of type %v here", kind))
	}
	outcome, why := im.declared(im.to.DeclareQueue(vhost, r))
	switch {
	case there && outcome == Refused:
		return Different, why
	case outcome == Made:
		im.made[vhost]++
	}
	return outcome, why
}

// supported reports whether this broker can create queues of a type. An invalid type
// passes, because the declaration reports it.
func supported(kind any) bool {
	s, ok := kind.(string)
	return !ok || s == topology.Classic.String() || s == topology.Quorum.String() || s == topology.Stream.String() || !strings.HasPrefix(s, "x-")
}

// queueArgs returns a queue's arguments. If they name no type, it adds the type that the
// exporter gives for the queue.
func queueArgs(o *object) amqp.Table {
	args, kind := o.fields("arguments"), o.text("type")
	if _, ok := args.Get(queueTypeArg); ok || kind == "" {
		return args
	}
	return append(append(amqp.Table{}, args...), amqp.Field{Key: queueTypeArg, Value: kind})
}

func (im *importer) binding(vhost, _ string, o *object) (Outcome, string) {
	b := topology.Binding{Source: o.text("source"), Dest: o.text("destination"), Key: o.text("routing_key"), Args: o.fields("arguments")}
	part := queues
	switch kind := o.text("destination_type"); kind {
	case "queue":
		b.Kind = exchange.Queue
	case "exchange":
		b.Kind, part = exchange.Exchange, exchanges
	default:
		return Refused, fmt.Sprintf("its destination_type is '%s', want queue or exchange", kind)
	}
	if o.err != nil {
		return Refused, ""
	}
	if b.Source == "" && b.Kind == exchange.Queue {
		return Ignored, "" // every queue has that one
	}
	v := im.to.Topology(vhost)
	if v == nil {
		return im.noVHost(vhost)
	}
	destThere := v.Queue(b.Dest) != nil
	if b.Kind == exchange.Exchange {
		destThere = v.Exchange(b.Dest) != nil
	}
	var missing []string
	for _, end := range []struct {
		name, part string
		there      bool
	}{{b.Source, exchanges, v.Exchange(b.Source) != nil}, {b.Dest, part, destThere}} {
		if end.there {
			continue
		}
		if im.isKept(vhost, end.name, end.part) {
			return im.keep(vhost, b.Dest, keptBinding(&b), o, fmt.Sprintf("the %s '%s' cannot be made here", singular(end.part), end.name))
		}
		missing = append(missing, fmt.Sprintf("{not_found,{resource,%s,%s,%s}}", exchange.Term(vhost), singular(end.part), exchange.Term(end.name)))
	}
	if !destThere && b.Kind == exchange.Queue && reserved(b.Dest) && v.Exchange(b.Source) != nil {
		return Ignored, "" // its queue had a generated name, and is not imported either
	}
	outcome, why := im.declared(im.to.Bind(vhost, b))
	if missing != nil {
		im.words = "{resources_missing,[" + strings.Join(missing, ",") + "]}"
		if len(im.words) > 80 { // the width at which RabbitMQ breaks its terms
			im.words = "{resources_missing,\n    [" + strings.Join(missing, ",\n     ") + "]}"
		}
	}
	return outcome, why
}

// keptBinding returns the part of the catalogue key for a binding. Bindings have no name,
// so it contains a digest of everything that identifies the binding.
func keptBinding(b *topology.Binding) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d %q %q %q %s", b.Kind, b.Source, b.Dest, b.Key, exchange.EncodeArgs(b.Args))
	return bindings + " " + hex.EncodeToString(h.Sum(nil)[:16])
}
