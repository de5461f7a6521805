package streamlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

const testDir = "/data/streams/1"

// chunkOf makes a chunk of n messages that say their offset. Message i came at time i.
func chunkOf(first uint64, n int, filter string) *Chunk {
	c := &Chunk{First: first}
	for i := first; i < first+uint64(n); i++ {
		c.End(append(c.Begin(int64(i), []byte(filter), filter != ""), fmt.Sprint("message ", i)...))
	}
	return c
}

func openLog(t testing.TB, fsys vfs.FS) *Log {
	t.Helper()
	l, err := Open(Config{FS: fsys, Dir: testDir})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// readAll returns the offsets of all messages, each of which has to be what chunkOf made.
func readAll(t testing.TB, l *Log, from uint64) (offsets []uint64) {
	t.Helper()
	for {
		c, next, err := l.Read(from, nil)
		if err != nil {
			t.Fatal(err)
		}
		if c == nil {
			return offsets
		}
		for o := max(from, c.First); o < next; o++ {
			if m := c.Message(o); string(m.Record) != fmt.Sprint("message ", o) || m.Time != int64(o) {
				t.Fatalf("message %d is %q of %d", o, m.Record, m.Time)
			}
			offsets = append(offsets, o)
		}
		from = next
	}
}

func span(from, to uint64) (offsets []uint64) {
	for ; from < to; from++ {
		offsets = append(offsets, from)
	}
	return offsets
}

// Whatever is lost when the process is killed or the machine loses its power, and whenever: what Write
// or Sync has returned for is there, nothing is there twice or changed, and writing goes on.
func TestCrash(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		mem := vfs.NewMem()
		if err := errors.Join(mem.MkdirAll("/data"), mem.SyncDir("/")); err != nil {
			t.Fatal(err)
		}
		for range 4 {
			mem = crashOnce(t, mem, rng)
		}
	}
}

// crashOnce writes and drops until the power fails, and returns what is left.
func crashOnce(t *testing.T, mem *vfs.MemFS, rng *rand.Rand) *vfs.MemFS {
	t.Helper()
	var crashed *vfs.MemFS
	var durable, then uint64 // where the durable messages end, now and at the crash
	until := 1 + rng.IntN(80)
	fault := vfs.NewFault(mem)
	fault.Add(vfs.Rule{Kinds: vfs.OpsChange, Before: func(vfs.Op) {
		if until--; until != 0 {
			return
		}
		if crashed = mem.Clone(); rng.IntN(3) > 0 {
			crashed = mem.CrashClone(vfs.CrashModes()[rng.IntN(len(vfs.CrashModes()))], rng)
		}
		then = durable
	}})
	l := openLog(t, fault)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	for durable = l.Next(); crashed == nil; {
		chunks := make([]*Chunk, 1+rng.IntN(3))
		for i, next := 0, durable; i < len(chunks); i++ {
			chunks[i] = chunkOf(next, 1+rng.IntN(9), "")
			next = chunks[i].Next()
		}
		if err := l.Write(chunks, int64(rng.IntN(2000))); err != nil {
			t.Fatal(err)
		}
		durable = l.Next()
		if err := l.Trim(Retention{Bytes: int64(2000 + rng.IntN(4000))}); err != nil {
			t.Fatal(err)
		}
	}
	l = openLog(t, crashed)
	if damaged, err := l.Recover(then); damaged || err != nil {
		t.Fatalf("the stream ends at %d, and what came before %d was durable: %v", l.Next(), then, err)
	}
	if got := readAll(t, l, 0); !slices.Equal(got, span(l.First(), l.Next())) {
		t.Fatalf("%d to %d: there is %v", l.First(), l.Next(), got)
	}
	return crashed
}

// A write that fails leaves nothing, and may be tried again.
func TestFailedWrite(t *testing.T) {
	broken := errors.New("broken")
	for n := 1; ; n++ {
		fault := vfs.NewFault(vfs.NewMem())
		l := openLog(t, fault)
		if err := l.Write([]*Chunk{chunkOf(0, 3, "")}, 100); err != nil {
			t.Fatal(err)
		}
		fault.Add(vfs.Rule{Kinds: vfs.OpsChange, Nth: n, Err: broken})
		more := []*Chunk{chunkOf(3, 3, ""), chunkOf(6, 3, ""), chunkOf(9, 3, "")}
		err := l.Write(more, 100)
		if err == nil {
			if n < 5 {
				t.Errorf("only %d operations", n)
			}
			return
		}
		if got := readAll(t, l, 0); !errors.Is(err, broken) || !slices.Equal(got, span(0, 3)) {
			t.Fatalf("after %v in operation %d: %v", err, n, got)
		}
		if err := l.Write(more, 100); err != nil {
			t.Fatal(err)
		}
		for _, l := range []*Log{l, openLog(t, fault)} {
			if got := readAll(t, l, 0); !slices.Equal(got, span(0, 12)) {
				t.Fatalf("written again after operation %d: %v", n, got)
			}
		}
	}
}

