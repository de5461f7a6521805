package stomp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// parseAll describes the frames of a stream that arrives in pieces of that size, in a buffer that moves each time.
func parseAll(p *parser, stream []byte, piece int) (all []string) {
	var buf []byte
	for part := range slices.Chunk(stream, piece) {
		for buf = append(slices.Clip(buf), part...); ; {
			buf = buf[gap(buf):]
			f, length, err := p.next(buf)
			if err != nil {
				return append(all, "error: "+err.Error())
			}
			if length > p.maxBytes || f == nil && len(buf) >= p.maxBytes {
				return append(all, "the limit does not hold")
			}
			if f == nil {
				break
			}
			all, buf = append(all, fmt.Sprintf("%s %q %q", f.command, f.headers, f.body)), buf[length:]
		}
	}
	return all
}

func streams() map[string]string {
	return map[string]string{
		"\r\n\nA\r\nb:c\r\n\r\nbody\x00\nB\n\n\x00":     `A [{"b" "c"}] "body"|B [] ""`,
		"A\na:1\na:2\n:\nk:a:b\n\n\x00":                 `A [{"a" "1"} {"" ""} {"k" "a:b"}] ""`,
		"A\n\\c\\\\:\\n\\r\n\n\x00":                     `A [{":\\" "\n\r"}] ""`,
		"A\ncontent-length:2\n\n\x00\n\x00":             `A [{"content-length" "2"}] "\x00\n"`,
		"A\ncontent-length:1\n\nab\x00":                 "error: the body does not end with NUL where content-length says",
		"A\ncontent-length:9223372036854775807\n\n\x00": "error: the frame is larger than 100 bytes",
		"A\ncontent-length:+1\n\na\x00":                 `error: content-length "+1" is not a number of bytes`,
		"A\na:b\\\n\n\x00":                              `error: the header "a:b\\" has a backslash that is none of \\, \c, \n and \r`,
		"A\na:\xff\n\n\x00":                             "error: the headers are not UTF-8",
		"DISCONNECT\n\x00":                              "error: there is a NUL before the empty line that ends the headers",
		"A\n\n" + strings.Repeat("x", 96) + "\x00":      `A [] "` + strings.Repeat("x", 96) + `"`,
		"A\n\n" + strings.Repeat("x", 97) + "\x00":      "error: the frame is larger than 100 bytes",
		strings.Repeat("x", 100):                        "error: the headers are longer than 100 bytes",
	}
}

func TestParser(t *testing.T) {
	for stream, want := range streams() {
		for _, piece := range []int{1, 3, len(stream)} {
			if got := strings.Join(parseAll(&parser{maxBytes: 100, strict: true}, []byte(stream), piece), "|"); got != want {
				t.Errorf("%q in pieces of %d:\n got %s\nwant %s", stream, piece, got, want)
			}
		}
	}
	for stream, want := range map[string]string{
		"A\na:C:\\temp\\\n\n\x00":                                `A [{"a" "C:\\temp\\"}] ""`,
		"A\n" + strings.Repeat("a:\n", maxHeaders+1) + "\n\x00":  "error: the frame has more than 256 headers",
		"A\na:" + strings.Repeat("x", maxHeadBytes) + "\n\n\x00": "error: the headers are longer than 65536 bytes",
	} {
		if got := parseAll(&parser{maxBytes: 1 << 20}, []byte(stream), 5000); !slices.Equal(got, []string{want}) {
			t.Errorf("%.40q: got %s, want %s", stream, got, want)
		}
	}
}

// FuzzParser: how a stream is cut makes no difference, and the limit holds.
func FuzzParser(f *testing.F) {
	for stream := range streams() {
		f.Add([]byte(stream), uint8(2), true)
	}
	f.Fuzz(func(t *testing.T, stream []byte, piece uint8, strict bool) {
		whole := parseAll(&parser{maxBytes: 100, strict: strict}, stream, len(stream)+1)
		cut := parseAll(&parser{maxBytes: 100, strict: strict}, stream, int(piece)+1)
		if !slices.Equal(whole, cut) || slices.Contains(cut, "the limit does not hold") {
			t.Fatalf("whole: %q\n  cut: %q", whole, cut)
		}
	})
}

func testSubscription() *subscription {
	return &subscription{conn: &conn{Protocol: New(Config{TopicExchange: "amq.topic"}), version: "1.2"}, mode: ackIndividual, head: []byte("MESSAGE\n")}
}

