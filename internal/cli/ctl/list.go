package ctl

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/platform/nearest"
)

// list describes the output of a list_… verb.
type list struct {
	// columns are the columns that can be chosen. Each is "name", or "name=path" if the
	// API uses another name. In a path, dots separate the names of nested objects.
	columns string
	// initial are the columns that are printed if none is chosen; "" means all.
	initial string
	// json are the columns whose values are always printed as JSON.
	json []string
	// long: the list can be long, so it is read page by page, with only the columns that
	// are needed.
	long bool
	// flags are the verb's own, by which only selects objects. Nil selects all. It sees the
	// columns that are asked for, and state, node and protocol.
	flags []flag
	only  func(*call) (func(mgmtclient.Object) bool, error)
}

// column is a column of a list.
type column struct {
	name, path string
	json       bool
}

func (l *list) all() []column {
	var all []column
	for _, text := range strings.Fields(l.columns) {
		name, path, renamed := strings.Cut(text, "=")
		if !renamed {
			path = name
		}
		all = append(all, column{name, path, slices.Contains(l.json, name)})
	}
	return all
}

// chosen returns the columns that the command line names. A name with a dot is a path in
// the API's own answer, such as message_stats.publish_details.rate.
func (l *list) chosen(c *call) ([]column, error) {
	all := l.all()
	names := c.args
	if len(names) == 0 {
		names = strings.Fields(l.initial)
	}
	if len(names) == 0 {
		return all, nil
	}
	var chosen []column
	for _, name := range names {
		i := slices.IndexFunc(all, func(c column) bool { return c.name == name })
		switch {
		case i >= 0:
			chosen = append(chosen, all[i])
		case strings.Contains(name, "."):
			chosen = append(chosen, column{name: name, path: name})
		default:
			known := make([]string, len(all))
			for i, c := range all {
				known[i] = c.name
			}
			text := fmt.Sprintf("no column is called %q: ", name)
			if near := nearest.Word(name, known); near != "" {
				text += fmt.Sprintf("did you mean %q? ", near)
			}
			return nil, c.usage("%sthere are %s", text, strings.Join(known, " "))
		}
	}
	return chosen, nil
}

// verb makes a list_… verb whose arguments are columns. from returns the path of the
// list. edit, if not nil, changes each object before it is printed.
func (l *list) verb(name, short, differs string, from func(*call) string, edit func(mgmtclient.Object)) Verb {
	return Verb{Name: name, Args: "[COLUMN]...", Short: short, Differs: differs, Columns: l.names(), flags: l.flags, run: func(c *call) error {
		chosen, err := l.chosen(c)
		if err != nil {
			return err
		}
		var keep func(mgmtclient.Object) bool
		needed := chosen
		if l.only != nil {
			if keep, err = l.only(c); err != nil {
				return err
			}
		}
		if keep != nil {
			needed = append(slices.Clone(chosen), column{path: "state"}, column{path: "node"}, column{path: "protocol"})
		}
		var objects []mgmtclient.Object
		if l.long {
			objects, err = c.api.PagedObjects(c.ctx(), from(c), url.Values{"columns": {paths(needed)}})
		} else {
			objects, err = c.api.Objects(c.ctx(), from(c))
		}
		if err != nil {
			return c.noVHost(err)
		}
		if keep != nil {
			objects = slices.DeleteFunc(objects, func(o mgmtclient.Object) bool { return !keep(o) })
		}
		if edit != nil {
			for _, o := range objects {
				edit(o)
			}
		}
		return c.print(chosen, objects)
	}}
}

func (l *list) names() []string {
	var names []string
	for _, c := range l.all() {
		names = append(names, c.name)
	}
	return names
}

func paths(columns []column) string {
	distinct := map[string]bool{}
	for _, c := range columns {
		distinct[c.path] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(distinct)), ",")
}

// print prints the given columns of a list.
func (c *call) print(columns []column, objects []mgmtclient.Object) error {
	t := table{}
	for _, column := range columns {
		t.columns = append(t.columns, column.name)
	}
	for _, o := range objects {
		row := make([]any, len(columns))
		for i, column := range columns {
			row[i] = o.Member(column.path)
			if column.json && c.output.formatter != "json" {
				row[i] = compact(row[i])
			}
			if column.name == "client_properties" && c.asRabbit && c.output.formatter != "json" {
				row[i] = erlangTerm(row[i])
			}
		}
		t.rows = append(t.rows, row)
	}
	return c.output.print(c.cmd.OutOrStdout(), t)
}

// printAll prints all columns of a list.
func (c *call) printAll(l *list, objects []mgmtclient.Object) error { return c.print(l.all(), objects) }

// noVHost explains a 404 for an object in the virtual host.
func (c *call) noVHost(err error) error {
	return missing(err, "there is no virtual host %q: see warren ctl list_vhosts", c.vhost)
}
