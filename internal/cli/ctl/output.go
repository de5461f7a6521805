package ctl

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
)

// Formatters returns the values of --formatter, with rabbitmqctl's names.
func Formatters() []string { return []string{"table", "pretty_table", "json", "csv"} }

// output says how to print results.
type output struct {
	formatter string
	json      bool
	quiet     bool // no messages about what was done
	silent    bool // no column names either
	noHeaders bool
}

func (o *output) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.formatter, "formatter", "table", "print lists as "+strings.Join(Formatters(), ", "))
	f.BoolVar(&o.json, "json", false, "the same as --formatter json")
	f.BoolVarP(&o.quiet, "quiet", "q", false, "print no messages about changes")
	f.BoolVarP(&o.silent, "silent", "s", false, "print neither messages about changes nor column names")
	f.BoolVar(&o.noHeaders, "no-table-headers", false, "print no column names")
}

func (o *output) check(cmd *cobra.Command) error {
	if o.json {
		o.formatter = "json"
	}
	for _, known := range Formatters() {
		if o.formatter == known {
			return nil
		}
	}
	return command.Usagef(cmd, "--formatter: %q is not one of %s", o.formatter, strings.Join(Formatters(), ", "))
}

// table is a list to print. Its values come from the API's JSON, with json.Number for
// numbers.
type table struct {
	columns []string
	rows    [][]any
}

// print prints a list. Like rabbitmqctl, it prints nothing for an empty list, except as
// JSON.
func (o *output) print(w io.Writer, t table) error {
	if o.formatter == "json" {
		return printJSON(w, t)
	}
	if len(t.rows) == 0 {
		return nil
	}
	var lines [][]string
	if !o.silent && !o.noHeaders {
		lines = append(lines, t.columns)
	}
	for _, row := range t.rows {
		line := make([]string, len(row))
		for i, v := range row {
			line[i] = cell(v)
			if _, isText := v.(string); isText && o.formatter == "csv" {
				line[i] = noFormula(line[i])
			}
		}
		lines = append(lines, line)
	}
	var text strings.Builder
	switch {
	case o.formatter == "csv":
		records := csv.NewWriter(&text)
		if err := records.WriteAll(lines); err != nil {
			return fmt.Errorf("cannot write CSV: %w", err)
		}
	case o.formatter == "pretty_table":
		boxed(&text, lines, !o.silent && !o.noHeaders)
	case stdio.IsTerminal(w):
		aligned(&text, lines)
	default:
		for _, line := range lines {
			text.WriteString(strings.Join(line, "\t") + "\n")
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// noFormula puts an apostrophe before a text that a spreadsheet would run as a formula, because other
// people choose the names.
func noFormula(s string) string {
	if first := strings.TrimSpace(s); first != "" && strings.ContainsRune("=+-@", rune(first[0])) {
		return "'" + s
	}
	return s
}

// printJSON prints an array with one object per row, each on its own line. The members
// are in the order of the columns.
func printJSON(w io.Writer, t table) error {
	var text bytes.Buffer
	text.WriteString("[")
	for i, row := range t.rows {
		text.WriteString(map[bool]string{true: "\n{", false: ",\n{"}[i == 0])
		for j, v := range row {
			if j > 0 {
				text.WriteByte(',')
			}
			text.WriteString(compact(t.columns[j]) + ":" + compact(v))
		}
		text.WriteByte('}')
	}
	text.WriteString("\n]\n")
	_, err := w.Write(text.Bytes())
	return err
}

// compact returns a value as JSON in one line.
func compact(v any) string {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return "null" // the value cannot have come from JSON
	}
	return strings.TrimSuffix(text.String(), "\n")
}

// cell formats a value for one line. A list of names looks as in rabbitmqctl, other
// structures become JSON.
func cell(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return printable(v)
	case []any:
		names := make([]string, len(v))
		for i, item := range v {
			name, isText := item.(string)
			if !isText {
				return compact(v)
			}
			names[i] = printable(name)
		}
		return "[" + strings.Join(names, ", ") + "]"
	case map[string]any:
		return compact(v)
	}
	return fmt.Sprint(v)
}

// printable escapes characters that would break the line or control the terminal, because
// other people choose the names.
func printable(s string) string {
	odd := func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }
	if !strings.ContainsFunc(s, odd) {
		return s
	}
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

// widths returns the width of each column.
func widths(lines [][]string) []int {
	most := make([]int, len(lines[0]))
	for _, line := range lines {
		for i, text := range line {
			most[i] = max(most[i], utf8.RuneCountInString(text))
		}
	}
	return most
}

func pad(text string, width int) string {
	return text + strings.Repeat(" ", width-utf8.RuneCountInString(text))
}

// aligned writes the columns aligned, for people.
func aligned(b *strings.Builder, lines [][]string) {
	most := widths(lines)
	for _, line := range lines {
		var row strings.Builder
		for i, text := range line {
			row.WriteString(pad(text, most[i]) + "  ")
		}
		b.WriteString(strings.TrimRight(row.String(), " ") + "\n")
	}
}

// boxed draws lines around the cells.
func boxed(b *strings.Builder, lines [][]string, headers bool) {
	most := widths(lines)
	rule := func(left, between, right string) {
		for i, width := range most {
			b.WriteString(map[bool]string{true: left, false: between}[i == 0] + strings.Repeat("─", width+2))
		}
		b.WriteString(right + "\n")
	}
	rule("┌", "┬", "┐")
	for i, line := range lines {
		if i == 1 && headers {
			rule("├", "┼", "┤")
		}
		for j, text := range line {
			b.WriteString("│ " + pad(text, most[j]) + " ")
		}
		b.WriteString("│\n")
	}
	rule("└", "┴", "┘")
}
