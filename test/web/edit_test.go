package web

import (
	"strings"
	"testing"
)

// TestEditor: the editor shows numbers with all their digits, and an edit changes nothing but what was edited.
func TestEditor(t *testing.T) {
	s := newServer(t)
	s.ask("PUT", "queues/%2F/orders", `{"durable":true}`)
	s.ask("PUT", "queues/%2F/orders.dlq", `{"durable":true}`)
	s.ask("POST", "exchanges/%2F/amq.default/publish", `{"routing_key":"orders.dlq","payload":"x","payload_encoding":"string","properties":{"message_id":"seven",
		"priority":0,"type":"","headers":{"big":9007199254740993,"float":2.0,"nested":{"big":[9007199254740995]},"tenant":"old","warren-own":""}}}`)
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.visit("#/queues/%2F/orders.dlq/messages")
	p.click("seven")
	p.sees("9007199254740993")
	p.click("Edit and redrive")
	p.sees("Properties and headers that are published instead")
	shown := ask[string](p, `document.querySelector('textarea[name=properties]').value`)
	p.typeIn("Properties and headers that are published instead", strings.Replace(shown, `"old"`, `"new"`, 1))
	p.click("Redrive with these changes")
	p.click("Redrive 1 message")
	p.sees("1 of 1 done.")
	got := string(s.ask("GET", "queues/%2F/orders/messages", ""))
	for _, want := range []string{`"big":9007199254740993,"float":2.0,"nested":{"big":[9007199254740995]},"tenant":"new","warren-own":""`, `"priority":0,"message_id":"seven","type":""`,
		`"warren-edited":"- header tenant: \"old\"\n+ header tenant: \"new\""`} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
}
