package metrics

import (
	"math"
	"strconv"
	"strings"
)

// text collects metrics in Prometheus' text format 0.0.4. All samples of a metric have to
// follow its family.
type text struct {
	b      []byte
	prefix string // of RabbitMQ's metrics on this page
}

// family begins a metric. A name without "warren_" gets the page's prefix.
func (t *text) family(kind, name, help string) (full string) {
	if full = name; !strings.HasPrefix(name, "warren_") {
		full = t.prefix + name
	}
	t.b = append(t.b, "# HELP "+full+" "+help+"\n# TYPE "+full+" "+kind+"\n"...)
	return full
}

// sample writes one value. labels is a result of label, without braces.
func (t *text) sample(name, labels string, value float64) {
	t.b = append(t.b, name...)
	if labels != "" {
		t.b = append(append(append(t.b, '{'), labels...), '}')
	}
	t.b = append(t.b, ' ')
	switch {
	case math.IsNaN(value):
		t.b = append(t.b, "NaN"...)
	case value == math.Trunc(value) && math.Abs(value) < 1<<53:
		t.b = strconv.AppendInt(t.b, int64(value), 10)
	default:
		t.b = strconv.AppendFloat(t.b, value, 'g', -1, 64)
	}
	t.b = append(t.b, '\n')
}

func (t *text) one(kind, name, help, labels string, value float64) {
	t.sample(t.family(kind, name, help), labels, value)
}

func (t *text) gauge(name, help string, value float64) { t.one("gauge", name, help, "", value) }

func (t *text) counter(name, help string, value uint64) {
	t.one("counter", name, help, "", float64(value))
}

// histogram writes the counts for each bound. counts has one more element, for values
// above the last bound.
func (t *text) histogram(name, help, labels string, bounds []float64, counts []uint64, sum float64) {
	t.buckets(t.family("histogram", name, help), labels, bounds, counts, sum)
}

// buckets writes the samples of one histogram of a family.
func (t *text) buckets(name, labels string, bounds []float64, counts []uint64, sum float64) {
	and := ""
	if labels != "" {
		and = ","
	}
	var below uint64
	for i, n := range counts {
		below += n
		bound := "+Inf"
		if i < len(bounds) {
			bound = strconv.FormatFloat(bounds[i], 'f', -1, 64)
		}
		t.sample(name+"_bucket", labels+and+`le="`+bound+`"`, float64(below))
	}
	t.sample(name+"_count", labels, float64(below))
	t.sample(name+"_sum", labels, sum)
}

// escapes replaces the characters that have to be escaped in a label's value.
var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// label formats pairs of names and values.
func label(pairs ...string) string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(pairs[i] + `="` + escapes.Replace(pairs[i+1]) + `"`)
	}
	return b.String()
}
