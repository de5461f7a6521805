package checks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Group counts the findings of one check that have the same severity.
type Group struct {
	Check    string   `json:"check"`
	Severity Severity `json:"severity"`
	Count    int      `json:"count"`
}

// shownOfGroup is how many findings of a group the text shows. The JSON form contains all
// of them.
const shownOfGroup = 20

// finish sorts the findings, the worst first, and counts them.
func (r *Report) finish() {
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Severity.rank(), b.Severity.rank()), strings.Compare(a.Check, b.Check),
			strings.Compare(a.VHost, b.VHost), strings.Compare(a.Object, b.Object))
	})
	r.Summary = []Group{}
	for _, group := range r.groups() {
		r.Summary = append(r.Summary, Group{group[0].Check, group[0].Severity, len(group)})
	}
}

// Shorten keeps at most limit findings of each kind. The summary still counts them all.
func (r *Report) Shorten(limit int) {
	kept := []Finding{}
	for _, group := range r.groups() {
		kept = append(kept, group[:min(limit, len(group))]...)
	}
	r.Findings = kept
}

// groups returns the sorted findings, grouped by severity and check.
func (r *Report) groups() (list [][]Finding) {
	for i, f := range r.Findings {
		if i == 0 || f.Check != r.Findings[i-1].Check || f.Severity != r.Findings[i-1].Severity {
			list = append(list, nil)
		}
		list[len(list)-1] = append(list[len(list)-1], f)
	}
	return list
}

// Text returns the report as text: a summary with a line for each kind of finding, then
// the findings by kind, then what was not examined.
func (r *Report) Text() string {
	var b strings.Builder
	n := "no findings"
	if len(r.Findings) > 0 {
		n = count(len(r.Findings), "finding")
	}
	fmt.Fprintf(&b, "%s %s: %s in %s\n", r.Product, r.Version, n, r.Examined)
	width := 0
	for _, g := range r.Summary {
		width = max(width, len(g.Check))
	}
	for _, g := range r.Summary {
		fmt.Fprintf(&b, "  %4d  %-9s  %-*s  %s\n", g.Count, g.Severity, width, g.Check, nameOf(g.Check))
	}
	for _, group := range r.groups() {
		writeGroup(&b, group)
	}
	if len(r.Findings) > 0 && len(r.Unexamined) > 0 {
		b.WriteString("\n")
	}
	for _, u := range r.Unexamined {
		fmt.Fprintf(&b, "not examined: %s\n", u)
	}
	return b.String()
}

// writeGroup writes once what the findings of a group have in common, and then each
// finding.
func writeGroup(b *strings.Builder, group []Finding) {
	first := group[0]
	fmt.Fprintf(b, "\n%s: %s (%s)\n", strings.ToUpper(string(first.Severity)), first.Check, nameOf(first.Check))
	same := func(of func(Finding) string) bool {
		return !slices.ContainsFunc(group, func(f Finding) bool { return of(f) != of(first) })
	}
	sameLost := same(func(f Finding) string { return f.Lost })
	sameMend := len(group) > 1 && same(func(f Finding) string { return f.Mend })
	if sameLost {
		fmt.Fprintf(b, "  impact %s\n", first.Lost)
	}
	if sameMend {
		fmt.Fprintf(b, "  fix    %s\n", visible(first.Mend))
	}
	for i, f := range group {
		if i == shownOfGroup {
			fmt.Fprintf(b, "  and %d more: --json shows them all\n", len(group)-i)
			return
		}
		fmt.Fprintf(b, "  where  %s in virtual host %s\n    seen   %s\n", visible(f.Object), visible(f.VHost), visible(f.Seen))
		if !sameLost {
			fmt.Fprintf(b, "    impact %s\n", f.Lost)
		}
		if !sameMend {
			fmt.Fprintf(b, "    fix    %s\n", visible(f.Mend))
		}
	}
}
