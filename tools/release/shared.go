package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra/doc"

	"github.com/warrenmq/warren/internal/cli"
)

const (
	serviceFile = "warren.service"
	noticesFile = "THIRD-PARTY-LICENSES.txt"
)

// makeShared collects what archives and packages contain besides the binary: documents, the
// manual pages and the completions, which are made from the commands.
func (r *release) makeShared() error {
	documents, err := readPages(os.DirFS(r.source))
	if err != nil {
		return err
	}
	r.documents, r.share = documents, slices.Clone(documents)
	r.share = append(r.share, file{name: serviceFile, mode: 0o644, data: r.shared("docs/" + serviceFile)})
	r.share = append(r.share, file{name: noticesFile, mode: 0o644, data: r.notices})
	pages, err := r.manual()
	if err != nil {
		return err
	}
	r.share = append(r.share, pages...)
	root := cli.Root()
	for _, shell := range []struct {
		name  string
		write func(*bytes.Buffer) error
	}{
		{"warren.bash", func(b *bytes.Buffer) error { return root.GenBashCompletionV2(b, true) }},
		{"warren.zsh", func(b *bytes.Buffer) error { return root.GenZshCompletion(b) }},
		{"warren.fish", func(b *bytes.Buffer) error { return root.GenFishCompletion(b, true) }},
		{"warren.ps1", func(b *bytes.Buffer) error { return root.GenPowerShellCompletionWithDesc(b) }},
	} {
		var text bytes.Buffer
		if err := shell.write(&text); err != nil {
			return err
		}
		r.share = append(r.share, file{name: "completions/" + shell.name, mode: 0o644, data: text.Bytes()})
	}
	return nil
}

// manual makes a page for each command. The verbs of warren ctl are described on its page.
func (r *release) manual() ([]file, error) {
	dir := filepath.Join(r.work, "man")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	root := cli.Root()
	root.DisableAutoGenTag = true
	header := &doc.GenManHeader{Section: "1", Source: "WarrenMQ " + r.version, Manual: "WarrenMQ", Date: &r.time}
	if err := doc.GenManTree(root, header, dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var pages []file
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "warren-ctl-") || strings.HasPrefix(e.Name(), "warren-completion") {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		pages = append(pages, file{name: "man/" + e.Name(), mode: 0o644, data: data})
	}
	slices.SortFunc(pages, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return pages, nil
}

// shared returns a file that makeShared has made.
func (r *release) shared(name string) []byte {
	for _, f := range r.share {
		if f.name == name {
			return f.data
		}
	}
	return nil
}
