package definitions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Outcome is what happened to an object of a file.
type Outcome string

// The outcomes. An import only takes effect if no object is Refused.
const (
	Made      Outcome = "made"
	Changed   Outcome = "changed"   // it existed, and now is as in the file
	Same      Outcome = "same"      // it existed and was the same
	Different Outcome = "different" // it exists, differs from the file, and stays as it is
	Kept      Outcome = "kept"      // it cannot be created here, but appears in later exports
	Ignored   Outcome = "ignored"   // RabbitMQ does not import it either, or a remark says why
	Refused   Outcome = "refused"   // it is invalid, so nothing is imported
	NotHere   Outcome = "missing"   // the file's broker has a feature that does not exist here, see Missing
)

func outcomes() []Outcome { return []Outcome{Made, Changed, Same, Different, Kept, Ignored, Refused} }

// Remark is an explanation about one object.
type Remark struct {
	Kind    string  `json:"kind"`            // in the singular: queue
	VHost   string  `json:"vhost,omitempty"` // "" for an object outside of virtual hosts
	Name    string  `json:"name"`
	Outcome Outcome `json:"outcome"`
	Why     string  `json:"reason"`
	words   string  // RabbitMQ's wording, if it is different
}

// String returns the remark in one line.
func (r Remark) String() string {
	s := fmt.Sprintf("%s: %s '%s'", r.Outcome, r.Kind, r.Name)
	if r.VHost != "" {
		s += fmt.Sprintf(" in vhost '%s'", r.VHost)
	}
	return s + ": " + r.Why
}

func singular(section string) string {
	if section == policies {
		return "policy"
	}
	return strings.ReplaceAll(strings.TrimSuffix(section, "s"), "_", " ")
}

// Report says what an import has done, or would do.
type Report struct {
	// Totals counts the objects by outcome. Objects does the same for each section of the
	// file. Outcomes that did not occur are missing.
	Totals  map[Outcome]int            `json:"totals"`
	Objects map[string]map[Outcome]int `json:"objects"`
	// Remarks explain the objects that did not simply end up as in the file.
	Remarks []Remark `json:"remarks"`
	// Shovels are the only objects that act by themselves once they are imported, also on other brokers.
	Shovels []Shovel `json:"shovels,omitempty"`
}

// Shovel names a shovel of a file.
type Shovel struct {
	VHost string `json:"vhost"`
	Name  string `json:"name"`
}

func newReport() *Report {
	return &Report{Totals: make(map[Outcome]int), Objects: make(map[string]map[Outcome]int), Remarks: []Remark{}}
}

func (r *Report) count(section string, o Outcome) {
	if r.Objects[section] == nil {
		r.Objects[section] = make(map[Outcome]int)
	}
	r.Objects[section][o]++
	r.Totals[o]++
}

// Summary returns the totals in words.
func (r *Report) Summary() string {
	var parts []string
	for _, o := range outcomes() {
		if n := r.Totals[o]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, o))
		}
	}
	if parts == nil {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

// Err returns why the import cannot take place, or nil if it can. It describes the first
// object that is refused, and says how many more there are. A strict import also refuses
// objects that would end up different from the file.
func (r *Report) Err(strict bool) error {
	fatal := func(x Remark) bool { return x.Outcome == Refused || strict }
	first := slices.IndexFunc(r.Remarks, fatal)
	if first < 0 {
		return nil
	}
	n := 0
	for _, x := range r.Remarks {
		if fatal(x) {
			n++
		}
	}
	text := r.Remarks[first].String()
	if n > 1 {
		text += fmt.Sprintf(" (and %d more)", n-1)
	}
	return &RefusedError{text, cmp.Or(r.Remarks[first].words, r.Remarks[first].Why)}
}

// RefusedError says why a file was not imported. In that case nothing has changed.
type RefusedError struct {
	text string
	// Reason is what RabbitMQ's management API says about the first invalid object.
	Reason string
}

// Error implements error.
func (e *RefusedError) Error() string { return e.text }

// FileError says why the definitions file that a broker is configured with was not imported.
type FileError struct {
	File string
	Err  error
}

// Error implements error.
func (e *FileError) Error() string { return fmt.Sprintf("definitions file %s: %v", e.File, e.Err) }

// Unwrap returns the reason.
func (e *FileError) Unwrap() error { return e.Err }

// Attrs returns the totals for a log line, as pairs of an outcome and its count.
func (r *Report) Attrs() (attrs []any) {
	for _, o := range outcomes() {
		if n := r.Totals[o]; n > 0 {
			attrs = append(attrs, string(o), n)
		}
	}
	return attrs
}
