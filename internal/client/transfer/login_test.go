package transfer

import (
	"context"
	"io"
	"net"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A shovel can end while a broker accepts its connection and does not answer.
func TestSilentBroker(t *testing.T) {
	here, there := net.Pipe()
	defer there.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = io.ReadFull(there, make([]byte, 8)) // the protocol header
		cancel()
	}()
	if _, err := login(ctx, "amqp://silent", amqp.Config{Dial: func(string, string) (net.Conn, error) { return here, nil }}); err == nil {
		t.Error("logged in")
	}
}
