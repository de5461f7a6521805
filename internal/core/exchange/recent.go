package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

const (
	historyLengthArg = "x-recent-history-length"
	// defaultHistory is how many messages an exchange remembers without this argument.
	defaultHistory = 20
)

// recentSpec describes x-recent-history, a fanout exchange that remembers its last messages
// for queues that are bound later.
func recentSpec(s Spec, args amqp.Table) Spec {
	s.Remembers = defaultHistory
	if n, ok := historyLength(args); ok {
		s.Remembers = n
	}
	return s
}

func checkRecentArgs(args amqp.Table) string {
	v, has := args.Get(historyLengthArg)
	if n, ok := historyLength(args); has && (!ok || n <= 0) {
		return "Invalid argument " + Term(v) + ", '" + historyLengthArg + "' must be a positive integer"
	}
	return ""
}

// historyLength accepts the integer types that RabbitMQ accepts, which are the signed ones.
func historyLength(args amqp.Table) (n int64, ok bool) {
	v, _ := args.Get(historyLengthArg)
	switch v := v.(type) {
	case int8:
		return int64(v), true
	case int16:
		return int64(v), true
	case int32:
		return int64(v), true
	case int64:
		return v, true
	}
	return 0, false
}
