package exchange

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// EncodeArgs encodes binding arguments as a comparable string, which is empty for no
// arguments. Two tables have the same encoding exactly if they hold the same typed values
// under the same keys, in any order. The order inside nested tables counts, as in RabbitMQ.
// Values are in wire form, without the table's length.
func EncodeArgs(args amqp.Table) string {
	if len(args) == 0 {
		return ""
	}
	byKey := func(a, b amqp.Field) int { return strings.Compare(a.Key, b.Key) }
	if !slices.IsSortedFunc(args, byKey) {
		args = slices.Clone(args)
		slices.SortStableFunc(args, byKey)
	}
	return string(amqp.AppendTable(nil, args)[4:])
}
