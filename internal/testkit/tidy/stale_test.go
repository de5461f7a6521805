package tidy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// checkStale finds what stands in the lattice and is not needed: a pair of names of
// which the upper does not import the lower, and whose removal would forbid no
// import either. Without it a line outlives the import that it was for, and allows
// that import to anybody who comes later.
func checkStale(tree []*source, l *lattice) (found []finding) {
	direct := map[string]map[string]bool{} // node of the importer -> what it imports
	for _, s := range tree {
		if s.isTest || s.isTool {
			continue
		}
		node, _ := l.node(s.dir)
		if direct[node] == nil {
			direct[node] = map[string]bool{}
		}
		for importPath := range s.imports() {
			direct[node][strings.TrimPrefix(importPath, modulePath+"/")] = true
		}
	}
	clean := len(checkImports(tree, l)) == 0
	for upper, lowers := range l.below {
		for i, lower := range lowers {
			if lower == "NONE" || lower == "ALL" || uses(direct[upper], lower) {
				continue
			}
			without := *l
			without.below = map[string][]string{}
			for k, v := range l.below {
				without.below[k] = v
			}
			without.below[upper] = slices.Delete(slices.Clone(lowers), i, i+1)
			if clean && len(checkImports(tree, &without)) == 0 {
				found = append(found, finding{place: lower + "<" + upper, message: fmt.Sprintf(
					"internal/testkit/tidy/lattice.txt: %s may import %s, but does not: remove it from the line", upper, lower)})
			}
		}
	}
	return found
}

// uses reports whether any of the imports is the package or module, or below it.
func uses(imports map[string]bool, lower string) bool {
	for target := range imports {
		if inFolder(target, lower) {
			return true
		}
	}
	return false
}

func TestNoLineIsStale(t *testing.T) {
	for _, f := range checkStale(tree(t), mustLattice(latticeText)) {
		t.Error(f.message)
	}
}

// Of three lines one is used, one is needed for what is reached through it, and one
// has outlived its import.
func TestStaleLinesAreFound(t *testing.T) {
	l := mustLattice("NONE < low, other\nlow < middle\nmiddle < high\nother < high\nexample.com/module < high, middle")
	sources := []*source{
		parse(t, "low/a.go", "package low"),
		parse(t, "other/a.go", "package other"),
		parse(t, "middle/a.go", `package middle; import "example.com/module/inner"`),
		parse(t, "high/a.go", `package high; import "github.com/warrenmq/warren/low"`),
	}
	var got []string
	for _, f := range checkStale(sources, l) {
		got = append(got, f.place)
	}
	slices.Sort(got)
	if want := []string{"example.com/module<high", "other<high"}; !slices.Equal(got, want) {
		t.Errorf("stale are %q, want %q", got, want)
	}
}
