// Package script runs text files as tests, so that they read like a specification:
// commands, each followed by the answers that are expected.
//
//	publish a b
//	= a is delivered
//	= b waits
//	# a comment
//
// A command gives any number of answers, in order. An answer that is missing in the
// script is a failure, so the script has to list all of them. Blank lines and lines that
// begin with "# " are ignored.
//
// Only tests import it. The test defines the commands, and they run on its own goroutine.
package script

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Command runs one line of a script and returns its answers.
type Command func(line string) (answers []string)

// Files runs every file that matches the pattern as a separate test. start creates the
// objects that the commands of one file work on.
func Files(t *testing.T, pattern string, start func(t *testing.T) Command) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts match %s: %v", pattern, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { File(t, path, start(t)) })
	}
}

// File runs one file.
func File(t *testing.T, path string, run Command) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	command, at := "", 0
	var got, want []string
	check := func() {
		if !slices.Equal(got, want) {
			t.Errorf("%s:%d: %s\n got: %s\nwant: %s", path, at, command, strings.Join(got, " | "), strings.Join(want, " | "))
		}
		got, want = nil, nil
	}
	for i, line := range strings.Split(string(data), "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line == "#" || strings.HasPrefix(line, "# ") && !strings.Contains(line, " -> "):
		case strings.HasPrefix(line, "="):
			if at == 0 {
				t.Fatalf("%s:%d: an answer without a command", path, i+1)
			}
			want = append(want, strings.TrimSpace(line[1:]))
		default:
			check()
			command, at = line, i+1
			got = run(line)
		}
	}
	check()
}
