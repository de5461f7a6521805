package ctl

import (
	"strings"
	"testing"
)

// A spreadsheet that opens the CSV shows names as text, and numbers as numbers.
func TestCSVHasNoFormulas(t *testing.T) {
	var out strings.Builder
	rows := [][]any{{"=1+1", -1}, {"+1", 0}, {"-x", 1}, {"@a", 2}, {" =1", 3}, {"a=b", 4}, {"", 5}}
	if err := (&output{formatter: "csv"}).print(&out, table{[]string{"name", "n"}, rows}); err != nil {
		t.Fatal(err)
	}
	if want := "name,n\n'=1+1,-1\n'+1,0\n'-x,1\n'@a,2\n' =1,3\na=b,4\n,5\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}
