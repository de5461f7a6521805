package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// entry is a line of the menu.
type entry struct {
	Title, To string
	Here      bool
}

type group struct {
	Title   string
	Entries []entry
}

// groups says where pages are in the menu. A page that is not here comes to the end, or to the
// others of its folder.
var groups = []struct{ title, pages string }{
	{"Start", "README docs/start/install docs/start/first-steps docs/start/from-rabbitmq docs/start/compatibility docs/tutorial/README"},
	{"Use", "docs/use/exchanges docs/use/queues docs/use/streams docs/use/retries docs/use/dead-letters docs/use/shovels docs/use/stomp"},
	{"Run", "docs/run/configuration docs/run/security docs/run/logins docs/run/monitoring docs/run/durability docs/run/backup docs/run/upgrade docs/run/cluster"},
	{"Go", "docs/go/reliable docs/go/idempotency docs/go/production docs/go/embedding"},
	{"Reference", "docs/reference/commands docs/reference/http-api docs/reference/limits docs/reference/performance docs/reference/glossary CHANGELOG"},
	{"中文", "README.zh-CN docs/zh-CN/tutorial/README"},
	{"The project", "ARCHITECTURE CONTRIBUTING SECURITY docs/internals/README docs/internals/design/README"},
}

// menu is the menu as the page called here shows it.
func (s *site) menu(here string) (menu []group) {
	listed := map[string]bool{}
	line := func(name string) entry {
		return entry{Title: s.pages[name].title(), To: relative(here, address(name)), Here: name == here}
	}
	for _, g := range groups {
		shown := group{Title: g.title}
		for _, name := range strings.Fields(g.pages) {
			name += ".md"
			if s.pages[name] == nil {
				continue
			}
			listed[name] = true
			shown.Entries = append(shown.Entries, line(name))
			// The pages of a folder follow its first page while one of them is open.
			if path.Base(name) != "README.md" || path.Dir(name) == "." || path.Dir(name) != path.Dir(here) {
				continue
			}
			for _, other := range slices.Sorted(maps.Keys(s.pages)) {
				if path.Dir(other) == path.Dir(name) && other != name {
					shown.Entries = append(shown.Entries, line(other))
				}
			}
		}
		menu = append(menu, shown)
	}
	rest := group{Title: "More"}
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		if !listed[name] && !listed[path.Join(path.Dir(name), "README.md")] || !listed[name] && path.Dir(name) == "." {
			rest.Entries = append(rest.Entries, line(name))
		}
	}
	if len(rest.Entries) > 0 {
		menu = append(menu, rest)
	}
	return menu
}
