package topology

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// VHost is the topology of one virtual host. NewVHost creates it.
type VHost struct {
	name           string
	epoch          uint64
	lastExchangeID uint64

	exchanges     map[string]*Exchange
	exchangesByID map[uint64]*Exchange
	queues        map[string]*Queue
	queuesByID    map[uint64]*Queue
	owned         map[uint64]map[uint64]*Queue // connection id -> its exclusive queues by id
	bindings      map[bindingID]*binding
	rebuilding    bool
	memory        Memory
}

// Memory counts approximately how much memory the definitions of a virtual host take.
type Memory interface {
	// Admit counts the bytes of a new definition. If there is too little memory for it, it
	// returns a 506 and counts nothing.
	Admit(bytes int64) *amqp.Error
	// Release subtracts the bytes of a definition that has been removed.
	Release(bytes int64)
}

// CountIn makes memory count all definitions from now on. Without it, nothing is counted.
func (v *VHost) CountIn(memory Memory) { v.memory = memory }

func (v *VHost) admit(bytes int64) *amqp.Error {
	if v.memory == nil {
		return nil
	}
	return v.memory.Admit(bytes)
}

func (v *VHost) release(bytes int64) {
	if v.memory != nil {
		v.memory.Release(bytes)
	}
}

// These are the bytes that a queue, an exchange and a binding take in addition to their
// names and arguments, including what the engine keeps for each. A binding's arguments are
// stored in three places: as received, encoded in its id, and in the table of its exchange.
const (
	queueTakesBytes    = 2048
	exchangeTakesBytes = 512
	bindingTakesBytes  = 512
	argsOfBinding      = 3
)

func (q *Queue) memoryBytes() int64 {
	return queueTakesBytes + int64(len(q.Name)+len(q.User)) + q.Args.MemoryBytes()
}

func (x *Exchange) memoryBytes() int64 {
	return exchangeTakesBytes + int64(len(x.Name)) + x.Args.MemoryBytes()
}

func (b *binding) memoryBytes() int64 {
	return bindingTakesBytes + int64(len(b.Key)) + argsOfBinding*b.Args.MemoryBytes()
}

// MemoryBytes returns approximately how much memory all definitions take, without the
// predeclared exchanges.
func (v *VHost) MemoryBytes() (n int64) {
	for _, q := range v.queues {
		n += q.memoryBytes()
	}
	for _, x := range v.exchanges {
		if !Predeclared(x.Name) {
			n += x.memoryBytes()
		}
	}
	for _, b := range v.bindings {
		n += b.memoryBytes()
	}
	return n
}

// NewVHost returns a virtual host with the exchanges that RabbitMQ predeclares.
func NewVHost(name string) *VHost {
	v := &VHost{
		name:          name,
		exchanges:     make(map[string]*Exchange),
		exchangesByID: make(map[uint64]*Exchange),
		queues:        make(map[string]*Queue),
		queuesByID:    make(map[uint64]*Queue),
		owned:         make(map[uint64]map[uint64]*Queue),
		bindings:      make(map[bindingID]*binding),
	}
	for _, x := range []Exchange{
		{Name: "", Type: exchange.Direct},
		{Name: "amq.direct", Type: exchange.Direct},
		{Name: "amq.fanout", Type: exchange.Fanout},
		{Name: "amq.topic", Type: exchange.Topic},
		{Name: "amq.headers", Type: exchange.Headers},
		{Name: "amq.match", Type: exchange.Headers},
		{Name: "amq.rabbitmq.trace", Type: exchange.Topic, Internal: true},
	} {
		x.Durable = true
		v.addExchange(&x)
	}
	return v
}

// Rebuild says whether the topology is being read back from a log. During this time no
// exchange deletes itself. If an auto-delete exchange was deleted, the log says so. If it
// was not, the bindings that kept it may be missing from the log, because they led to
// queues or exchanges that do not survive a restart.
func (v *VHost) Rebuild(on bool) { v.rebuilding = on }

// Name returns the name of the virtual host.
func (v *VHost) Name() string { return v.name }

// Epoch grows with every change that can affect the result of Route. A cached result is
// valid as long as Epoch stays the same.
func (v *VHost) Epoch() uint64 { return v.epoch }

// Touch makes all cached results of Route outdated.
func (v *VHost) Touch() { v.epoch++ }

// Exchange returns the exchange with this name, nil if there is none. The default exchange
// has the empty name.
func (v *VHost) Exchange(name string) *Exchange { return v.exchanges[name] }

// Queue returns the queue with this name, nil if there is none.
func (v *VHost) Queue(name string) *Queue { return v.queues[name] }

// FindQueue returns the queue with exactly this name, or a 404.
func (v *VHost) FindQueue(name string) (*Queue, *amqp.Error) {
	if q := v.queues[name]; q != nil {
		return q, nil
	}
	return nil, v.NoQueue(name)
}

// FindExchange returns the exchange with exactly this name, or a 404.
func (v *VHost) FindExchange(name string) (*Exchange, *amqp.Error) {
	if x := v.exchanges[name]; x != nil {
		return x, nil
	}
	return nil, v.NoExchange(name)
}

// QueueCount returns the number of queues.
func (v *VHost) QueueCount() int { return len(v.queues) }

// ExchangeCount returns the number of exchanges, including the predeclared ones.
func (v *VHost) ExchangeCount() int { return len(v.exchanges) }

// BindingCount returns the number of bindings, without those of the default exchange.
func (v *VHost) BindingCount() int { return len(v.bindings) }

// addExchange adds x and gives it an id and a table.
func (v *VHost) addExchange(x *Exchange) {
	v.lastExchangeID++
	x.ID, x.VHost = v.lastExchangeID, v.name
	x.spec = exchange.For(x.Type, x.ArgsInEffect()) // callers check that the type exists
	x.table = x.spec.New(x.Args, v.nameOf)
	x.delays, x.dedup = x.spec.Delays, x.spec.Dedup
	x.in.incoming = true
	v.exchanges[x.Name] = x
	v.exchangesByID[x.ID] = x
	v.epoch++
}

// nameOf returns the name of an existing destination.
func (v *VHost) nameOf(d exchange.Dest) string {
	if d.Kind == exchange.Exchange {
		return v.exchangesByID[d.ID].Name
	}
	return v.queuesByID[d.ID].Name
}
