package topology

import (
	"slices"
	"strings"
)

// DropUnbound ends a rebuild. It removes the auto-delete exchanges whose last bindings have not
// survived the restart, and returns them. RestoreBinding learns of such a binding from one without
// a destination. An exchange that has never had a binding stays, and so does one that may hold
// delayed messages.
func (v *VHost) DropUnbound() (gone []*Exchange) {
	var lost []*Exchange
	for _, x := range v.exchanges {
		if x.lostBinding {
			lost, x.lostBinding = append(lost, x), false
		}
	}
	slices.SortFunc(lost, func(a, b *Exchange) int { return strings.Compare(a.Name, b.Name) })
	for i := 0; i < len(lost); i++ {
		x := lost[i]
		if !x.AutoDelete || x.out.n > 0 || v.exchanges[x.Name] != x || v.queues[x.DelaysIn()] != nil {
			continue
		}
		for x.in.first != nil {
			lost = append(lost, x.in.first.source)
			v.unlink(x.in.first)
		}
		v.removeExchange(x)
		gone = append(gone, x)
	}
	return gone
}
