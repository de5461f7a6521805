package reliabletest

import (
	"strings"

	"github.com/warrenmq/warren/internal/platform/linediff"
)

// maxDiffLines bounds the table for the comparison. In longer lists, only equal lines at the
// beginning and at the end are recognized.
const maxDiffLines = 1000

// difference shows which lines to remove from want (-) and to add (+) to get have. It leaves out
// long runs of equal lines.
func difference(want, have []string) string {
	lines := linediff.Compare(want, have, maxDiffLines*maxDiffLines)
	for i, line := range lines {
		lines[i] = line[:2] + shorten(line[2:])
	}
	return strings.Join(fold(lines), "\n")
}

// fold leaves out equal lines that are more than three lines away from a difference.
func fold(lines []string) (out []string) {
	const around = 3
	near := func(at int) bool {
		for i := max(0, at-around); i <= min(len(lines)-1, at+around); i++ {
			if !strings.HasPrefix(lines[i], "  ") {
				return true
			}
		}
		return false
	}
	left := false
	for i, line := range lines {
		switch {
		case near(i):
			out, left = append(out, line), false
		case !left:
			out, left = append(out, "  …"), true
		}
	}
	return out
}
