package backup

import (
	"os"
	"path/filepath"
	"testing"
)

// FuzzParse: a description that is accepted can be followed, and names only files in the directory.
func FuzzParse(f *testing.F) {
	names, err := filepath.Glob("testdata/*/backups/*.json")
	if err != nil || len(names) == 0 {
		f.Fatal("no samples", err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(filepath.Base(name), data)
	}
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		b, err := parse(name, data)
		if err != nil {
			return
		}
		if len(b.Logs) == 0 {
			t.Error("it has no log")
		}
		for _, file := range b.Files {
			if !filepath.IsLocal(file.Name) || file.Bytes < 0 {
				t.Errorf("%+v", file)
			}
		}
	})
}