// Old segments go by size and by age, and readers go on behind them.
func TestRetention(t *testing.T) {
	for _, fsys := range []vfs.FS{vfs.NewMem(), nil} {
		l := openLog(t, fsys)
		for i := range uint64(10) { // each a segment
			if err := l.Write([]*Chunk{chunkOf(10*i, 10, "")}, 1); err != nil {
				t.Fatal(err)
			}
		}
		each := l.Bytes() / 10
		for _, c := range []struct {
			Retention
			first uint64
		}{
			{Retention{Bytes: -1}, 0}, {Retention{Bytes: 8*each + 20}, 20}, {Retention{Bytes: -1, Before: 45}, 40}, {Retention{Before: 1 << 40}, 90},
		} {
			if err := l.Trim(c.Retention); err != nil {
				t.Fatal(err)
			}
			if got := readAll(t, l, 0); !slices.Equal(got, span(c.first, 100)) {
				t.Errorf("%+v leaves %v", c.Retention, got)
			}
		}
	}
}

// Chunks without a value that a reader wants are not read, and a time leads to its chunk.
func TestFilterAndTime(t *testing.T) {
	l := openLog(t, vfs.NewMem())
	values := []string{"de", "", "fr", "de", "it"}
	for i := range 500 {
		if err := l.Write([]*Chunk{chunkOf(uint64(i), 1, values[i%5])}, 20_000); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		values     []string
		unfiltered bool
		want       int
	}{{[]string{"de"}, false, 200}, {[]string{"fr", "it"}, false, 200}, {[]string{"fr"}, true, 200}, {[]string{"es"}, false, 0}} {
		n := 0
		for from := uint64(0); ; n++ {
			chunk, next, err := l.Read(from, func(mayMatch func([]string, bool) bool) bool { return !mayMatch(c.values, c.unfiltered) })
			if err != nil {
				t.Fatal(err)
			}
			if chunk == nil {
				break
			}
			if !chunk.MayMatch(c.values, c.unfiltered) {
				t.Errorf("%v: a chunk that was to be passed over", c.values)
			}
			from = next
		}
		if n != c.want {
			t.Errorf("%v, %v: %d chunks, want %d", c.values, c.unfiltered, n, c.want)
		}
	}
	for _, time := range []int64{-5, 0, 77, 499, 1000} {
		if got, err := l.Since(time); err != nil || got != uint64(min(max(time, 0), 500)) {
			t.Errorf("messages since %d begin at %d: %v", time, got, err)
		}
	}
}

