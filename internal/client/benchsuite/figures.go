package benchsuite

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// spread is the median of several rounds, with the lowest and the highest value.
type spread struct {
	median, low, high float64
	n                 int
}

func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	v := slices.Sorted(slices.Values(values))
	mid := v[len(v)/2]
	if len(v)%2 == 0 {
		mid = (mid + v[len(v)/2-1]) / 2
	}
	return spread{mid, v[0], v[len(v)-1], len(v)}
}

// results has the records of one row and one broker.
type results struct {
	row    *Row
	broker string
	runs   []Record
}

// each collects a value from every run that did not fail.
func (r *results) each(variant string, value func(rep *loadgen.Report) (float64, bool)) spread {
	var list []float64
	for i := range r.runs {
		run := &r.runs[i]
		if run.Error != "" || run.Report == nil || variant != "" && run.Variant != variant {
			continue
		}
		if v, ok := value(run.Report); ok {
			list = append(list, v)
		}
	}
	return spreadOf(list)
}

// value returns the value that the row compares, from one report.
func (m metric) value(rep *loadgen.Report) (float64, bool) {
	switch m {
	case metricRate:
		return min(rep.PublishRate, rep.ReceiveRate), true
	case metricIn, metricChange:
		return rep.PublishRate, true
	case metricOut, metricReads:
		return rep.ReceiveRate, true
	case metricEachWay:
		return (rep.PublishRate + rep.ReceiveRate) / 2, true
	case metricOps:
		return rep.OperationRate, true
	case metricLatency:
		if rep.DeliveryLatency == nil {
			return 0, false
		}
		return rep.DeliveryLatency.P99, true
	case metricMemory:
		if rep.Broker == nil || rep.Messages() == 0 {
			return 0, false
		}
		return float64(rep.Broker.RSSSettled-rep.Broker.RSSBefore) / float64(rep.Messages()), true
	case metricGrowth:
		return growth(rep.Samples)
	}
	return 0, false
}

// growth compares the highest resident memory in the second half of a run with that in
// the first half. It compares the peaks, because garbage collection makes the memory go
// up and down.
func growth(samples []loadgen.Sample) (float64, bool) {
	var rss []int64
	for i := range samples {
		if s := &samples[i]; !s.Warmup && s.RSS > 0 {
			rss = append(rss, s.RSS)
		}
	}
	half := len(rss) / 2
	if half == 0 {
		return 0, false
	}
	return float64(slices.Max(rss[half:]))/float64(slices.Max(rss[:half])) - 1, true
}

// compares reports whether a row compares a load with and without something.
func (r *Row) compares() bool { return len(r.Loads) > 1 }

// figure returns the value that the table shows for a row and a broker.
func (r *results) figure() spread {
	if !r.row.compares() {
		return r.each("", r.row.kind.value)
	}
	// Compare within a round, because both of its runs had the machine in the same state.
	var changes []float64
	without := map[int]float64{}
	for i := range r.runs {
		run := &r.runs[i]
		if run.Error == "" && run.Variant == "without" {
			without[run.Round], _ = r.row.kind.value(run.Report)
		}
	}
	for i := range r.runs {
		run := &r.runs[i]
		if base := without[run.Round]; run.Error == "" && run.Variant == "with" && base > 0 {
			v, _ := r.row.kind.value(run.Report)
			changes = append(changes, v/base-1)
		}
	}
	return spreadOf(changes)
}

// text formats the value for the table.
func (r *results) text() string {
	s := r.figure()
	if s.n == 0 {
		if slices.ContainsFunc(r.runs, func(run Record) bool { return run.Error == "" }) {
			return "not measured"
		}
		return "failed"
	}
	format := func(v float64) string { return short(v) + "/s" }
	switch r.row.kind {
	case metricLatency:
		p50 := r.each("", func(rep *loadgen.Report) (float64, bool) {
			if rep.DeliveryLatency == nil { // that run delivered nothing
				return 0, false
			}
			return rep.DeliveryLatency.P50, true
		})
		return fmt.Sprintf("p50 %s, p99 %s ms", short(p50.median), short(s.median))
	case metricMemory:
		format = bytesText
	case metricChange, metricReads, metricEachWay, metricGrowth:
		format = percentText
	}
	if s.n == 1 || s.low == s.high {
		return format(s.median)
	}
	return fmt.Sprintf("%s (%s to %s)", format(s.median), short2(r.row.kind, s.low), short2(r.row.kind, s.high))
}

