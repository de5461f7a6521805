package streamlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
)

// Chunk is a sequence of consecutive messages.
type Chunk struct {
	First uint64 // the offset of its first message
	// FirstTime and LastTime are the times of the first and last message, in Unix
	// nanoseconds.
	FirstTime, LastTime int64

	data   []byte
	ends   []uint32 // where each message ends in data
	filter filterSet
}

// Message is one message of a chunk. It points into the chunk's memory.
type Message struct {
	Record []byte
	Time   int64 // when the message arrived, in Unix nanoseconds
	// Filter is the value by which readers can select the message, if Filtered is set.
	Filter   []byte
	Filtered bool
}

// A message in a chunk:
//
//	0 record bytes u32 | 4 length of the filter value + 1 u16, 0 for none | 6 time i64 | 14 the value | the record
const messageFixedBytes = 14

// MaxFilterBytes is the longest filter value.
const MaxFilterBytes = math.MaxUint16 - 1

// Begin begins a message that arrived at the given time. It has a filter value if filtered
// is set. The caller appends the message's record to the result and passes that to End.
func (c *Chunk) Begin(time int64, filter []byte, filtered bool) []byte {
	if len(c.ends) == 0 {
		c.FirstTime = time
	}
	c.LastTime = max(c.LastTime, time)
	size := uint16(0)
	if filtered {
		size = uint16(len(filter)) + 1
	}
	c.filter.add(filter, filtered)
	b := binary.LittleEndian.AppendUint32(c.data, 0)
	b = binary.LittleEndian.AppendUint16(b, size)
	b = binary.LittleEndian.AppendUint64(b, uint64(time))
	return append(b, filter[:max(int(size)-1, 0)]...)
}

// End completes the message that Begin has begun.
func (c *Chunk) End(b []byte) {
	at := len(c.data)
	fixed := messageFixedBytes + max(int(binary.LittleEndian.Uint16(b[at+4:]))-1, 0)
	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-fixed))
	c.data = b
	c.ends = append(c.ends, uint32(len(b)))
}

// Len returns the number of messages.
func (c *Chunk) Len() int { return len(c.ends) }

// Bytes returns the size of the messages.
func (c *Chunk) Bytes() int { return len(c.data) }

// Next returns the offset behind the last message.
func (c *Chunk) Next() uint64 { return c.First + uint64(len(c.ends)) }

// Has reports whether the chunk contains the message with this offset.
func (c *Chunk) Has(offset uint64) bool { return offset >= c.First && offset < c.Next() }

// Message returns the message with this offset, which must be in the chunk.
func (c *Chunk) Message(offset uint64) Message {
	i := offset - c.First
	at := uint32(0)
	if i > 0 {
		at = c.ends[i-1]
	}
	b := c.data[at:c.ends[i]]
	m := Message{Time: int64(binary.LittleEndian.Uint64(b[6:]))}
	rest := b[messageFixedBytes:]
	if size := int(binary.LittleEndian.Uint16(b[4:])); size > 0 {
		m.Filtered, m.Filter, rest = true, rest[:size-1], rest[size-1:]
	}
	m.Record = rest
	return m
}

// MayMatch reports whether the chunk may contain messages with one of these filter values,
// or, if unfiltered is set, messages without a value. If it returns false, there are none.
func (c *Chunk) MayMatch(values []string, unfiltered bool) bool {
	return c.filter.mayHave(values, unfiltered)
}

// A chunk in a segment:
//
//	 0 magic u32 | 4 CRC of bytes 8 to 87 | 8 CRC of the messages | 12 bytes of the messages u32
//	16 offset of the first message u64 | 24 messages u32 | 28 flags u32: 1 some have no filter value
//	32 time of the first message i64 | 40 time of the last i64
//	48 which filter values there may be, 40 bytes
//	88 the messages
const (
	chunkMagic       = 0x4b484357 // "WCHK"
	chunkHeaderBytes = 88
	flagUnfiltered   = 1
)

// MaxChunkBytes limits the size of a chunk, which is one large message or many small ones.
const MaxChunkBytes = 1 << 30

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// ErrDamaged says that data is no longer as it was written.
	ErrDamaged = errors.New("streamlog: damaged")
)

// header is the decoded header of a chunk.
type header struct {
	first, next         uint64
	firstTime, lastTime int64
	dataBytes           int64
	dataCRC             uint32
	filter              filterSet
}

func (c *Chunk) appendHeader(b []byte) []byte {
	at := len(b)
	b = binary.LittleEndian.AppendUint32(b, chunkMagic)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(c.data, castagnoli))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(c.data)))
	b = binary.LittleEndian.AppendUint64(b, c.First)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(c.ends)))
	flags := uint32(0)
	if c.filter.unfiltered {
		flags = flagUnfiltered
	}
	b = binary.LittleEndian.AppendUint32(b, flags)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.FirstTime))
	b = binary.LittleEndian.AppendUint64(b, uint64(c.LastTime))
	b = append(b, c.filter.bits[:]...)
	binary.LittleEndian.PutUint32(b[at+4:], crc32.Checksum(b[at+8:], castagnoli))
	return b
}

func parseHeader(b []byte) (h header, err error) {
	if len(b) < chunkHeaderBytes || binary.LittleEndian.Uint32(b) != chunkMagic ||
		binary.LittleEndian.Uint32(b[4:]) != crc32.Checksum(b[8:chunkHeaderBytes], castagnoli) {
		return h, fmt.Errorf("%w: no chunk begins here", ErrDamaged)
	}
	h.dataCRC, h.dataBytes = binary.LittleEndian.Uint32(b[8:]), int64(binary.LittleEndian.Uint32(b[12:]))
	h.first = binary.LittleEndian.Uint64(b[16:])
	h.next = h.first + uint64(binary.LittleEndian.Uint32(b[24:]))
	h.filter.unfiltered = binary.LittleEndian.Uint32(b[28:])&flagUnfiltered != 0
	h.firstTime, h.lastTime = int64(binary.LittleEndian.Uint64(b[32:])), int64(binary.LittleEndian.Uint64(b[40:]))
	copy(h.filter.bits[:], b[48:])
	if h.dataBytes > MaxChunkBytes || h.next == h.first || h.next < h.first {
		return h, fmt.Errorf("%w: a chunk of %d bytes with %d messages", ErrDamaged, h.dataBytes, h.next-h.first)
	}
	return h, nil
}

// parseChunk decodes the messages of a chunk. The chunk keeps data.
func parseChunk(h *header, data []byte) (*Chunk, error) {
	if int64(len(data)) != h.dataBytes || crc32.Checksum(data, castagnoli) != h.dataCRC {
		return nil, fmt.Errorf("%w: the messages from %d to %d", ErrDamaged, h.first, h.next-1)
	}
	c := &Chunk{First: h.first, FirstTime: h.firstTime, LastTime: h.lastTime, data: data, filter: h.filter}
	for at := 0; at < len(data); {
		if len(data)-at < messageFixedBytes {
			return nil, fmt.Errorf("%w: a message is cut short", ErrDamaged)
		}
		size := messageFixedBytes + int(binary.LittleEndian.Uint32(data[at:])) + max(int(binary.LittleEndian.Uint16(data[at+4:]))-1, 0)
		if size > len(data)-at {
			return nil, fmt.Errorf("%w: a message is cut short", ErrDamaged)
		}
		at += size
		c.ends = append(c.ends, uint32(at))
	}
	if c.Next() != h.next {
		return nil, fmt.Errorf("%w: %d messages instead of %d", ErrDamaged, c.Len(), h.next-h.first)
	}
	return c, nil
}
