package reliable_test

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/brokertest"
)

func TestImportRefusesALineWithoutABody(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	ch, c := confirming(t, b), open(t, b)
	declare(t, ch, "orders.dlq", nil)
	for _, line := range []string{`{}`, `{"id":"a"}`, `{"body":null}`, `{"body_base64":null}`} {
		if _, err := c.DeadLetters(orders).Import(within(t, patience), strings.NewReader(line)); err == nil || !strings.Contains(err.Error(), "neither body") {
			t.Errorf("%s: %v", line, err)
		}
	}
	_, err := c.DeadLetters(orders).Import(within(t, patience), strings.NewReader(`{"body":""} {"body_base64":""} {"body":null,"body_base64":"YQ=="}`))
	noError(t, err)
	if n := count(t, ch, "orders.dlq"); n != 3 {
		t.Errorf("%d dead letters, want 3", n)
	}
}
