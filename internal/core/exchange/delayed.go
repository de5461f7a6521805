package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

// lavinDelayed is LavinMQ's name for the type Delayed.
const lavinDelayed Type = "x-delayed-exchange"

const (
	delayedTypeArg = "x-delayed-type"
	// DelayedArg makes an exchange of any type delay messages, and DelayedPolicy is the policy key
	// that does the same. Both are LavinMQ's.
	DelayedArg    = "x-delayed-exchange"
	DelayedPolicy = "delayed-message"
)

// delaysByArg reports whether the arguments of an exchange of any type ask for what the type Delayed
// does.
func delaysByArg(args amqp.Table) bool {
	v, _ := args.Get(DelayedArg)
	return v == true
}

// checkDelayedArgs requires the name of another type, which finally routes the messages,
// and valid arguments for that type.
func checkDelayedArgs(args amqp.Table) string {
	t := args.Text(delayedTypeArg)
	spec, ok := Find(Type(t))
	if !ok || spec.Type == Delayed {
		return "Invalid argument, '" + delayedTypeArg + "' must be an existing exchange type"
	}
	if spec.CheckArgs != nil {
		return spec.CheckArgs(args)
	}
	return ""
}

// delayedSpec returns the Spec of the type that finally routes the messages.
func delayedSpec(s Spec, args amqp.Table) Spec {
	t := args.Text(delayedTypeArg)
	if found, ok := Find(Type(t)); ok && found.Type != Delayed {
		s = For(found.Type, args)
	}
	s.Delays = true
	return s
}