// A damaged chunk is reported once, and the others can be read.
func TestDamage(t *testing.T) {
	mem := vfs.NewMem()
	l := openLog(t, mem)
	for i := range uint64(3 * checkedChunks) {
		if err := l.Write([]*Chunk{chunkOf(i, 1, "")}, 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	f, err := mem.Open(filepath.Join(testDir, segmentName(0)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("x"), int64(len(segmentMagic))+chunkHeaderBytes+messageFixedBytes); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, mem)
	_, next, err := l.Read(0, nil)
	if !errors.Is(err, ErrDamaged) || next != 1 {
		t.Errorf("go on from %d: %v", next, err)
	}
	if got := readAll(t, l, next); !slices.Equal(got, span(1, 3*checkedChunks)) {
		t.Errorf("behind it there is %v", got)
	}
}

// A damaged file is not taken for a torn one: what was durable behind the damage is there, what
// is missing is reported once, and its offsets are not given out again.
func TestDamageAtEnd(t *testing.T) {
	const chunks = 12
	for _, c := range []struct {
		name    string
		segment uint64 // the segment that begins with this offset
		chunk   int    // the chunk in it
		at, n   int64  // these bytes of the chunk
		want    []uint64
	}{
		{"a header", 10, 3, 4, 4, append(span(0, 13), span(14, chunks+10)...)},
		{"two headers", 10, 3, 0, 2 * chunkHeaderBytes, append(span(0, 13), span(15, chunks+10)...)},
		{"the first header", 10, 0, 0, 4, append(span(0, 10), span(11, chunks+10)...)},
		{"a message", 10, 5, chunkHeaderBytes + messageFixedBytes, 1, append(span(0, 15), span(16, chunks+10)...)},
		{"the last header", 10, chunks - 1, 0, 4, span(0, chunks+9)},
		{"a whole segment", 10, 0, 0, 1 << 11, span(0, 10)},
		{"a header of an old segment", 0, 4, 4, 4, append(span(0, 4), span(5, chunks+10)...)},
	} {
		mem := vfs.NewMem()
		l := openLog(t, mem)
		var places []place
		for i := range uint64(10 + chunks) {
			segment := int64(1 << 20)
			if i == 10 {
				places = l.segments[0].chunks
				segment = 1
			}
			if err := l.Write([]*Chunk{chunkOf(i, 1, "")}, segment); err != nil {
				t.Fatal(err)
			}
		}
		if c.segment > 0 {
			places = l.segments[1].chunks
		}
		f, err := mem.Open(filepath.Join(testDir, segmentName(c.segment)))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(make([]byte, c.n), places[c.chunk].at+c.at); err != nil {
			t.Fatal(err)
		}
		l = openLog(t, mem)
		if damaged, err := l.Recover(10 + chunks); damaged != (c.segment > 0) || err != nil {
			t.Errorf("%s: damaged is %v, %v", c.name, damaged, err)
		}
		for range 2 { // also after a write and another start
			var got []uint64
			reports := 0
			for from := uint64(0); from < 10+chunks; {
				chunk, next, err := l.Read(from, nil)
				if errors.Is(err, ErrDamaged) {
					reports++
				} else if err != nil || chunk == nil {
					t.Fatalf("%s: the stream ends at %d: %v", c.name, from, err)
				} else {
					got = append(got, span(max(from, chunk.First), next)...)
				}
				from = next
			}
			if !slices.Equal(got, c.want) || reports != 1 {
				t.Errorf("%s: %d reports, and there is %v", c.name, reports, got)
			}
			if l.Next() < 10+chunks {
				t.Errorf("%s: the stream goes on at %d", c.name, l.Next())
			}
			if err := l.Write([]*Chunk{chunkOf(l.Next(), 1, "")}, 1<<20); err != nil {
				t.Fatal(err)
			}
			l = openLog(t, mem)
		}
	}
}

// A segment of version 1 can be read by every later version. A change of the format adds a file
// and changes none.
//
//	STREAM_FIXTURE=testdata/segment-v1 go test ./internal/storage/streamlog -run TestFixture
func TestFixture(t *testing.T) {
	mem := vfs.NewMem()
	l := openLog(t, mem)
	if err := l.Write([]*Chunk{chunkOf(5, 3, "de"), chunkOf(8, 2, "")}, 1<<20); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(testDir, segmentName(5))
	if path := os.Getenv("STREAM_FIXTURE"); path != "" {
		f, err := mem.OpenRead(name)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, l.Bytes())
		if _, err := f.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile("testdata/segment-v1")
	if err != nil {
		t.Fatal(err)
	}
	f, err := mem.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, mem)
	if got := readAll(t, l, 0); !slices.Equal(got, span(5, 10)) {
		t.Errorf("there is %v", got)
	}
	c, _, err := l.Read(5, nil)
	if err != nil || string(c.Message(6).Filter) != "de" || c.MayMatch([]string{"fr"}, true) {
		t.Errorf("the filter value is not there: %v", err)
	}
}

// A write that fails while others read old segments takes nothing along that was durable.
func TestFailedWriteWhileOthersRead(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	l := openLog(t, fault)
	const segments = 3 * indexedSegments
	for i := range uint64(segments) {
		if err := l.Write([]*Chunk{chunkOf(i, 1, "")}, 1); err != nil {
			t.Fatal(err)
		}
	}
	l = openLog(t, fault) // it knows the chunks of the last segment only
	broken := errors.New("broken")
	fault.Add(vfs.Rule{Kinds: vfs.OpDatasync, Err: broken, Before: func(vfs.Op) {
		for i := range uint64(indexedSegments + 1) {
			if _, _, err := l.Read(i, nil); err != nil {
				t.Error(err)
			}
		}
	}})
	if err := l.Write([]*Chunk{chunkOf(segments, 1, "")}, 1); !errors.Is(err, broken) {
		t.Fatal(err)
	}
	if got := readAll(t, l, 0); !slices.Equal(got, span(0, segments)) {
		t.Errorf("there is %v", got)
	}
}

// However many segments are written, the chunks of a few are known.
func TestMemoryOfWriter(t *testing.T) {
	l := openLog(t, vfs.NewMem())
	for i := range uint64(5 * indexedSegments) {
		if err := l.Write([]*Chunk{chunkOf(i, 1, "")}, 1); err != nil {
			t.Fatal(err)
		}
	}
	known := 0
	for _, s := range l.segments {
		known += len(s.chunks)
	}
	if known > indexedSegments+1 {
		t.Errorf("the chunks of %d segments are in memory", known)
	}
}

// What a crash has left behind a torn chunk never comes back behind one that is written there.
func TestNothingBehindTornChunk(t *testing.T) {
	mem := vfs.NewMem()
	l := openLog(t, mem)
	if err := l.Write([]*Chunk{chunkOf(0, 1, ""), chunkOf(1, 1, ""), chunkOf(2, 1, "")}, 1<<20); err != nil {
		t.Fatal(err)
	}
	f, err := mem.Open(filepath.Join(testDir, segmentName(0)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("x"), l.segments[0].chunks[1].at+chunkHeaderBytes+messageFixedBytes); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, mem)
	if err := l.Write([]*Chunk{chunkOf(1, 1, "")}, 1<<20); err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, openLog(t, mem), 0); !slices.Equal(got, span(0, 2)) {
		t.Errorf("there is %v", got)
	}
}
