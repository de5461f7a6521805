package promises

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// surface is what others can rely on: for each subject, such as a command or a request, a set of items without
// spaces. In a file, a line has a subject, a tab, and its items.
type surface map[string]map[string]bool

func (s surface) add(subject string, items ...string) {
	if s[subject] == nil {
		s[subject] = map[string]bool{}
	}
	for _, item := range items {
		s[subject][strings.Join(strings.Fields(item), "_")] = true
	}
}

func (s surface) String() string {
	var b strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(&b, "%s\t%s\n", subject, strings.Join(slices.Sorted(maps.Keys(s[subject])), " "))
	}
	return b.String()
}

func readSurface(path string) surface {
	s := surface{}
	for line := range strings.Lines(string(must(os.ReadFile(path)))) {
		subject, items, _ := strings.Cut(line, "\t")
		s.add(subject, strings.Fields(items)...)
	}
	return s
}

// lacks returns the items of a subject that old has and s has not. A member that was null may have any type.
func (s surface) lacks(old surface, subject string) (lost []string) {
	for _, item := range slices.Sorted(maps.Keys(old[subject])) {
		found := s[subject][item]
		if member, ok := strings.CutSuffix(item, ":null"); ok {
			for _, kind := range []string{"object", "array", "string", "number", "bool"} {
				found = found || s[subject][member+":"+kind]
			}
		}
		if !found {
			lost = append(lost, item)
		}
	}
	return lost
}

// members lists the path and type of each value in a text of JSON values, as in $.items[].name:string.
func members(text string) (items []string) {
	var walk func(path string, v any)
	walk = func(path string, v any) {
		kind := "null"
		switch v := v.(type) {
		case map[string]any:
			kind = "object"
			for name, member := range v {
				walk(path+"."+name, member)
			}
		case []any:
			kind = "array"
			for _, element := range v {
				walk(path+"[]", element)
			}
		case string:
			kind = "string"
		case float64:
			kind = "number"
		case bool:
			kind = "bool"
		}
		items = append(items, path+":"+kind)
	}
	for d := json.NewDecoder(strings.NewReader(text)); ; {
		var v any
		if d.Decode(&v) != nil {
			return items
		}
		walk("$", v)
	}
}

// difference is a line of differences.txt.
type difference struct {
	line, release string
	subject, item *regexp.Regexp
	used          bool
}

// promise compares one kind of surface with that of each release.
type promise struct {
	t           *testing.T
	old         map[string]surface // by release
	differences []*difference
}

func newPromise(t *testing.T, kind string) *promise {
	p := &promise{t: t, old: map[string]surface{}}
	pattern := func(text string) *regexp.Regexp {
		return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(text), `\*`, ".*") + "$")
	}
	for _, line := range lines("differences.txt") {
		f := strings.Split(line, " | ")
		if len(f) != 5 || !slices.Contains([]string{"go", "commands", "settings", "answers"}, f[0]) {
			t.Fatalf("differences.txt: want KIND | RELEASE | SUBJECT | ITEM | REASON, got %q", line)
		}
		if f[0] == kind {
			p.differences = append(p.differences, &difference{line: line, release: f[1], subject: pattern(f[2]), item: pattern(f[3])})
		}
	}
	return p
}

// recordedPromise reads the recordings of a kind. probe makes those that are missing, if run.sh asks for that.
func recordedPromise(t *testing.T, kind string, probe func(*testing.T, program) surface) *promise {
	p := newPromise(t, kind)
	for _, release := range releases {
		path := filepath.Join("testdata", "recorded", release+"-"+kind+".txt")
		if toRecord(path) {
			t.Run("record "+release, func(t *testing.T) {
				check(os.WriteFile(path, []byte(probe(t, builtFrom(release)).String()), 0o644))
			})
		}
		if p.old[release] = readSurface(path); len(p.old[release]) == 0 {
			t.Fatalf("%s is empty", path)
		}
	}
	return p
}

func (p *promise) explanation(release, subject, item string) *difference {
	for _, d := range p.differences {
		if d.release == release && d.subject.MatchString(subject) && d.item.MatchString(item) {
			return d
		}
	}
	return nil
}

// holds reports whether a subject has all that the releases had, except for the known differences.
func (p *promise) holds(now surface, subject string) bool {
	for release, old := range p.old {
		for _, item := range now.lacks(old, subject) {
			if p.explanation(release, subject, item) == nil {
				return false
			}
		}
	}
	return true
}

// broken reports items that have changed since a release, unless differences.txt explains them.
func (p *promise) broken(release, subject string, items []string) {
	p.t.Helper()
	items = slices.DeleteFunc(items, func(item string) bool {
		d := p.explanation(release, subject, item)
		if d != nil {
			d.used = true
		}
		return d != nil
	})
	if len(items) > 0 {
		p.t.Errorf("%s: since %s, lost or changed:\n%s", subject, release, strings.Join(items, "\n"))
	}
}

func (p *promise) refuseStaleLines() {
	p.t.Helper()
	for _, d := range p.differences {
		if !d.used {
			p.t.Errorf("differences.txt: this line covers nothing, remove it: %s", d.line)
		}
	}
}

func (p *promise) compare(now surface) {
	p.t.Helper()
	for _, release := range releases {
		for _, subject := range slices.Sorted(maps.Keys(p.old[release])) {
			p.broken(release, subject, now.lacks(p.old[release], subject))
		}
	}
	p.refuseStaleLines()
}

// lines are those of a file without empty lines and comments.
func lines(path string) (all []string) {
	for line := range strings.Lines(string(must(os.ReadFile(path)))) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}
