package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// List is a list that is to be sent: objects, and how to make rows from them.
type List[T any] struct {
	Things []T
	Name   func(T) string // the name that the parameter name is compared with
	Before func(a, b T) int
	Row    func(T) Object
	// Column is optional. It returns the value of some columns without building the whole
	// row.
	Column func(t T, name string) (value any, ok bool)
	Paging bool // RabbitMQ supports pages for this list
}

// Send filters, sorts and cuts the list, and writes the result row by row. To sort by a
// column, it builds each row once to get the value, unless Column knows the value. Rows
// that are sent are built again.
func (l List[T]) Send(q *Request) error {
	if !l.Paging {
		q.List.paged, q.List.match = false, nil
	}
	total := len(l.Things)
	if q.List.match != nil {
		l.Things = slices.DeleteFunc(l.Things, func(t T) bool { return !q.List.match(l.Name(t)) })
	}
	filtered := len(l.Things)
	if !q.List.paged {
		l.order(q, filtered)
		return l.write(q, nil, nil)
	}
	first := (q.List.page - 1) * q.List.size
	if first > 0 && first >= filtered {
		return &Failure{Status: http.StatusBadRequest, Err: "page_out_of_range",
			Reason: fmt.Sprintf("Page out of range, page: %d page size: %d, len: %d", q.List.page, q.List.size, filtered)}
	}
	l.order(q, min(first+q.List.size, filtered))
	l.Things = l.Things[min(first, filtered):min(first+q.List.size, filtered)]
	head := fmt.Appendf(nil, `{"filtered_count":%d,"item_count":%d,"items":`, filtered, len(l.Things))
	tail := fmt.Appendf(nil, `,"page":%d,"page_count":%d,"page_size":%d,"total_count":%d}`,
		q.List.page, (filtered+q.List.size-1)/q.List.size, q.List.size, total)
	return l.write(q, head, tail)
}

// keyed is an object with its sort key.
type keyed[T any] struct {
	key   any
	thing T
}

// order sorts the list far enough to make the first n elements correct.
func (l List[T]) order(q *Request, n int) {
	sign := 1
	if q.List.reverse {
		sign = -1
	}
	if q.List.sort == nil {
		sortFirst(l.Things, n, func(a, b T) int { return sign * l.Before(a, b) })
		return
	}
	all := make([]keyed[T], len(l.Things))
	for i, t := range l.Things {
		all[i] = keyed[T]{l.key(t, q.List.sort), t}
	}
	sortFirst(all, n, func(a, b keyed[T]) int {
		return sign * cmp.Or(Compare(a.key, b.key), l.Before(a.thing, b.thing))
	})
	for i := range all {
		l.Things[i] = all[i].thing
	}
}

func (l List[T]) key(t T, path []string) any {
	if l.Column != nil && len(path) == 1 {
		if v, ok := l.Column(t, path[0]); ok {
			return v
		}
	}
	return At(l.Row(t), path)
}

// fewRows is the number of rows up to which it is faster to select them from a list than
// to sort the whole list.
const fewRows = 2048

// sortFirst moves the first n elements of a total order to the front, sorted. The others
// are left in no particular order.
func sortFirst[T any](list []T, n int, before func(a, b T) int) {
	if n > fewRows || n > len(list)/2 {
		slices.SortFunc(list, before)
		return
	}
	front := list[:n]
	slices.SortFunc(front, before)
	for i := n; i < len(list) && n > 0; i++ {
		if before(list[i], front[n-1]) >= 0 {
			continue
		}
		at, _ := slices.BinarySearchFunc(front, list[i], before)
		list[i], front[n-1] = front[n-1], list[i]
		last := front[n-1]
		copy(front[at+1:], front[at:n-1])
		front[at] = last
	}
}

// At returns the value at a dotted path, or 0 if there is none, as RabbitMQ does.
func At(v any, path []string) any {
	for _, key := range path {
		var ok bool
		switch o := v.(type) {
		case Object:
			v, ok = o.Get(key)
		case amqp.Table:
			v, ok = o.Get(key)
		}
		if !ok {
			return 0
		}
	}
	return v
}

// Compare orders values as Erlang does: numbers, then true, false and null, then objects
// and lists, then strings.
func Compare(a, b any) int {
	ra, na, sa := rank(a)
	rb, nb, sb := rank(b)
	return cmp.Or(cmp.Compare(ra, rb), cmp.Compare(na, nb), strings.Compare(sa, sb))
}

func rank(v any) (kind int, number float64, text string) {
	switch v := v.(type) {
	case int:
		return 0, float64(v), ""
	case int32:
		return 0, float64(v), ""
	case int64:
		return 0, float64(v), ""
	case uint16:
		return 0, float64(v), ""
	case uint32:
		return 0, float64(v), ""
	case uint64:
		return 0, float64(v), ""
	case float64:
		return 0, v, ""
	case bool:
		if v {
			return 1, 0, "true"
		}
		return 1, 0, "false"
	case nil:
		return 1, 0, "null"
	case string:
		return 3, 0, v
	}
	return 2, 0, ""
}

// flushAtBytes is how much of an answer is collected before it is written.
const flushAtBytes = 32 << 10

// write writes the rows between head and tail. Once something is written, it can only
// report an error by stopping.
func (l List[T]) write(q *Request, head, tail []byte) error {
	q.begin(http.StatusOK, "application/json")
	b := append(head, '[')
	for i, t := range l.Things {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendJSON(b, q.List.Columns.of(l.Row(t)))
		if len(b) >= flushAtBytes {
			if _, err := q.W.Write(b); err != nil {
				return nil // the client has gone
			}
			b = b[:0]
		}
	}
	b = append(append(b, ']'), tail...)
	q.W.Write(b) // the client may have gone
	return nil
}
