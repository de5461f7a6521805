// Package linediff compares two lists of lines. Its function is pure, so any goroutine may call it.
package linediff

// Compare returns all lines in order, each behind a mark: "- " if only a has it, "+ " if only b has
// it, and two spaces if both have. If more than most pairs of lines would have to be compared, only
// equal lines at the beginning and at the end are recognized.
func Compare(a, b []string, most int) []string {
	head, tail := 0, 0
	for head < min(len(a), len(b)) && a[head] == b[head] {
		head++
	}
	for head+tail < min(len(a), len(b)) && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	out, end := marked(nil, "  ", a[:head]...), a[len(a)-tail:]
	a, b = a[head:len(a)-tail], b[head:len(b)-tail]
	i, j := 0, 0
	if len(a)*len(b) <= most {
		for same := common(a, b); i < len(a) && j < len(b); {
			switch {
			case a[i] == b[j]:
				out, i, j = marked(out, "  ", a[i]), i+1, j+1
			case same[i+1][j] >= same[i][j+1]:
				out, i = marked(out, "- ", a[i]), i+1
			default:
				out, j = marked(out, "+ ", b[j]), j+1
			}
		}
	}
	return marked(marked(marked(out, "- ", a[i:]...), "+ ", b[j:]...), "  ", end...)
}

// common returns for each i and j how many lines a[i:] and b[j:] have in common, in the same order.
func common(a, b []string) [][]int {
	same := make([][]int, len(a)+1)
	for i := len(a); i >= 0; i-- {
		same[i] = make([]int, len(b)+1)
		for j := len(b) - 1; j >= 0 && i < len(a); j-- {
			if a[i] == b[j] {
				same[i][j] = same[i+1][j+1] + 1
			} else {
				same[i][j] = max(same[i+1][j], same[i][j+1])
			}
		}
	}
	return same
}

func marked(out []string, mark string, lines ...string) []string {
	for _, line := range lines {
		out = append(out, mark+line)
	}
	return out
}
