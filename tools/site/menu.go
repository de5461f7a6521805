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
	{"Start", "README docs/getting-started docs/coming-from-rabbitmq docs/install docs/tutorial/README docs/migrating"},
	{"Run a broker", "docs/configuration docs/security docs/backends docs/tls docs/policies docs/durability docs/backup docs/cluster docs/shovels docs/moving " +
		"docs/web docs/management docs/ctl docs/cli docs/doctor docs/retries docs/parking docs/systemd docs/limits"},
	{"Write programs", "docs/reliable docs/idempotency docs/dead-letters docs/topology docs/telemetry docs/embedding docs/testing"},
	{"Look up", "docs/compatibility docs/exchanges docs/queue-arguments docs/fair-queues docs/streams docs/api docs/guarantees docs/glossary CHANGELOG"},
	{"Figures", "bench/README docs/bench docs/performance"},
	{"中文", "README.zh-CN docs/zh-CN/tutorial/README"},
	{"The project", "ARCHITECTURE CONTRIBUTING SECURITY docs/design/README docs/format/log docs/format/store docs/format/streams docs/format/cluster"},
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
