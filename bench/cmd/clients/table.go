package main

import (
	"fmt"
	"slices"
	"strings"
)

// result is what one run has measured.
type result struct {
	in, out float64 // messages per second
	micros  float64 // the broker's processor time for each delivered message
	bytes   float64
}

// cell has the runs of one row with one broker.
type cell struct {
	results []result
	failed  bool
}

func rate(r result) string      { return fmt.Sprintf("%.1f k/s", r.out/1000) }
func inAndOut(r result) string  { return fmt.Sprintf("%.1f k/s in, %s out", r.in/1000, rate(r)) }
func megabytes(r result) string { return fmt.Sprintf("%.0f MB", r.bytes/1e6) }

// median has the median of each figure.
func (c cell) median() result {
	of := func(figure func(result) float64) float64 {
		var all []float64
		for _, r := range c.results {
			all = append(all, figure(r))
		}
		slices.Sort(all)
		return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
	}
	return result{
		in: of(func(r result) float64 { return r.in }), out: of(func(r result) float64 { return r.out }),
		micros: of(func(r result) float64 { return r.micros }), bytes: of(func(r result) float64 { return r.bytes }),
	}
}

// table writes the rows in Markdown. other is the name of the second broker.
func table(rows []*row, other string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| | WarrenMQ | µs | %s | µs |\n|---|--:|--:|--:|--:|\n", other)
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s |", r.title)
		for _, c := range r.cells {
			text, micros := "", ""
			if c.failed {
				text = "failed"
			} else if len(c.results) > 0 {
				m := c.median()
				if text = r.text(m); m.micros > 0 {
					micros = fmt.Sprintf("%.1f", m.micros)
				}
			}
			fmt.Fprintf(&b, " %s | %s |", text, micros)
		}
		b.WriteString("\n")
	}
	return b.String()
}
