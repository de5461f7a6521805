package channel

import (
	"fmt"
	"math/rand/v2"
	"path"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// filesBelow returns the names of all files in a directory and its folders.
func filesBelow(fsys vfs.FS, dir string) (files []string) {
	names, err := fsys.List(dir)
	if err != nil {
		return []string{dir}
	}
	for _, name := range names {
		files = append(files, filesBelow(fsys, path.Join(dir, name))...)
	}
	return files
}

// spoil removes a file, cuts it, or overwrites some of what has been written to it.
func spoil(t *testing.T, fsys vfs.FS, name string, rng *rand.Rand) (what string) {
	data := readWhole(t, fsys, name)
	used := len(data)
	for used > 0 && data[used-1] == 0 {
		used--
	}
	at := int64(rng.IntN(used>>rng.IntN(12) + 1)) // often in the headers
	f, err := fsys.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	switch rng.IntN(4) {
	case 0:
		what, err = "removed", fsys.Remove(name)
	case 1:
		what, err = "cut", f.Truncate(at)
	case 2:
		what = "zeroed"
		_, err = f.WriteAt(make([]byte, 512), at)
	default:
		what = "changed"
		_, err = f.WriteAt([]byte{byte(rng.Uint32())}, at)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %s at %d", name, what, at)
}

// Whatever happens to any one file: if check still passes, the broker starts.
func TestStartsIfCheckPasses(t *testing.T) {
	crashed := vfs.NewMem()
	loadDir(t, crashed, "testdata/data-v4-format3") // it has a checkpoint, pages and blobs
	e := openDurable(t, crashed)
	c, ch := open(t, e)
	declareStream(t, ch, "s", amqp.Field{Key: "x-stream-max-segment-size-bytes", Value: int64(1)})
	for _, id := range upTo(4) {
		must(t, send(ch, publishing{key: "s", id: id, persistent: true}))
		must(t, send(ch, publishing{key: "plain", id: id, persistent: true}))
		c.Flush()
		if id == 4 {
			break // it is only in the log
		}
		if err := probe(e).Janitor().Checkpoint(never); err != nil {
			t.Fatal(err)
		}
	}
	must(t, settled(e))
	e.Abandon()
	closed := crashed.Clone()
	if err := openDurable(t, closed).Close(); err != nil {
		t.Fatal(err)
	}
	passed := 0
	for seed := range effort.Of(t, 40, 150) {
		rng := rand.New(rand.NewPCG(uint64(seed), 0))
		fsys := []*vfs.MemFS{crashed, closed}[seed%2].Clone()
		files := filesBelow(fsys, "/data")
		what := spoil(t, fsys, files[rng.IntN(len(files))], rng)
		in, err := inspect.Dir(fsys, "/data")
		if err != nil {
			continue
		}
		if in.Close(); in.Damaged() {
			continue
		}
		passed++
		e, err := engine.New(durableConfig(fsys, newHandClock()))
		if err != nil {
			t.Errorf("seed %d: %s; check passes, and the start says: %v", seed, what, err)
			continue
		}
		e.Abandon()
	}
	if passed == 0 {
		t.Error("check has never passed")
	}
}
