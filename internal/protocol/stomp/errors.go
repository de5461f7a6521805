package stomp

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// failure is what an ERROR frame says. As in RabbitMQ, the connection stays open after a frame that only was refused.
type failure struct {
	message, detail string
	fatal           bool
}

func refuse(message, format string, args ...any) *failure {
	return &failure{message: message, detail: fmt.Sprintf(format, args...)}
}

func fatal(message, format string, args ...any) *failure {
	return &failure{message: message, detail: fmt.Sprintf(format, args...), fatal: true}
}

// fromEngine returns nil for nil.
func fromEngine(e *amqp.Error) *failure {
	if e == nil {
		return nil
	}
	return &failure{message: strings.ToLower(amqp.CodeName(e.Code)), detail: e.ReplyText(), fatal: true}
}

func invalidHeader(name string, value []byte, want string) *failure {
	return refuse("Invalid header", "'%s' has to be %s, not %.60q\n", name, want, value)
}

// appendFrame appends the ERROR. more are names and values of further headers.
func (e *failure) appendFrame(dst []byte, more ...string) []byte {
	dst = appendHeader(append(dst, "ERROR\n"...), "message", e.message)
	for i := 0; i < len(more); i += 2 {
		dst = appendHeader(dst, more[i], more[i+1])
	}
	// A quoted name may have any bytes, and not every client goes by content-length.
	detail := strings.ToValidUTF8(strings.ReplaceAll(e.detail, "\x00", "\ufffd"), "\ufffd")
	dst = appendNumber(append(dst, "content-type:text/plain\nversion:"+versions+"\n"...), "content-length", uint64(len(detail)))
	return append(append(append(dst, '\n'), detail...), frameEnd...)
}

// answer returns the ERROR for a frame. It names the receipt that the frame will not get.
func (e *failure) answer(f *frame) []byte {
	if id, ok := f.get("receipt"); ok {
		return e.appendFrame(nil, "receipt-id", string(id))
	}
	return e.appendFrame(nil)
}

func appendReceipt(dst []byte, id string) []byte {
	return append(appendHeader(append(dst, "RECEIPT\n"...), "receipt-id", id), "\n"+frameEnd...)
}
