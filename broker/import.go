package broker

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

// edit adapts the engine's Edit to a definitions.Editor.
func (b *Broker) edit(change func(definitions.Target) error) error {
	defer b.shovelsChanged()
	return b.engine.Edit(func(x *engine.Edit) error { return change(x) })
}

const (
	maxDefinitionsBytes = 64 << 20
	// maxLoggedRemarks bounds how many remarks about a definitions file are logged.
	maxLoggedRemarks = 20
)

// loadedDefinitions returns the catalogue entry that records which file was imported last. Its name
// begins with "internal", so exports and the management API do not show it.
func loadedDefinitions(files []definitionsFile) catalog.Entry {
	sum := sha256.New()
	for _, f := range files {
		sum.Write(f.raw)
	}
	return catalog.ValueEntry(catalog.Key{Kind: catalog.GlobalParameters, Name: "internal_definitions_file"}, hex.EncodeToString(sum.Sum(nil)))
}

// loadDefinitions imports the configured file, unless it is the one that was imported last. In that
// case, changes that were made at run time since then are kept.
func (b *Broker) loadDefinitions(c *Config) error {
	if c.DefinitionsFile == "" {
		return nil
	}
	files, err := readDefinitions(c.DefinitionsFile)
	if err != nil {
		return err
	}
	loaded := loadedDefinitions(files)
	logger := cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if before, ok := b.engine.Catalog().Get(loaded.Key); ok && catalog.Value(before) == catalog.Value(loaded.Value) {
		logger.Info("the definitions file has not changed since it was imported", "file", c.DefinitionsFile)
		return nil
	}
	f, err := parseDefinitions(files)
	if err != nil {
		return err
	}
	report, err := definitions.Load(func(change func(definitions.Target) error) error {
		return b.edit(func(to definitions.Target) error {
			if err := change(to); err != nil {
				return err
			}
			return c.remember(to, loaded)
		})
	}, f, definitions.Options{})
	if err != nil {
		return err
	}
	logger.Info("definitions imported", append([]any{"file", c.DefinitionsFile}, report.Attrs()...)...)
	if len(b.engine.Catalog().UserNames()) == 0 {
		logger.Warn("nobody can log in: the definitions file has no users; add one to it, or to the configuration", "file", c.DefinitionsFile)
	}
	for i, remark := range report.Remarks {
		if i == maxLoggedRemarks {
			logger.Warn("further remarks on the definitions file are not logged; warren definitions check shows them all", "remarks", len(report.Remarks))
			break
		}
		logger.Warn("definitions file", "remark", remark.String())
	}
	return nil
}

// remember records, in the same change as the import, which file was imported. It also records that
// the configuration has offered guest before; otherwise the first start without the file would
// create that user.
func (c *Config) remember(to definitions.Target, loaded catalog.Entry) error {
	if err := to.Put(loaded); err != nil {
		return err
	}
	if !c.guestOnly {
		return nil
	}
	guest, err := c.Users[0].entries(to.Catalog().LastConfigured)
	if err != nil {
		return err
	}
	return to.Put(catalog.Remember(guest[0]))
}

// definitionsFile is the content of a file. It has a name if it is one of a folder.
type definitionsFile struct {
	name string
	raw  []byte
}

func (f definitionsFile) explain(err error) error {
	if f.name == "" {
		return err // the caller names the file
	}
	return fmt.Errorf("%s: %w", f.name, err)
}

// readDefinitions reads a file, or the files of a folder in the order of their names. It leaves
// out hidden files and folders, which a volume of Kubernetes has.
func readDefinitions(path string) ([]definitionsFile, error) {
	files := []definitionsFile{{}}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, errors.Unwrap(err)
		}
		files = nil
		for _, e := range entries {
			if info, err := os.Stat(filepath.Join(path, e.Name())); e.Name()[0] != '.' && (err != nil || !info.IsDir()) {
				files = append(files, definitionsFile{name: e.Name()})
			}
		}
		if len(files) == 0 {
			return nil, errors.New("it is a directory without files")
		}
	}
	left := maxDefinitionsBytes
	for i, f := range files {
		raw, err := readAtMost(filepath.Join(path, f.name), left+1)
		if err != nil {
			return nil, f.explain(errors.Unwrap(err))
		}
		if left -= len(raw); left < 0 {
			return nil, fmt.Errorf("it is larger than %d MiB", maxDefinitionsBytes>>20)
		}
		files[i].raw = raw
	}
	return files, nil
}

func readAtMost(name string, bytes int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, int64(bytes)))
}

// parseDefinitions joins the files, so that they are imported as one change.
func parseDefinitions(files []definitionsFile) (all *definitions.File, err error) {
	for _, f := range files {
		parsed, err := definitions.ParseFile(f.raw)
		if err != nil {
			return nil, f.explain(err)
		}
		if all == nil {
			all = parsed
			continue
		}
		all.Append(parsed)
	}
	return all, nil
}