// delivered returns the MESSAGE for a record, which has to be exactly one frame.
func delivered(t *testing.T, rec message.Record) *frame {
	out := testSubscription().AppendMessage(nil, delivery.Message{Record: rec, Tag: 1})
	head, _, _ := bytes.Cut(out, []byte("\n\n"))
	if FrameBytes(out) != len(out) || bytes.IndexByte(head, 0) >= 0 {
		t.Fatalf("%q is not a frame of %d bytes", out, FrameBytes(out))
	}
	f, _, err := (&parser{maxBytes: 1 << 30, strict: true}).next(out)
	if err != nil && (strings.Contains(err.Error(), "UTF-8") || strings.Contains(err.Error(), "headers")) {
		t.Skip("AMQP has no such limits")
	}
	if f == nil || !bytes.Equal(f.body, rec.AppendBody(nil)) {
		t.Fatalf("%q: %v", out, err)
	}
	return f
}

// FuzzSend: what is accepted makes a valid record, and a subscriber gets the headers back.
func FuzzSend(f *testing.F) {
	f.Add([]byte("SEND\ndestination:/exchange/x/a%2Fb\npersistent:true\npriority:1\ntimestamp:2\ntype:t\nx-expires:1\nreply-to:r\n\\c:\\n\n\nbody\x00"))
	f.Add([]byte("SUBSCRIBE\ndestination:/topic/a\nid:\ndurable:true\nack:client\nx-stream-offset:offset=1\nx-stream-filter:a,b\n\n\x00"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		sent, _, _ := (&parser{maxBytes: 1 << 20}).next(stream[gap(stream):])
		if sent == nil {
			return
		}
		text, _ := sent.get("destination")
		d, refused := parseDestination(string(text), "SEND", "amq.topic")
		if refused != nil {
			return
		}
		if q, err := declaration(sent, d); err == nil && !validName(q.Name) {
			t.Fatalf("the queue is called %q", q.Name)
		}
		_, _, _, _ = consumerOptions(sent)
		props, refused := appendProperties(nil, sent, "")
		if refused != nil {
			return
		}
		if _, err := amqp.ParseProperties(props); err != nil {
			t.Fatal(err)
		}
		got := delivered(t, message.Build(nil, d.exchange, d.key, props, sent.body, 16))
		for _, h := range sent.headers {
			changes := serverSets(h.name) || slices.Contains([]string{"persistent", "priority", "timestamp", "reply-to"}, string(h.name))
			if value, ok := got.get(string(h.name)); !changes && (!ok || !bytes.Equal(value, h.value)) {
				t.Fatalf("%q arrives as %q", h, value)
			}
		}
	})
}

// FuzzDeliver: no message of an AMQP publisher breaks out of its frame.
func FuzzDeliver(f *testing.F) {
	p := amqp.Properties{Flags: 0xfffc, ReplyTo: "\n\n", Type: "\x00", Headers: amqp.Table{
		{Key: "content-length", Value: "1"}, {Key: "\ncontent-length", Value: int16(-2)}, {Key: "t", Value: amqp.Table{}}}}
	f.Add("x\n", "\x00:", p.AppendTo(nil), []byte("\n\ncontent-length:1\x00"))
	f.Fuzz(func(t *testing.T, exchange, key string, props, body []byte) {
		if _, err := amqp.ScanProps(props); err == nil {
			delivered(t, message.Build(nil, exchange, key, props, body, 16))
		}
	})
}

// TestDurableNames has the names that RabbitMQ 4.3 gives these queues.
func TestDurableNames(t *testing.T) {
	for headers, want := range map[string]string{
		"/topic/news\nid:1":            "7whgzwrHHBdP6lXLi09vXA",
		"/topic/a%2Fb.é\nid:sub-é":     "gqK_evxWAMDa9gYnUFJYVw",
		"/exchange/amq.direct/k\nid:2": "kNI9WLUcPvuQmjsHNCdxNw",
	} {
		f, _, _ := (&parser{maxBytes: 100}).next([]byte("SUBSCRIBE\ndurable:true\ndestination:" + headers + "\n\n\x00"))
		text, _ := f.get("destination")
		d, _ := parseDestination(string(text), "SUBSCRIBE", "amq.topic")
		if q, err := declaration(f, d); err != nil || q.Name != subscriptionPrefix+want {
			t.Errorf("%q: got %s, %v", headers, q.Name, err)
		}
	}
}

func TestMessagesAllocateNothing(t *testing.T) {
	stream := []byte("SEND\ndestination:/queue/q\ncontent-type:text/plain\nown:a\\cb\npriority:3\ncontent-length:4\n\nbody\x00")
	p, s := &parser{maxBytes: 1000}, testSubscription()
	var props, rec, out []byte
	if n := testing.AllocsPerRun(100, func() {
		f, _, _ := p.next(stream)
		props, _ = appendProperties(props[:0], f, "")
		rec = message.Build(rec[:0], "", "q", props, f.body, bodyPartBytes)
		out = s.AppendMessage(out[:0], delivery.Message{Record: rec})
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
