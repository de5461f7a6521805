package dlq

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// DeadLetterQueue is a queue in which dead letters end up, as --json prints it.
type DeadLetterQueue = mgmtclient.DeadLetterQueue

func printDeadLetterQueues(cmd *cobra.Command, found []DeadLetterQueue, asJSON bool) error {
	out := cmd.OutOrStdout()
	if asJSON {
		e := json.NewEncoder(jsonOutput{out})
		e.SetEscapeHTML(false)
		for _, q := range found {
			if err := e.Encode(q); err != nil {
				return err
			}
		}
		return nil
	}
	if len(found) == 0 {
		_, err := fmt.Fprintln(out, "no dead-letter queues: no queue has an x-dead-letter-exchange that leads to one")
		return err
	}
	var b strings.Builder
	row := func(messages, unacked any, vhost, name, from string) {
		fmt.Fprintf(&b, "%10v %10v  %-12s  %-30s  %s\n", messages, unacked, cell(vhost, 40), cell(name, 80), cell(from, 120))
	}
	row("MESSAGES", "UNACKED", "VHOST", "QUEUE", "FROM")
	for _, q := range found {
		from := strings.Join(q.From, ", ")
		from = cmp.Or(from, "messages whose work queue is gone")
		row(q.Messages, q.Unacked, q.VHost, q.Name, from)
	}
	_, err := fmt.Fprint(out, b.String())
	return err
}
