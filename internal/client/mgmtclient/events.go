package mgmtclient

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// eventsSilence is how long an event stream may bring nothing. The broker sends a
// heartbeat every 15 seconds.
const eventsSilence = 45 * time.Second

// Events calls each with every event that the broker reports, as a JSON object, until ctx
// ends, each fails, or the broker ends the stream, which it does after some minutes. Then
// the caller may begin again. RabbitMQ has no such stream and answers 404.
func (c *Client) Events(ctx context.Context, each func(event string) error) error {
	streaming, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(max(c.timeout, eventsSilence), cancel)
	defer silence.Stop()
	answer, err := c.ask(streaming, Request{Method: http.MethodGet, Path: Path("events", "stream")})
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, maxErrorBytes)
	for lines.Scan() {
		silence.Reset(max(c.timeout, eventsSilence))
		if event, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			if err := each(event); err != nil {
				return err
			}
		}
	}
	if streaming.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%s: the event stream has been silent for %s", c.Address(), max(c.timeout, eventsSilence))
	}
	if err := lines.Err(); err != nil && ctx.Err() == nil {
		return c.explain(err)
	}
	return ctx.Err()
}
