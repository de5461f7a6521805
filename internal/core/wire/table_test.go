package wire

import (
	"strings"
	"testing"
)

func TestQuotedEscapes(t *testing.T) {
	want := `type 3, all octets = <<"\b\t\n\v\f\r\e` + "\xa0\xff~ " + `">>`
	if got := FrameText(3, []byte("\b\t\n\v\f\r\x1b\xa0\xff~ ")); got != want {
		t.Errorf("got %q", got)
	}
	if got := FrameText(3, []byte(strings.Repeat("a", 17))); got != `type 3, first 16 octets = <<"aaaaaaaaaaaaaaaa">>` {
		t.Errorf("got %q", got)
	}
}
