package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// readPages returns README.md and every file that its links lead to, directly or through other pages.
// They keep their paths in the repository, so that no link in an archive or a package is dead.
func readPages(source fs.FS) ([]file, error) {
	block := regexp.MustCompile("(?ms)^```.*?^```$")
	link := regexp.MustCompile(`\]\(([^)#:\s]+)(#[^)]*)?\)`)
	var pages []file
	names := []string{"README.md"}
	for i := 0; i < len(names); i++ {
		name := names[i]
		data, err := fs.ReadFile(source, name)
		if err != nil {
			return nil, fmt.Errorf("a page of the manual links to %s: %w", name, err)
		}
		pages = append(pages, file{name: name, mode: 0o644, data: data})
		if path.Ext(name) != ".md" {
			continue
		}
		for _, m := range link.FindAllSubmatch(block.ReplaceAll(data, nil), -1) {
			if to := path.Join(path.Dir(name), string(m[1])); !slices.Contains(names, to) {
				names = append(names, to)
			}
		}
	}
	slices.SortFunc(pages, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return pages, nil
}
