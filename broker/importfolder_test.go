package broker

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The files of a folder are one import, and a later one may repeat and use what an earlier one has.
func TestAFolderOfDefinitions(t *testing.T) {
	dir := t.TempDir()
	c := Config{Dir: t.TempDir(), DefinitionsFile: dir}
	refused := func(want string) {
		t.Helper()
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %s", err, want)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "..data"), 0o700); err != nil {
		t.Fatal(err)
	}
	refused("it is a directory without files")
	writeFile(t, filepath.Join(dir, "a.json"), `{"vhosts":[{"name":"shop"}],"users":[{"name":"anna","password":"a","tags":""}],"queues":[{"name":"q","vhost":"shop"}]}`)
	writeFile(t, filepath.Join(dir, "b.json"), "\ufeff\n")
	refused("b.json: the definitions are not a JSON object: the file is empty")
	writeFile(t, filepath.Join(dir, "b.json"), "{\"users\":[{\"name\":\"j\xf6rg\"}]}")
	refused("b.json: the definitions are not a JSON object: the text is not UTF-8")
	writeFile(t, filepath.Join(dir, "b.json"), `{"vhosts":[{"name":"shop"}],"users":[{"name":"anna","password":"b","tags":"monitoring"}],
		"queues":[{"name":"q","vhost":"shop"},{"name":"r","vhost":"shop"}]}`)
	start(t, c, func(b *Broker) {
		anna, _ := b.engine.Catalog().User("anna")
		if !slices.Equal(b.engine.Catalog().UserNames(), []string{"anna"}) || len(anna.Tags) != 1 || b.engine.Queue("shop", "q") == nil || b.engine.Queue("shop", "r") == nil {
			t.Errorf("users %v, anna's tags %v", b.engine.Catalog().UserNames(), anna.Tags)
		}
	})
	writeFile(t, filepath.Join(dir, "c.json"), `{"queues":[{"name":"s","vhost":"shop"}]}`)
	start(t, c, func(b *Broker) {
		if b.engine.Queue("shop", "s") == nil {
			t.Error("a new file was not imported")
		}
	})
	c.DefinitionsFile = filepath.Join(dir, "a.json")
	writeFile(t, c.DefinitionsFile, "")
	refused("the file is empty")
}
