package store

import (
	"encoding/binary"
	"fmt"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// Definition is a durable queue, exchange or binding, an entry of the catalogue, or the removal of one
// of these. Kind decides which fields are used.
//
//	queue:            id u64 | flags u8 | vhost | name | arguments | user if flags has 8
//	queue gone:       id u64
//	exchange:         flags u8 | vhost | name | type | arguments
//	exchange gone:    vhost | name
//	binding and gone: flags u8 (4: to an exchange) | vhost | source | destination | key | arguments
//	counters:         last queue id u64
//	entry:            kind u8 | vhost | name | part | value
//	entry gone:       kind u8 | vhost | name | part
//	seen:             vhost | exchange | values, each 16 bytes | until, Unix ns i64
//
// Strings are a u16 length and bytes; arguments and values are AMQP field tables.
type Definition struct {
	Kind       DefinitionKind
	ID         uint64 // a queue's id; for counters, the last id given out
	VHost      string
	Name       string // name of a queue or exchange, or a binding's destination
	Type       string // of an exchange
	Source     string
	Key        string
	AutoDelete bool
	Internal   bool
	ToExchange bool
	Args       amqp.Table
	Entry      catalog.Entry
	// User declared the queue; "" if this is not known. Directories of format 1 cannot say so:
	// see FormatWithUsers.
	User string
}

// DefinitionKind says what a Definition defines or removes.
type DefinitionKind uint8

const (
	QueueDeclared    DefinitionKind = recQueue
	QueueDeleted     DefinitionKind = recQueueGone
	ExchangeDeclared DefinitionKind = recExchange
	ExchangeDeleted  DefinitionKind = recExchangeGone
	Bound            DefinitionKind = recBinding
	Unbound          DefinitionKind = recBindingGone
	Counters         DefinitionKind = recCounters
	EntryPut         DefinitionKind = recEntry
	EntryDeleted     DefinitionKind = recEntryGone
	ValuesSeen       DefinitionKind = recSeen
)

const (
	defAutoDelete = 1 << iota
	defInternal
	defToExchange
	defHasUser
)

// FormatWithUsers is the first format of data directories whose queues may have a User.
const FormatWithUsers = 2

// FormatWithSubqueues is the first format of data directories in which quorum queues have levels, and a policy
// can give a queue more than its arguments name. Versions before would lose the messages in these levels,
// and those that the default exchange delays.
const FormatWithSubqueues = 3

func (d *Definition) flags() (f uint8) {
	if d.AutoDelete {
		f |= defAutoDelete
	}
	if d.Internal {
		f |= defInternal
	}
	if d.ToExchange {
		f |= defToExchange
	}
	if d.User != "" {
		f |= defHasUser
	}
	return f
}

func appendText(b []byte, s string) []byte {
	return append(binary.LittleEndian.AppendUint16(b, uint16(len(s))), s...)
}

func (d *Definition) encode() []byte {
	var b []byte
	switch d.Kind {
	case QueueDeclared:
		b = append(binary.LittleEndian.AppendUint64(b, d.ID), d.flags())
		b = amqp.AppendTable(appendText(appendText(b, d.VHost), d.Name), d.Args)
		if d.User != "" {
			b = appendText(b, d.User)
		}
	case QueueDeleted, Counters:
		b = binary.LittleEndian.AppendUint64(b, d.ID)
	case ExchangeDeclared:
		b = append(b, d.flags())
		b = amqp.AppendTable(appendText(appendText(appendText(b, d.VHost), d.Name), d.Type), d.Args)
	case ExchangeDeleted:
		b = appendText(appendText(b, d.VHost), d.Name)
	case Bound, Unbound:
		b = append(b, d.flags())
		b = appendText(appendText(appendText(appendText(b, d.VHost), d.Source), d.Name), d.Key)
		b = amqp.AppendTable(b, d.Args)
	case EntryPut, EntryDeleted:
		k := d.Entry.Key
		b = append(b, uint8(k.Kind))
		b = appendText(appendText(appendText(b, k.VHost), k.Name), k.Part)
		if d.Kind == EntryPut {
			b = amqp.AppendTable(b, d.Entry.Value)
		}
	case ValuesSeen:
		b = appendText(appendText(appendText(b, d.VHost), d.Name), d.Key)
	}
	return b
}

// definitionReader decodes a payload. bad is set when the payload is too short.
type definitionReader struct {
	b   []byte
	bad bool
}

func (r *definitionReader) take(n int) []byte {
	if n > len(r.b) {
		r.bad = true
		return make([]byte, n)
	}
	p := r.b[:n]
	r.b = r.b[n:]
	return p
}

func (r *definitionReader) u64() uint64 { return binary.LittleEndian.Uint64(r.take(8)) }
func (r *definitionReader) u8() uint8   { return r.take(1)[0] }
func (r *definitionReader) text() string {
	return string(r.take(int(binary.LittleEndian.Uint16(r.take(2)))))
}

func (r *definitionReader) table() amqp.Table {
	t, n, err := amqp.ParseTable(r.b)
	if err != nil {
		r.bad = true
		return nil
	}
	r.b = r.b[n:]
	return t
}

func parseDefinition(kind uint8, payload []byte) (d Definition, err error) {
	r := definitionReader{b: payload}
	d.Kind = DefinitionKind(kind)
	flags := func() (f uint8) {
		f = r.u8()
		d.AutoDelete, d.Internal, d.ToExchange = f&defAutoDelete != 0, f&defInternal != 0, f&defToExchange != 0
		return f
	}
	switch d.Kind {
	case QueueDeclared:
		d.ID = r.u64()
		f := flags()
		d.VHost, d.Name, d.Args = r.text(), r.text(), r.table()
		if f&defHasUser != 0 {
			d.User = r.text()
		}
	case QueueDeleted, Counters:
		d.ID = r.u64()
	case ExchangeDeclared:
		flags()
		d.VHost, d.Name, d.Type, d.Args = r.text(), r.text(), r.text(), r.table()
	case ExchangeDeleted:
		d.VHost, d.Name = r.text(), r.text()
	case Bound, Unbound:
		flags()
		d.VHost, d.Source, d.Name, d.Key, d.Args = r.text(), r.text(), r.text(), r.text(), r.table()
	case EntryPut, EntryDeleted:
		d.Entry.Kind = catalog.Kind(r.u8())
		d.Entry.VHost, d.Entry.Name, d.Entry.Part = r.text(), r.text(), r.text()
		if d.Kind == EntryPut {
			d.Entry.Value = r.table()
		}
	case ValuesSeen:
		d.VHost, d.Name, d.Key = r.text(), r.text(), r.text()
	default:
		return d, fmt.Errorf("%w: type %d", ErrFormat, kind)
	}
	if r.bad || len(r.b) > 0 {
		return d, fmt.Errorf("%w: definition of type %d with %d bytes", ErrFormat, kind, len(payload))
	}
	return d, nil
}

// Define appends definitions as one group and returns the position at which they are durable. As after
// Reserve with force, the caller must call Commit or WaitDurable soon.
func (d *Disk) Define(defs ...Definition) seglog.LSN {
	g := d.Reserve(len(defs), DefinitionBytes(defs), true)
	g.Define(defs)
	return g.Done()
}

// DefinitionBytes is the sum of the payloads that Group.Define adds.
func DefinitionBytes(defs []Definition) (bytes int) {
	for i := range defs {
		bytes += len(defs[i].encode())
	}
	return bytes
}

// Define adds a record for each definition.
func (g *Group) Define(defs []Definition) {
	for i := range defs {
		p := defs[i].encode()
		b, _, _ := g.r.Add(uint8(defs[i].Kind), len(p))
		copy(b, p)
	}
}
