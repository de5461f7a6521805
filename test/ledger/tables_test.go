package ledger

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
)

// table is a set of arguments, or the definition of a policy.
type table = map[string]any

// The names that a history uses. The user "limited" has permissions for those that begin with u.
func queueNames() []string    { return []string{"q0", "q1", "q2", "q3", "q4", "u0"} }
func exchangeNames() []string { return []string{"x0", "x1", "x2", "ux"} }

// generator makes the values of an argument, and of the policy key with the same effect.
type generator struct {
	values []any
	// weight is how often it is chosen. What has no effect has the weight 1.
	weight int
	// with are arguments without which it does little. Most of the time they come along.
	with []string
	// names: the value is the name of a queue or exchange that messages will go to.
	names bool
}

func anys[T any](values ...T) (list []any) {
	for _, v := range values {
		list = append(list, v)
	}
	return list
}

func numbers(values ...int64) []any { return anys(values...) }

// generators has an entry for each argument, and for each policy key without one.
func generators() map[string]generator {
	dead := []string{"x-dead-letter-exchange"}
	retry := []string{"x-delayed-retry-type", "x-delayed-retry-min"}
	return map[string]generator{
		"x-expires":                       {values: numbers(4000, 20_000, 60_000), weight: 6},
		"x-message-ttl":                   {values: numbers(0, 500, 3000, 20_000), weight: 10},
		"x-message-ttl-anywhere":          {values: anys(true, true, false), weight: 3},
		"x-dead-letter-exchange":          {values: anys("", "", "", "x0", "x1", "x2", "ux"), weight: 14, with: []string{"x-dead-letter-routing-key"}, names: true},
		"x-dead-letter-routing-key":       {values: anys(queueNames()...), weight: 2, with: dead},
		"x-dead-letter-strategy":          {values: anys("at-least-once", "at-least-once", "at-least-once", "at-most-once"), weight: 10, with: append(dead, "x-overflow")},
		"x-parking-queue":                 {values: anys("parked", "parked", "q4", "u0", "uparked"), weight: 10, names: true},
		"x-max-length":                    {values: numbers(0, 1, 2, 3, 5), weight: 14, with: []string{"x-overflow"}},
		"x-max-length-bytes":              {values: numbers(50, 300, 150_000), weight: 6},
		"x-max-priority":                  {values: numbers(0, 2, 9), weight: 5},
		"x-fair-by":                       {values: anys("k", "t"), weight: 5},
		"x-fair-max-unacked":              {values: numbers(1, 2), weight: 2, with: []string{"x-fair-by"}},
		"x-fair-weights":                  {values: anys(table{"a": int64(2)}, table{"b": int64(3)}), weight: 2, with: []string{"x-fair-by"}},
		"x-key":                           {values: anys("k", "k", "t"), weight: 8},
		"x-key-on-dead":                   {values: anys("hold", "hold", "hold", "release"), weight: 8, with: append(dead, "x-key")},
		"x-message-deduplication":         {values: anys(true, true, true, false), weight: 10},
		"x-overflow":                      {values: anys("drop-head", "reject-publish", "reject-publish", "reject-publish-dlx"), weight: 2},
		"x-single-active-consumer":        {values: anys(true, false), weight: 2},
		"x-consumer-timeout":              {values: numbers(0, 2000), weight: 2},
		"x-delivery-limit":                {values: numbers(-1, 0, 1, 2), weight: 8},
		"x-delayed-retry-type":            {values: anys("all", "failed", "returned", "disabled"), weight: 4, with: retry},
		"x-delayed-retry-min":             {values: numbers(200, 2000), weight: 1, with: retry},
		"x-delayed-retry-max":             {values: numbers(2000, 8000), weight: 1, with: retry},
		"x-delayed-retry-growth":          {values: anys("linear", "exponential"), weight: 1, with: retry},
		"x-delayed-retry-jitter":          {values: numbers(0, 50), weight: 1, with: retry},
		"x-delayed-retry-limit":           {values: numbers(0, 1, 2), weight: 4},
		"x-max-age":                       {values: anys("2s", "20s"), weight: 6, with: []string{"x-stream-max-segment-size-bytes"}},
		"x-stream-max-segment-size-bytes": {values: numbers(100, 50_000), weight: 10},
		"x-stream-filter-size-bytes":      {values: numbers(16, 255), weight: 1},
		"x-initial-cluster-size":          {values: numbers(1, 3), weight: 1},
		"x-max-in-memory-length":          {values: numbers(0, 1), weight: 1},
		"x-max-in-memory-bytes":           {values: numbers(0, 100), weight: 1},
		"x-queue-mode":                    {values: anys("default", "lazy"), weight: 1},
		"x-queue-version":                 {values: numbers(1, 2), weight: 1},
		"x-consumer-disconnected-timeout": {values: numbers(0, 1000), weight: 1},
		"x-quorum-initial-group-size":     {values: numbers(1, 3), weight: 1},
		"x-queue-leader-locator":          {values: anys("client-local", "balanced"), weight: 1},
		"x-queue-master-locator":          {values: anys("min-masters", "random"), weight: 1},
		"target-group-size":               {values: numbers(1, 3), weight: 1},
		"alternate-exchange":              {values: anys(exchangeNames()...), weight: 8, names: true},
		"x-delayed-exchange":              {values: anys(true, true, false), weight: 8},
		"x-cache-size":                    {values: numbers(1, 100), weight: 2},
		"x-cache-ttl":                     {values: numbers(1000, 30_000), weight: 2},
	}
}

