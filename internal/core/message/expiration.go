package message

import (
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// erlangColumns is the line width at which RabbitMQ wraps terms in its texts.
const erlangColumns = 80

// maxTTLMillis is ten years, as in RabbitMQ.
const maxTTLMillis = 315360000000

// ParseExpiration reads the expiration property: a decimal number of milliseconds,
// at most ten years. The error is a 406 in RabbitMQ's words.
func ParseExpiration(text []byte) (int64, *amqp.Error) {
	s := string(text)
	end := 0
	if end < len(s) && (s[0] == '-' || s[0] == '+') {
		end++
	}
	digits := end
	for end < len(s) && s[end] >= '0' && s[end] <= '9' {
		end++
	}
	bad := func(why string) *amqp.Error {
		return amqp.ChannelError(amqp.PreconditionFailed, "invalid expiration '%s': %s", s, why)
	}
	if end == digits {
		return 0, bad("no_integer")
	}
	if end < len(s) {
		return 0, bad("{leftover_string,\"" + s[end:] + "\"}")
	}
	n, err := strconv.ParseInt(s, 10, 64)
	switch {
	case err == nil && n < 0:
		return 0, bad("{value_negative," + s + "}")
	case err != nil || n > maxTTLMillis:
		const column = len("invalid expiration '': ")
		if at := column + len(s); at+len("{value_too_large,}")+len(s) > erlangColumns {
			return 0, bad("{value_too_large,\n" + strings.Repeat(" ", at+1) + s + "}")
		}
		return 0, bad("{value_too_large," + s + "}")
	}
	return n, nil
}
