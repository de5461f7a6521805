package serve

import (
	"fmt"
	"slices"
	"testing"
)

func TestOnlyUnchangedPagesOfTheProgramAreUnmapped(t *testing.T) {
	smaps := ""
	for i, m := range []struct {
		rights, file       string
		anonymous, swapped int
	}{
		{"r-xp", "/opt/my warren", 0, 0},
		{"r--p", "/opt/my warren", 4, 0}, // relocated
		{"r--p", "/opt/my warren", 0, 4},
		{"rw-p", "/opt/my warren", 0, 0},
		{"r--p", "/lib/other", 0, 0},
		{"r--p", "", 0, 0},
		{"r--p", "/opt/my warren", 0, 0},
	} {
		smaps += fmt.Sprintf("%d000-%d000 %s 00000000 fe:00 7   %s\nAnonymous: %d kB\nSwap: %d kB\nVmFlags: rd mr\n", i+1, i+2, m.rights, m.file, m.anonymous, m.swapped)
	}
	if got, want := unchangedMappings(smaps, "/opt/my warren"), []mapping{{0x1000, 0x2000}, {0x7000, 0x8000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}
