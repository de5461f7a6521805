package broker_test

import "testing"

// A restart ends the bindings of queues that do not survive it. An auto-delete exchange that has
// no others goes with them, as it would have if its clients had left.
func TestAutoDeleteExchangesGoWithTheBindingsThatARestartEnds(t *testing.T) {
	for _, end := range []string{"crash", "shutdown"} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			b := openAt(t, dir)
			ch := channel(t, b)
			stays := map[string]bool{"exclusive": false, "transient": false, "chained": false, "left": false, "never-bound": true, "mixed": true, "again": true, "plain": true}
			declare := func(name string) {
				must(t, ch.ExchangeDeclare(name, "fanout", true, name != "plain", false, false, nil))
			}
			for name := range stays {
				declare(name)
			}
			for queue, exchanges := range map[string][]string{"exclusive": {"exclusive", "mixed", "again", "plain", "left"}, "transient": {"transient"}, "durable": {"mixed", "left"}} {
				_, err := ch.QueueDeclare(queue, queue == "durable", false, queue == "exclusive", false, nil)
				must(t, err)
				for _, x := range exchanges {
					must(t, ch.QueueBind(queue, "", x, false, nil))
				}
			}
			must(t, ch.ExchangeBind("transient", "", "chained", false, nil))
			must(t, ch.QueueUnbind("durable", "", "left", nil))
			must(t, ch.ExchangeDelete("again", false, false))
			declare("again")
			if end == "crash" {
				b.Faults().Crash()
			} else {
				shutdown(t, b)
			}
			for start := range 2 {
				b = openAt(t, dir)
				for name, want := range stays {
					if err := channel(t, b).ExchangeDeclarePassive(name, "fanout", true, true, false, false, nil); (err == nil) != want {
						t.Errorf("start %d: exchange %s: %v", start, name, err)
					}
				}
				ch = channel(t, b)
				declare("exclusive") // a new one knows nothing of the old one's bindings
				stays["exclusive"] = true
				b.Faults().Crash()
			}
		})
	}
}