// choice says which of an exchange's bindings get a message.
type choice int

const (
	byKey choice = iota + 1
	byTopic
	byHeaders
	everyBinding
	oneBinding
)

// exchangeKind is what the test knows about a type of exchange.
type exchangeKind struct {
	routes choice
	// needs are arguments of which it gets a value each.
	needs map[string][]any
	// keys are the keys of its bindings, if these are not routing keys.
	keys []string
}

func exchangeKinds() map[exchange.Type]exchangeKind {
	return map[exchange.Type]exchangeKind{
		exchange.Direct:         {routes: byKey},
		exchange.Fanout:         {routes: everyBinding},
		exchange.Topic:          {routes: byTopic, keys: append(queueNames(), "*", "#", "#")},
		exchange.Headers:        {routes: byHeaders},
		exchange.ConsistentHash: {routes: oneBinding, keys: []string{"1", "2"}},
		exchange.Delayed:        {needs: map[string][]any{"x-delayed-type": anys("fanout", "fanout", "direct", "topic", "headers", "x-random")}},
		exchange.Deduplication:  {routes: everyBinding, needs: map[string][]any{"x-cache-size": numbers(1, 100)}},
		exchange.LocalRandom:    {routes: oneBinding, keys: []string{""}},
		exchange.ModulusHash:    {routes: oneBinding},
		exchange.Random:         {routes: oneBinding},
		exchange.RecentHistory:  {routes: everyBinding, needs: map[string][]any{"x-recent-history-length": numbers(1, 3)}},
	}
}

// queueKinds says how often a queue has each type.
func queueKinds() map[string]int { return map[string]int{"classic": 5, "quorum": 4, "stream": 1} }

// generatorOf returns the name of a policy key's generator.
func generatorOf(k policy.Key) string {
	switch {
	case k.Argument != "":
		return k.Argument
	case k.Exchange != "":
		return k.Exchange
	}
	return k.Name
}

