package promises

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestGoAPI compares each public package of a release with today's. Packages are compared one by one, because one
// may move to another module and keep its import path.
func TestGoAPI(t *testing.T) {
	if history == "" {
		t.Skip("needs the history and apidiff: test/promises/run.sh")
	}
	t.Parallel()
	run := func(dir string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), apidiff, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("apidiff %v in %s: %v\n%s", args, dir, err, out)
		}
		return string(out)
	}
	p, exports := newPromise(t, "go"), t.TempDir()
	// export returns the file with the API of the package in dir. It writes the file if that is missing.
	export := func(dir, file string) string {
		if _, err := os.Stat(file); err != nil {
			run(dir, "-w", file, ".")
		}
		return file
	}
	for _, release := range releases {
		tree := filepath.Join(history, release)
		for _, pkg := range publicPackages(t, tree) {
			name := strings.ReplaceAll(pkg, "/", ".") + ".api"
			old := export(filepath.Join(tree, pkg), filepath.Join(tree, name))
			now := export(filepath.Join("..", "..", pkg), filepath.Join(exports, name))
			var changes []string
			for line := range strings.Lines(run(".", "-incompatible", old, now)) {
				changes = append(changes, strings.TrimSpace(strings.TrimPrefix(line, "- ")))
			}
			p.broken(release, pkg, changes)
		}
	}
	p.refuseStaleLines()
}

// publicPackages are those that programs import. What is in test, bench and tools serves only this repository.
func publicPackages(t *testing.T, tree string) (all []string) {
	for _, top := range []string{"broker", "brokertest", "reliable"} {
		check(fs.WalkDir(os.DirFS(tree), top, func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.Name() == "internal" || entry.Name() == "testdata":
				return fs.SkipDir
			case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !slices.Contains(all, path.Dir(name)):
				all = append(all, path.Dir(name))
			}
			return nil
		}))
	}
	t.Logf("%s: %v", filepath.Base(tree), all)
	return all
}
