package tidy

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// checkSleeps refuses time.Sleep in tests and test programs. Inside synctest.Test the clock is a fake one
// and sleeping is how it advances.
func checkSleeps(tree []*source) (found []finding) {
	for _, s := range tree {
		if !s.isTest && !s.under("test", "brokertest", "reliable/reliabletest") {
			continue
		}
		imports := s.imports()
		var bubbles []ast.Node
		ast.Inspect(s.ast, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			if f, ok := call.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "Test" {
				if x, ok := f.X.(*ast.Ident); ok && imports["testing/synctest"] == x.Name {
					bubbles = append(bubbles, call)
				}
			}
			return true
		})
		s.uses(func(importPath, name string, pos token.Pos) {
			if importPath != "time" || name != "Sleep" {
				return
			}
			for _, bubble := range bubbles {
				if bubble.Pos() <= pos && pos < bubble.End() {
					return
				}
			}
			found = append(found, finding{place: s.path, message: fmt.Sprintf(
				"%s: time.Sleep in a test: wait for a condition with a deadline, or use testing/synctest", s.at(pos))})
		})
	}
	return found
}

// markers are the words that people leave where work is unfinished. They are put together here so that
// this file does not contain them.
var markers = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X|HA` + `CK)\b|not ` + `implemented yet`)

// checkMarkers looks at Go comments only: a protocol text in a string may well say that something is not
// implemented.
func checkMarkers(tree []*source) (found []finding) {
	for _, s := range tree {
		for _, group := range s.ast.Comments {
			for _, c := range group.List {
				if word := markers.FindString(c.Text); word != "" && !s.under("internal/testkit/tidy") {
					found = append(found, finding{place: s.path, message: fmt.Sprintf(
						"%s: %q in a comment: finish it, or say in plain words what does not work and why", s.at(c.Pos()), word)})
				}
			}
		}
	}
	return found
}

// TestScriptMarkers does for scripts, whole files, what checkMarkers does for Go's comments.
func TestScriptMarkers(t *testing.T) {
	count := 0
	walk(t, func(name, text string) {
		if strings.HasSuffix(name, ".go") {
			return
		}
		count++
		for i, line := range strings.Split(text, "\n") {
			if word := markers.FindString(line); word != "" {
				t.Errorf("%s:%d: %q: finish it, or say in plain words what does not work and why", name, i+1, word)
			}
		}
	})
	if count == 0 {
		t.Error("found no scripts")
	}
}

// retired are words that this code once had for things that the field calls otherwise, and what to say
// instead. docs/glossary.md has the terms.
var retired = map[string]string{
	"bury": "dead-letter", "buried": "dead-lettered", "burial": "death", "grave": "dead-letter queue",
	"foresee": "preview", "hungry": "with room", "starved": "blocked by its channel",
	"tally": "counts", "tallies": "counts",
}

var retiredWord = regexp.MustCompile(`(?i)bury|buried|burial|grave|foresee|hungry|starved|tally|tallies`)

// retiredNames are whole identifiers that had a better name elsewhere, and that name.
var retiredNames = map[string]string{
	"deadItem": "deadLetter", "Dying": "DeadLettering", "DyingBytes": "DeadLetteringBytes", "ImageTries": "ImageReturns",
	"Lane": "Sender", "pulse": "heartbeat", "starve": "blockByChannel", "stall": "blockByOutput",
}

// retiredIn are words that have their one meaning elsewhere, by the folders whose identifiers once had them for
// something else. otherWords contain them by chance.
var (
	retiredIn = map[string]map[string]string{
		"internal/protocol/amqp091/channel": {"outbox": "write queue, or flush list"},
		"internal/storage/seglog":           {"claim": "idle batch", "mark": "checkpoint", "page": "sector"},
		"internal/storage/store":            {"mark": "checkpoint"},
		"internal/storage/vfs":              {"block": "sector", "page": "sector"},
	}
	otherWords = strings.NewReplacer("benchmark", "", "wouldblock", "")
)

// checkRetired looks at identifiers and comments. Strings may say what users wrote.
func checkRetired(tree []*source) (found []finding) {
	for _, s := range tree {
		if s.under("internal/testkit/tidy") {
			continue
		}
		check := func(text string, pos token.Pos) {
			if word := retiredWord.FindString(text); word != "" {
				found = append(found, finding{place: s.path, message: fmt.Sprintf(
					"%s: %q: this project says %q (docs/glossary.md)", s.at(pos), word, retired[strings.ToLower(word)])})
			}
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok {
				check(id.Name, id.Pos())
				for word, better := range retiredIn[s.dir] {
					if strings.Contains(otherWords.Replace(strings.ToLower(id.Name)), word) {
						found = append(found, finding{place: s.path, message: fmt.Sprintf(
							"%s: %s: %q means something else, this package says %q (docs/glossary.md)", s.at(id.Pos()), id.Name, word, better)})
					}
				}
				if better := retiredNames[id.Name]; better != "" {
					found = append(found, finding{place: s.path, message: fmt.Sprintf("%s: %s: this project says %s", s.at(id.Pos()), id.Name, better)})
				}
			}
			return true
		})
		for _, group := range s.ast.Comments {
			for _, c := range group.List {
				check(c.Text, c.Pos())
			}
		}
	}
	return found
}