// TestEverythingHasAGenerator keeps a new type, argument or policy key from being left out of the histories.
func TestEverythingHasAGenerator(t *testing.T) {
	wanted := map[string]bool{}
	for _, a := range topology.Arguments() {
		wanted[a.Name] = true
	}
	delete(wanted, "x-queue-type") // see queueKinds
	for _, k := range topology.ExchangeKeys {
		wanted[k.Argument] = true
	}
	for _, k := range policy.Keys() {
		wanted[generatorOf(k)] = true
	}
	all := generators()
	for name := range wanted {
		if g := all[name]; len(g.values) == 0 || g.weight == 0 {
			t.Errorf("%s has no generator: add one, and teach the audit what it lets the broker do", name)
		}
	}
	for name := range all {
		if !wanted[name] {
			t.Errorf("%s has a generator, but is neither an argument nor a policy key", name)
		}
	}
	for _, spec := range exchange.Types() {
		if _, ok := exchangeKinds()[spec.Type]; !ok {
			t.Errorf("the exchange type %s is not in exchangeKinds", spec.Type)
		}
	}
	for kind := range topology.QueueType(topology.QueueTypes) {
		if queueKinds()[kind.String()] == 0 {
			t.Errorf("the queue type %s is not in queueKinds", kind)
		}
	}
}

// dice makes all choices of a history.
type dice struct {
	*rand.Rand
	generators map[string]generator
	// largeOneIn is how rare large bodies are.
	largeOneIn int
	// favour is the factor for the weight of each action.
	favour [32]int
}

// newDice leaves some generators out and favours others. So the features that a history has meet
// each other often, which they would not if every history had all of them.
func newDice(seed int) dice {
	d := dice{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), generators: generators()}
	d.largeOneIn = pick(d, 3, 30, 30, 1000, 1000, 1000)
	for i := range d.favour {
		d.favour[i] = pick(d, 1, 2, 2, 4)
	}
	for _, name := range sorted(d.generators) {
		g := d.generators[name]
		g.weight *= pick(d, 0, 0, 1, 1, 10)
		d.generators[name] = g
	}
	return d
}

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// weighted returns a name, or "" if all weights are 0.
func (d dice) weighted(weights map[string]int) string {
	sum := 0
	for _, n := range weights {
		sum += n
	}
	at := d.IntN(max(sum, 1))
	for _, name := range sorted(weights) {
		if at -= weights[name]; at < 0 {
			return name
		}
	}
	return ""
}

// table makes up to n settings with what comes along. allowed maps the names of generators to those of the settings.
func (d dice) table(allowed map[string]string, n int) table {
	weights, t := map[string]int{}, table{}
	for name := range allowed {
		weights[name] = d.generators[name].weight
	}
	var add func(name string)
	add = func(name string) {
		if as, ok := allowed[name]; ok && t[as] == nil {
			t[as] = pick(d, d.generators[name].values...)
			for _, other := range d.generators[name].with {
				if !d.oneIn(8) {
					add(other)
				}
			}
		}
	}
	for range n {
		add(d.weighted(weights))
	}
	return t
}

func queueType(name string) topology.QueueType {
	for kind := range topology.QueueType(topology.QueueTypes) {
		if kind.String() == name {
			return kind
		}
	}
	panic("no queue type " + name)
}

func (d dice) queueArguments(kind string) table {
	allowed := map[string]string{}
	for _, a := range topology.Arguments() {
		if a.Known(queueType(kind)) && a.Name != "x-queue-type" {
			allowed[a.Name] = a.Name
		}
	}
	args := d.table(allowed, pick(d, 0, 0, 1, 2, 3, 5))
	args["x-queue-type"] = kind
	return args
}

func (d dice) exchangeArguments(kind exchange.Type) table {
	allowed := map[string]string{}
	for _, k := range topology.ExchangeKeys {
		allowed[k.Argument] = k.Argument
	}
	args := d.table(allowed, d.IntN(2))
	needs := exchangeKinds()[kind].needs
	for _, name := range sorted(needs) {
		args[name] = pick(d, needs[name]...)
	}
	return args
}

// definition makes a policy for queues of a type, or for "exchange".
func (d dice) definition(kind string, operator bool) table {
	allowed := map[string]string{}
	for _, k := range policy.Keys() {
		fits := k.Exchange != "" || k.Name == "parking-queue"
		if kind != "exchange" {
			fits = slices.Contains(k.Queues, policy.TypeOf(queueType(kind))) && (k.Argument != "" || k.Exchange == "")
		}
		if fits && (k.Operator || !operator) {
			allowed[generatorOf(k)] = k.Name
		}
	}
	return d.table(allowed, 1+d.IntN(2))
}
