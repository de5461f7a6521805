package desk

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/platform/linediff"
)

const (
	// hdrEdited is a header of messages that a job has edited. It says what has changed, with at
	// most maxChangesBytes.
	hdrEdited       = "warren-edited"
	maxChangesBytes = 4 << 10
	// maxCompared limits the work of finding out which lines are the same.
	maxCompared = 100_000
)

// changes describes how an edited message differs from the original: lines that are gone begin with
// "- ", and new ones with "+ ". Headers that the broker or a job sets are left out.
func changes(was, is *amqp.Properties, before, after []byte) string {
	body := differences(linesOfBody(before), linesOfBody(after))
	if len(body) == 0 && !bytes.Equal(before, after) { // they are too long to compare, or only spaces differ
		body = []string{fmt.Sprintf("- (%d bytes)", len(before)), fmt.Sprintf("+ (%d other bytes)", len(after))}
	}
	text := strings.Join(append(differences(linesOf(was), linesOf(is)), body...), "\n")
	if len(text) > maxChangesBytes {
		text = string(whole([]byte(text)[:maxChangesBytes-len("…")])) + "…"
	}
	return text
}

// linesOf has a line for each property and each header.
func linesOf(p *amqp.Properties) (lines []string) {
	line := func(name string, value any) {
		lines = append(lines, name+": "+string(httpapi.AppendJSON(nil, value)))
	}
	for _, m := range httpapi.PropertiesObject(p) {
		if m.Key != "headers" {
			line(m.Key, m.Value)
			continue
		}
		headers, _ := m.Value.(httpapi.Object)
		for _, h := range headers {
			if h.Key != hdrEdited && deadletter.FromPublisher(h.Key) {
				line("header "+h.Key, h.Value)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// linesOfBody splits a text into lines, and JSON into one line for each value. The lines of JSON are not indented, because
// a few kilobytes of JSON with 10,000 levels would become hundreds of megabytes.
func linesOfBody(body []byte) []string {
	switch {
	case len(body) == 0:
		return nil
	case len(body) > maxPreviewBytes || !utf8.Valid(body):
		return []string{fmt.Sprintf("(%d bytes)", len(body))}
	}
	var values bytes.Buffer
	if json.Indent(&values, body, "", "") == nil {
		body = values.Bytes()
	}
	return strings.Split(string(body), "\n")
}

// differences returns the lines of a that are not in b, and those of b that are not in a, in their order.
func differences(a, b []string) []string {
	return slices.DeleteFunc(linediff.Compare(a, b, maxCompared), func(line string) bool { return line[0] == ' ' })
}
