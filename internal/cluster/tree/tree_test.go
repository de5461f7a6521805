package tree

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// FuzzApply: whatever the operations are, the tree applies them or refuses them, and its state leads to the
// same tree again.
func FuzzApply(f *testing.F) {
	f.Add([]byte(Ops{}.Mkdir("/d").Create("/d/a").Write(1, 5, []byte("x")).Grow(1, 100).Truncate(1, 3).Rename("/d/a", "/b").Touch("/b").Remove("/d")))
	f.Add([]byte(Ops{}.Rename("/", "/a").Remove("/").Create("/").Create("/a").Create("/a/b").Mkdir("/a")))
	f.Add([]byte{opWrite, 1, 0xff})
	f.Fuzz(func(t *testing.T, ops []byte) {
		fsys := vfs.NewMem()
		tree, err := Load(fsys, "/files", State{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tree.Apply(bytes.Clone(ops), nil); err != nil && !errors.Is(err, ErrFormat) {
			t.Fatal(err)
		}
		want := tree.State()
		again, err := Load(fsys, "/files", want)
		if err != nil {
			t.Fatal(err)
		}
		if got := again.State(); got.LastID != want.LastID || !slices.Equal(got.Names, want.Names) {
			t.Fatalf("it has %+v, want %+v", got, want)
		}
	})
}
