package script

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestScript(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.txt")
	text := "# a comment\nsay one two\n= one\n= two\n\nsay\n# -> x\n= # -> x\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var ran []string
	Files(t, filepath.Join(filepath.Dir(path), "*.txt"), func(*testing.T) Command {
		return func(line string) []string {
			ran = append(ran, line)
			if words, ok := strings.CutPrefix(line, "say"); ok {
				return strings.Fields(words)
			}
			return []string{line}
		}
	})
	if got := strings.Join(ran, "|"); got != "say one two|say|# -> x" {
		t.Errorf("ran %s", got)
	}
}
