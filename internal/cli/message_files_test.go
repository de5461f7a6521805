package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
)

func TestPublishJSONAsEditorsSaveIt(t *testing.T) {
	b := clitest.NewBench(t)
	clitest.Run(t, "\ufeff{\"body\":\"a\"}\r\n\r\n{\"body\":\"b\"}\n \n\n", "publish", "--json", "-q", b.Queue).Want(t, command.ExitOK, "", "2 messages confirmed\n")
	got := clitest.Run(t, "\n{\"body\":\"caf\xe9\"}\n", "publish", "--json", "-q", b.Queue)
	if got.Code == command.ExitOK || !strings.Contains(got.Stderr, "line 2: not published: not UTF-8") {
		t.Errorf("Latin-1: %+v", got)
	}
	if got := b.Bodies(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
	}
}

func TestAnEmptyDefinitionsFileIsAnError(t *testing.T) {
	for _, verb := range []string{"check", "import"} {
		if got := clitest.Run(t, "\n", "definitions", verb, "-"); got.Code == command.ExitOK || !strings.Contains(got.Stderr, "the file is empty") {
			t.Errorf("%s: %+v", verb, got)
		}
	}
}
