package cli_test

import (
	"os"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli/clitest"
)

func TestDumpTellsNotesFromDeaths(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../protocol/amqp091/channel/testdata/data-v4-format3-notes")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ flags, want, not string }{
		{"--type note", " note source#0 arrived-in=roomy priority=1\n", "died"},
		{"--type note --queue parked", " note parked parking=true\n", "turns"},
		{"--queue turns", " turns era=0 ends-before=2\n", "died"},
		{"--type died", " died source#0 priority=1 died=rejected\n", "note"},
		{"--type died --queue keyed", " died=holding\n", "unknown"},
		{"--json --queue source", `"kind":"arrival","priority":1,"position":0,"value":"4","target":"roomy"`, "parking"},
		{"--type binding", `source="passing" name="" key="" to something that does not survive a restart`, "note"},
	} {
		got := clitest.Run(t, "", append([]string{"dump", dir}, strings.Fields(c.flags)...)...)
		if !strings.Contains(got.Stdout, c.want) || strings.Contains(got.Stdout, c.not) {
			t.Errorf("%s: want %q and no %q in %+v", c.flags, c.want, c.not, got)
		}
	}
}
