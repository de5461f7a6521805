package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestLinks wants the files and headings to be there that pages link to.
func TestLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)\s]+)\)`)
	all := documents(t)
	found := 0
	for _, page := range all {
		for _, m := range link.FindAllStringSubmatch(withoutBlocks(readFile(t, filepath.Join(root, page))), -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			found++
			file, heading, _ := strings.Cut(m[1], "#")
			target := filepath.Join(root, filepath.Dir(page), file)
			if file == "" {
				target = filepath.Join(root, page)
			}
			info, err := os.Stat(target)
			switch {
			case err != nil:
				t.Errorf("%s links to %s: %v", page, m[1], err)
			case heading != "" && (info.IsDir() || !slices.Contains(headings(readFile(t, target)), heading)):
				t.Errorf("%s links to %s: there is no such heading", page, m[1])
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d links were found: are they still seen?", found)
	}
}

// TestPathsInSource wants every path below docs to be there that code, scripts, charts or the files of a release name.
func TestPathsInSource(t *testing.T) {
	path := regexp.MustCompile(`(?:[^\w/.-]|\.\./|/main/)(docs/[\w./-]*\w)(#[\w-]+)?`)
	kinds := []string{".go", ".sh", ".py", ".js", ".html", ".yaml", ".yml", ".tpl", ".toml", ".service", ".socket", ".txt", ""}
	found := 0
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !entry.Type().IsRegular(), !slices.Contains(kinds, filepath.Ext(name)),
			filepath.Ext(name) == "" && name != "Dockerfile" && name != ".ci/run", // not a program that was built here
			name == "tools/site/site_test.go":                                     // its pages are made up
			return nil
		}
		for _, m := range path.FindAllStringSubmatch(readFile(t, filepath.Join(root, name)), -1) {
			found++
			target := filepath.Join(root, m[1])
			if name == "tools/site/menu.go" {
				target += ".md"
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s names %s, which is not there", name, m[1])
			} else if m[2] != "" && !slices.Contains(headings(readFile(t, target)), m[2][1:]) {
				t.Errorf("%s names %s%s: there is no such heading", name, m[1], m[2])
			}
		}
		return nil
	})
	if err != nil || found < 30 {
		t.Errorf("%d paths were found, %v: are they still seen?", found, err)
	}
}

// TestShortPages keeps the pages short that everybody has to read.
func TestShortPages(t *testing.T) {
	for page, most := range map[string]int{"README.md": 900, "CHANGELOG.md": 1200} {
		if words := len(strings.Fields(readFile(t, filepath.Join(root, page)))); words > most {
			t.Errorf("%s has %d words, more than %d: move details to a page below docs", page, words, most)
		}
	}
}

// withoutBlocks takes the fenced code blocks out of a page.
func withoutBlocks(text string) string {
	var b strings.Builder
	inside := false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "```") {
			inside = !inside
		} else if !inside {
			b.WriteString(line)
		}
	}
	return b.String()
}

// headings are the anchors of a page, as GitHub makes them.
func headings(text string) (list []string) {
	for line := range strings.Lines(withoutBlocks(text)) {
		if title := strings.TrimLeft(line, "#"); title != line && strings.HasPrefix(title, " ") {
			anchor := strings.ToLower(strings.TrimSpace(title))
			anchor = regexp.MustCompile(`[^\p{L}\p{N}\- _]`).ReplaceAllString(anchor, "")
			list = append(list, strings.ReplaceAll(anchor, " ", "-"))
		}
	}
	return list
}
