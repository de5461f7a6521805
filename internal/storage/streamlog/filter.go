package streamlog

import "hash/fnv"

// filterSet says which filter values a chunk may contain. It is a Bloom filter, so that
// readers can skip chunks without reading them. With about 30 values, its 320 bits give a
// wrong answer for one value in a hundred.
type filterSet struct {
	bits       [filterBytes]byte
	unfiltered bool // some message has no value
}

const (
	filterBytes  = 40
	filterHashes = 5
)

func (s *filterSet) add(value []byte, filtered bool) {
	if !filtered {
		s.unfiltered = true
		return
	}
	eachBit(value, func(i uint32) bool {
		s.bits[i/8] |= 1 << (i % 8)
		return true
	})
}

func (s *filterSet) mayHave(values []string, unfiltered bool) bool {
	if unfiltered && s.unfiltered {
		return true
	}
	for _, v := range values {
		all := true
		eachBit([]byte(v), func(i uint32) bool {
			all = s.bits[i/8]>>(i%8)&1 != 0
			return all
		})
		if all {
			return true
		}
	}
	return false
}

// eachBit calls f with the bits of a value until f returns false.
func eachBit(value []byte, f func(bit uint32) bool) {
	h := fnv.New64a()
	h.Write(value)
	sum := h.Sum64()
	a, b := uint32(sum), uint32(sum>>32)|1
	for range filterHashes {
		if !f(a % (filterBytes * 8)) {
			return
		}
		a += b
	}
}
