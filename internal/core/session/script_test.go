package session

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/testkit/script"
)

// runScript runs a file of commands of which each gives one answer at most.
func runScript(t *testing.T, path string, run func(cmd string, words []string) string) {
	script.File(t, path, func(line string) []string {
		words := strings.Fields(line)
		if answer := run(words[0], words[1:]); answer != "" {
			return []string{answer}
		}
		return nil
	})
}

func number(t *testing.T, word string) uint64 {
	n, err := strconv.ParseUint(word, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func list[T any](values []T) string {
	if len(values) == 0 {
		return "none"
	}
	return strings.Trim(fmt.Sprint(values), "[]")
}

// TestUnackedScript runs testdata/unacked.txt. "add 3" and "skip 3" hand out
// three tags; "ack TAG [multiple]", "all" and "restore TAG…" do what they say;
// "out" is the number of deliveries that are out.
func TestUnackedScript(t *testing.T) {
	var u Unacked[uint64]
	runScript(t, "testdata/unacked.txt", func(cmd string, words []string) string {
		var tags []uint64
		switch cmd {
		case "fresh":
			u = Unacked[uint64]{}
			return ""
		case "add":
			for range number(t, words[0]) {
				tags = append(tags, u.Add(u.LastTag()+1))
			}
			if len(tags) > 3 {
				return fmt.Sprintf("%d to %d", tags[0], tags[len(tags)-1])
			}
		case "skip":
			for range number(t, words[0]) {
				u.Skip()
			}
			return fmt.Sprintf("up to %d", u.LastTag())
		case "ack":
			taken, ok := u.Settle(nil, number(t, words[0]), slices.Contains(words, "multiple"))
			if !ok {
				return "unknown"
			}
			tags = taken
		case "all":
			tags = u.TakeAll(nil)
		case "restore":
			for _, w := range words {
				u.Restore(number(t, w), number(t, w))
			}
			return ""
		case "out":
			return strconv.Itoa(u.Len())
		default:
			t.Fatalf("unknown command %q", cmd)
		}
		return list(tags)
	})
}

// TestConfirmsScript runs testdata/confirms.txt. "publish 3" numbers three
// publishes, "wait POSITION [nack N…]" closes the run, "durable POSITION" lets
// go what may go; "open" is the number that await their confirm, "waiting"
// whether a run waits.
func TestConfirmsScript(t *testing.T) {
	var c Confirms
	runScript(t, "testdata/confirms.txt", func(cmd string, words []string) string {
		switch cmd {
		case "fresh":
			c = Confirms{}
		case "publish":
			first := c.Last() + 1
			for range number(t, words[0]) {
				c.Next()
			}
			return fmt.Sprintf("%d to %d", first, c.Last())
		case "wait":
			var nacks []Outcome
			if len(words) > 1 && words[1] == "nack" {
				for _, w := range words[2:] {
					nacks = append(nacks, Outcome{number(t, w), number(t, w), status.Refused})
				}
			}
			c.Wait(Position(number(t, words[0])), nacks)
		case "durable":
			var said []string
			for _, o := range confirmsOf(c.Release(nil, Position(number(t, words[0])))) {
				said = append(said, outcomeText(o))
			}
			if said == nil {
				return "nothing"
			}
			return strings.Join(said, ", ")
		case "open":
			return strconv.FormatUint(c.Open(), 10)
		case "waiting":
			return strconv.FormatBool(c.Waiting())
		default:
			t.Fatalf("unknown command %q", cmd)
		}
		return ""
	})
}

func confirmsOf(outcomes []Outcome) (list []Confirm) {
	for len(outcomes) > 0 {
		var c Confirm
		c, outcomes = NextConfirm(outcomes)
		list = append(list, c)
	}
	return list
}

func outcomeText(o Confirm) string {
	text := "ack"
	if o.Nack {
		text = "nack"
	}
	text += " " + strconv.FormatUint(o.Seq, 10)
	if o.Multiple {
		text += " multiple"
	}
	return text
}
