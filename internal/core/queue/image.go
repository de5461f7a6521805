package queue

import "math/bits"

// Image is one page of a queue, as a checkpoint stores it: its persistent messages that are
// not done. Messages that are out or moving count as ready, because they will be ready
// after a restart.
type Image struct {
	Level  int
	Number uint64 // number of the page, which begins at position Number*PageLen
	// Cold is set for a cold page. Then the fields below are empty.
	Cold *Cold
	Live [pageWords]uint64
	// Entries and Deadlines are indexed by position in the page. Only the live positions
	// count. Deadlines is empty if no message of the page expires.
	Entries      []Entry
	Deadlines    []Time
	ReturnCounts []ImageReturns
}

// ImageReturns says how often the message at an index of the page has come back.
type ImageReturns struct {
	Index        uint8
	ReturnCounts ReturnCounts
}

// PageLen is the number of positions in a page, and so in an Image.
const PageLen = pageLen

// Each calls f for the index of every live entry.
func (m *Image) Each(f func(i int)) {
	for w, word := range m.Live {
		for ; word != 0; word &= word - 1 {
			f(w*64 + bits.TrailingZeros64(word))
		}
	}
}

// Tails returns the position that the next message of each level will get.
func (m *Machine) Tails() []uint64 {
	tails := make([]uint64, len(m.levels))
	for i := range m.levels {
		tails[i] = m.levels[i].tail
	}
	return tails
}

// TakeImage continues a walk and copies the next page with persistent messages into img,
// whose memory it reuses. It returns false if there is none left.
func (m *Machine) TakeImage(c *Cursor, img *Image) bool {
	for {
		l, i, ok := c.at(m)
		if !ok {
			return false
		}
		p, number := l.pages[i].p, c.page
		c.page++
		if cold := l.pages[i].cold; cold != nil {
			*img = Image{Level: c.level, Number: number, Cold: cold, Entries: img.Entries[:0], Deadlines: img.Deadlines[:0], ReturnCounts: img.ReturnCounts[:0]}
			return true
		}
		if p != nil && p.live > 0 && m.image(img, c.level, number, p) {
			return true
		}
	}
}

func (m *Machine) image(img *Image, level int, number uint64, p *page) bool {
	img.Level, img.Number, img.Cold = level, number, nil
	img.Entries = append(img.Entries[:0], p.entries...)
	img.Deadlines = append(img.Deadlines[:0], p.deadlines...)
	img.ReturnCounts = img.ReturnCounts[:0]
	any := false
	for w := range p.ready {
		img.Live[w] = p.ready[w] | p.out[w]
	}
	img.Each(func(i int) {
		bit := uint64(1) << (i % 64)
		e := &img.Entries[i]
		if e.Flags&Persistent == 0 {
			img.Live[i/64] &^= bit
			return
		}
		any = true
		if e.Flags&asideFlag != 0 {
			e.Flags &^= asideFlag // the next start tries again
		} else if p.out[i/64]&bit != 0 && p.ready[i/64]&bit == 0 {
			e.Flags |= Redelivered | unsettled // a consumer has it
		}
		if t := m.returns[makeSeq(level, number*pageLen+uint64(i))]; t != (ReturnCounts{}) {
			img.ReturnCounts = append(img.ReturnCounts, ImageReturns{uint8(i), t})
		}
	})
	return any
}

// RestoreImage adds a page of messages to a queue that has nothing in its place. For cold
// pages, use RestoreCold.
func (m *Machine) RestoreImage(img *Image) {
	m.grow(img.Level + 1)
	l := &m.levels[img.Level]
	img.Each(func(i int) {
		deadline := Never
		if i < len(img.Deadlines) {
			deadline = img.Deadlines[i]
		}
		if deadline != Never {
			m.expiring = true
		}
		if img.Entries[i].Flags.death() == Holding {
			m.held.unknown = append(m.held.unknown, makeSeq(img.Level, img.Number*pageLen+uint64(i)))
		}
		if img.Entries[i].Flags&backFlag != 0 {
			m.addBack(SeqOf(img.Level, img.Number, i))
		}
		l.place(img.Number*pageLen+uint64(i), img.Entries[i], deadline)
		m.ready++
		m.readyBytes += int64(img.Entries[i].BodyBytes)
	})
	for _, t := range img.ReturnCounts {
		m.setReturnCounts(makeSeq(img.Level, img.Number*pageLen+uint64(t.Index)), t.ReturnCounts)
	}
}

// RestoreTails sets the positions that the next messages will get.
func (m *Machine) RestoreTails(tails []uint64) {
	tails = tails[:min(len(tails), maxLevels)]
	m.grow(len(tails))
	for i, t := range tails {
		m.levels[i].tail = max(m.levels[i].tail, t)
	}
}
