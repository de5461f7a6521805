package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestArchiveHasTheManual: an archive has every page, and the files that pages link to or tell users to install.
func TestArchiveHasTheManual(t *testing.T) {
	r := &release{source: "../..", work: t.TempDir()}
	check(t, r.makeShared())
	want := []string{"README.md", "README.zh-CN.md", "CHANGELOG.md", "LICENSE", serviceFile, "docs/" + serviceFile, "docs/pictures/overview.png"}
	check(t, filepath.WalkDir("../../docs", func(name string, _ os.DirEntry, err error) error {
		if filepath.Ext(name) == ".md" {
			want = append(want, strings.TrimPrefix(filepath.ToSlash(name), "../../"))
		}
		return err
	}))
	for _, name := range want {
		if len(r.shared(name)) == 0 {
			t.Errorf("an archive lacks %s: can it be reached from README.md?", name)
		}
	}
	seen := map[string]bool{}
	for _, f := range r.share {
		if seen[f.name] {
			t.Errorf("an archive has %s twice", f.name)
		}
		seen[f.name] = true
	}
}

func TestReadPages(t *testing.T) {
	source := fstest.MapFS{
		"README.md": {Data: []byte("[a](a/b.md#x) [web](https://example.com/) [here](#top)\n```go\nf[int](x)\n```\n")},
		"a/b.md":    {Data: []byte("[back](../README.md) ![picture](c.png)")},
		"a/c.png":   {Data: []byte("[no page](d)")},
		"a/else.md": {},
	}
	pages, err := readPages(source)
	check(t, err)
	var names []string
	for _, p := range pages {
		names = append(names, p.name)
	}
	if want := []string{"README.md", "a/b.md", "a/c.png"}; !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
	delete(source, "a/c.png")
	if _, err := readPages(source); err == nil || !strings.Contains(err.Error(), "a/c.png") {
		t.Errorf("a dead link gives %v", err)
	}
}