// short2 formats one end of a spread, and leaves out the unit if it is clear.
func short2(m metric, v float64) string {
	switch m {
	case metricChange, metricReads, metricEachWay, metricGrowth:
		return strings.TrimSuffix(percentText(v), " %")
	case metricMemory:
		return bytesText(v)
	}
	return short(v)
}

// percentText formats a change: 0.05 becomes +5 %. A value that rounds to zero has no
// sign.
func percentText(v float64) string {
	switch p := math.Round(v * 100); {
	case p > 0:
		return fmt.Sprintf("+%.0f %%", p)
	case p < 0:
		return fmt.Sprintf("−%.0f %%", -p)
	}
	return "0 %"
}

// bytesText formats an amount of memory: 20.8 B, 17.7 KB.
func bytesText(v float64) string {
	if v < 1000 {
		return short(v) + " B"
	}
	return short(v/1000) + " KB"
}

// cpu returns the broker's processor time per million messages. ok is false if it was not
// measured or has no meaning.
func (r *results) cpu() (spread, bool) {
	s := r.each("", func(rep *loadgen.Report) (float64, bool) {
		if rep.Broker == nil {
			return 0, false
		}
		return rep.Broker.CPUPerMillion, true
	})
	// If a broker accepts twenty times as many messages as it delivers, there is no
	// meaningful cost per message.
	return s, s.n > 0 && !r.row.compares() && r.row.kind != metricGrowth
}

// resident returns the highest memory of the broker's process.
func (r *results) resident() (spread, bool) {
	s := r.each("", func(rep *loadgen.Report) (float64, bool) {
		if rep.Broker == nil {
			return 0, false
		}
		return float64(rep.Broker.RSSMax), true
	})
	return s, s.n > 0
}

// isRate reports whether the metric is a rate, so that twice the value is twice as good.
func (m metric) isRate() bool {
	return m == metricRate || m == metricIn || m == metricOut || m == metricOps
}

// matrix has all records, by row and broker.
type matrix struct {
	rows    []Row // those with records
	brokers []string
	cells   map[string]*results // by row name and broker
	records []Record
}

// arrange sorts records into a matrix. A row that this program does not know is an error,
// because its results would otherwise be missing without notice.
func arrange(records []Record) (*matrix, error) {
	m := &matrix{cells: map[string]*results{}, records: records}
	known := map[string]*Row{}
	all := Rows()
	for i := range all {
		known[all[i].Name] = &all[i]
	}
	order := map[string]int{}
	seen := map[string]bool{}
	for _, r := range records {
		row := known[r.Row]
		if row == nil {
			return nil, fmt.Errorf("there is no row %q in the matrix; were the runs recorded by another version?", r.Row)
		}
		seen[r.Row] = true
		if _, ok := order[r.Broker]; !ok {
			order[r.Broker] = r.Order
			m.brokers = append(m.brokers, r.Broker)
		}
		key := r.Row + "\x00" + r.Broker
		if m.cells[key] == nil {
			m.cells[key] = &results{row: row, broker: r.Broker}
		}
		m.cells[key].runs = append(m.cells[key].runs, r)
	}
	slices.SortStableFunc(m.brokers, func(a, b string) int { return cmp.Compare(order[a], order[b]) })
	for _, r := range all {
		if seen[r.Name] {
			m.rows = append(m.rows, r)
		}
	}
	return m, nil
}

// cell returns nil if there are no records.
func (m *matrix) cell(row *Row, broker string) *results { return m.cells[row.Name+"\x00"+broker] }

// short formats a number with about three digits: 0.0571, 2.35, 24.1, 357, 41.2 k, 3.82
// M.
func short(v float64) string {
	sign := ""
	if v < 0 {
		sign, v = "-", -v
	}
	unit := ""
	switch {
	case v >= 999_500:
		v, unit = v/1e6, " M"
	case v >= 9_995:
		v, unit = v/1e3, " k"
	}
	digits := 0
	switch {
	case v == 0 || v >= 99.95 && unit == "" || v >= 99.95:
	case v >= 9.995:
		digits = 1
	case v >= 0.995:
		digits = 2
	default:
		digits = 2 - int(math.Floor(math.Log10(v))) - 1
		digits = min(digits, 6)
	}
	return sign + strconv.FormatFloat(v, 'f', digits, 64) + unit
}
