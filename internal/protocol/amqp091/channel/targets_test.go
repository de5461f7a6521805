package channel

import (
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// namesNothing are the arguments that take any text, although it is not the name of a queue or an exchange.
func namesNothing() []string {
	return []string{
		"x-fair-by", "x-key", // headers
		"x-dead-letter-routing-key",              // a key at an exchange that the user may write to
		"x-queue-mode", "x-queue-master-locator", // without effect
		"x-delivery-limit", "x-delayed-retry-type", "x-delayed-retry-min", "x-delayed-retry-max", // RabbitMQ ignores such values
		"x-delayed-exchange", "x-message-deduplication", "x-cache-size", "x-cache-ttl", // the same for exchanges
	}
}

// An argument that takes the name of something that is not the user's is refused, unless it is known to name nothing. So
// is each policy key: it has the effect of an argument, or takes no name.
func TestArgumentsCannotNameWhatIsForbidden(t *testing.T) {
	e, _ := limited(t, catalog.Permission{Configure: "^mine", Write: "^mine", Read: "^mine"})
	check := func(arg string, declare func(ch *Channel, name string, args amqp.Table) *amqp.Error) {
		try := func(name, value string) *amqp.Error {
			c, err := Open(e, "/", delivery.Info{User: "anna", FrameMax: 131072})
			must(t, err)
			defer c.Close()
			args := arguments(arg, value)
			if arg == "x-dead-letter-routing-key" {
				args = args.Set("x-dead-letter-exchange", "mine")
			}
			return declare(c.OpenChannel(1), name+arg, args)
		}
		if try("mine.1.", "mine.other") == nil && !slices.Contains(namesNothing(), arg) {
			refused(t, arg, try("mine.2.", "theirs"))
		}
	}
	for _, a := range topology.Arguments() {
		for kind := range topology.QueueType(topology.QueueTypes) {
			check(a.Name, func(ch *Channel, name string, args amqp.Table) *amqp.Error {
				_, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name + kind.String(), Durable: true, Arguments: append(args, arguments("x-queue-type", kind.String())...)})
				return err
			})
		}
	}
	for _, k := range topology.ExchangeKeys {
		check(k.Argument, func(ch *Channel, name string, args amqp.Table) *amqp.Error {
			return ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: name, Type: "direct", Arguments: args})
		})
	}
	for _, k := range policy.Keys() {
		takesName := policy.Check(catalog.Policies, "p", catalog.Policy{ApplyTo: "all", Definition: arguments(k.Name, "theirs")}) == nil
		if takesName && k.Argument == "" && k.Exchange == "" {
			t.Errorf("the policy key %s takes a name, and has no argument that says of what", k.Name)
		}
	}
}

// To name a parking queue, a user has to be allowed to write to it, and to create it if it is missing.
func TestPermissionsForAParkingQueue(t *testing.T) {
	e, c := limited(t, catalog.Permission{Configure: "^mine", Write: "^mine|^shared|^pay.+ents", Read: "^mine"})
	_, admin := open(t, e)
	declare(t, admin, &wire.QueueDeclare{Queue: "shared"})
	for i, step := range []struct{ parking, want string }{
		{"mine.parked", ""}, {"shared", ""},
		{"shared.new", "configure access to queue 'shared.new'"},
		{"pay\nents", "write access to queue 'payents'"}, // names lose their line breaks
	} {
		_, err := c.OpenChannel(uint16(i + 1)).DeclareQueue(&wire.QueueDeclare{Queue: "mine." + step.parking, Arguments: arguments("x-parking-queue", step.parking)})
		if (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Text, step.want) {
			t.Errorf("%q: %v, want %q", step.parking, err, step.want)
		}
	}
}

// A parking queue counts towards the limit of its virtual host from the moment at which something names it.
func TestParkingQueuesCountTowardsTheLimit(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		limit := func(n int64) {
			change(t, b.e, put(catalog.ValueEntry(catalog.Key{Kind: catalog.VHostLimits, VHost: "/", Name: rights.MaxQueues}, n)))
		}
		full := func(name string, args ...any) {
			t.Helper()
			_, ch := open(t, b.e)
			if _, err := ch.DeclareQueue(&wire.QueueDeclare{Queue: name, Arguments: arguments(args...)}); err == nil || !strings.Contains(err.Text, "queue limit") {
				t.Errorf("declaring %s: %v", name, err)
			}
		}
		limit(3)
		b.declare("a", "x-max-length", 0, "x-parking-queue", "parked")
		full("b", "x-parking-queue", "another")
		b.declare("b", "x-parking-queue", "parked")
		b.restart()
		full("c")
		if b.e.CheckParkingRoom("/", "another") == nil || b.e.CheckParkingRoom("/", "parked") != nil {
			t.Error("a policy may only name the parking queue that has its place")
		}
		limit(2)
		b.publish("a", nil, 1)
		if n := b.e.Queue("/", "a").Status().Dropped; b.e.Queue("/", "parked") != nil || n != 1 {
			t.Errorf("a parking queue is made beyond the limit; %d messages count as dropped", n)
		}
		limit(3)
		b.publish("a", nil, 2)
		sameIDs(t, "parked", idsIn(t, b.e, "parked"), 2)
	})
}
