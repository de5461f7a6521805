package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// How the unit that the documentation shows starts the broker, and how the packages do.
const (
	byHandStart  = "ExecStart=/usr/local/bin/warren serve --data /var/lib/warren\n"
	packageStart = "ExecStart=/usr/bin/warren serve --config /etc/warren/warren.toml\n"
)

// writePackage writes a deb or an rpm.
func (r *release) writePackage(b *binary, format string) error {
	contents, err := r.packageFiles(b, format)
	if err != nil {
		return err
	}
	script := func(name string) string { return filepath.Join(r.source, "tools/release/packaging", name) }
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "warren", Arch: b.arch, Platform: "linux", Version: r.version, Release: r.revision,
		Section: "net", Priority: "optional", Maintainer: r.maintainer, Vendor: "WarrenMQ",
		Homepage: "https://github.com/warrenmq/warren", License: "Apache-2.0", MTime: r.time,
		Description: "AMQP 0-9-1 message broker\nWarrenMQ is a message broker that RabbitMQ's clients and tools use unchanged.",
		Overridables: nfpm.Overridables{
			Contents: contents,
			Scripts:  nfpm.Scripts{PostInstall: script("postinst.sh"), PreRemove: script("prerm.sh"), PostRemove: script("postrm.sh")},
			RPM:      nfpm.RPM{BuildHost: "localhost", Summary: "AMQP 0-9-1 message broker"},
		},
	})
	if format == "deb" {
		info.Depends, info.Recommends = []string{"passwd"}, []string{"systemd"}
	} else {
		info.Depends = []string{"systemd", "shadow-utils"}
	}
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	return r.create(packager.ConventionalFileName(info), func(w io.Writer) error { return packager.Package(info, w) })
}

// packageFiles lays out what stands where on a Linux system.
func (r *release) packageFiles(b *binary, format string) (files.Contents, error) {
	unit := string(r.shared(serviceFile))
	if !strings.Contains(unit, byHandStart) {
		return nil, fmt.Errorf("docs/%s does not have the line %q any more", serviceFile, byHandStart)
	}
	unit = strings.Replace(unit, byHandStart, packageStart, 1)
	dir := filepath.Join(r.work, format+"_"+b.arch)
	var all files.Contents
	add := func(to, kind string, mode fs.FileMode, data []byte) error {
		from := filepath.Join(dir, filepath.FromSlash(to))
		if err := os.MkdirAll(filepath.Dir(from), 0o755); err != nil {
			return err
		}
		all = append(all, &files.Content{Source: from, Destination: to, Type: kind, FileInfo: &files.ContentFileInfo{Mode: mode, MTime: r.time, Owner: "root", Group: "root"}})
		return os.WriteFile(from, data, 0o644)
	}
	program, err := os.ReadFile(b.path)
	if err != nil {
		return nil, err
	}
	if err := add("/usr/bin/warren", "", 0o755, program); err != nil {
		return nil, err
	}
	zsh := "/usr/share/zsh/vendor-completions/_warren"
	if format == "rpm" {
		zsh = "/usr/share/zsh/site-functions/_warren"
	}
	texts := map[string][]byte{
		"/usr/lib/systemd/system/warren.service":           []byte(unit),
		"/usr/share/bash-completion/completions/warren":    r.shared("completions/warren.bash"),
		"/usr/share/fish/vendor_completions.d/warren.fish": r.shared("completions/warren.fish"),
		zsh:                               r.shared("completions/warren.zsh"),
		"/usr/share/doc/warren/copyright": append(bytes.Clone(r.shared("LICENSE")), r.notices...),
	}
	for _, f := range r.documents {
		texts["/usr/share/doc/warren/"+f.name] = f.data
	}
	for _, f := range r.share {
		if strings.HasPrefix(f.name, "man/") {
			texts["/usr/share/man/man1/"+path.Base(f.name)+".gz"] = compress(f.data)
		}
	}
	for to, data := range texts { // the package sorts them
		if err := add(to, "", 0o644, data); err != nil {
			return nil, err
		}
	}
	for name, to := range map[string]string{"sysusers.conf": "/usr/lib/sysusers.d/warren.conf", "warren.toml": "/etc/warren/warren.toml"} {
		data, err := os.ReadFile(filepath.Join(r.source, "tools/release/packaging", name))
		if err != nil {
			return nil, err
		}
		kind := ""
		if strings.HasPrefix(to, "/etc/") {
			kind = files.TypeConfigNoReplace
		}
		if err := add(to, kind, 0o644, data); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// compress is gzip without a name and a time.
func compress(data []byte) []byte {
	var out bytes.Buffer
	z, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	z.Write(data)                                           // a buffer takes everything
	z.Close()
	return out.Bytes()
}
