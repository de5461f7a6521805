package main

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/pem"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/warrenmq/warren/internal/platform/version"
)

// imageFiles is the file system of the image: the binary, and what it needs from a system.
func (r *release) imageFiles(b *binary) ([]file, error) {
	var program, config, licence []byte
	for name, data := range map[string]*[]byte{
		b.path: &program, filepath.Join(r.source, "tools/release/packaging/image.toml"): &config, filepath.Join(r.source, "LICENSE"): &licence,
	} {
		var err error
		if *data, err = os.ReadFile(name); err != nil {
			return nil, err
		}
	}
	var roots bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a file of certificates cannot say under which conditions one counts
			if err := pem.Encode(&roots, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
				return nil, err
			}
		}
	}
	var all []file
	for _, dir := range strings.Fields(`etc etc/rabbitmq etc/rabbitmq/conf.d etc/ssl etc/ssl/certs etc/warren usr usr/bin usr/local usr/local/bin
		usr/share usr/share/doc usr/share/doc/warren var var/lib`) {
		all = append(all, file{name: dir, dir: true, mode: 0o755})
	}
	// A new volume gets the permissions of its place, and a container may run as any user.
	for _, dir := range []string{"var/lib/warren", "var/lib/rabbitmq", "var/lib/rabbitmq/mnesia"} {
		all = append(all, file{name: dir, dir: true, mode: 0o1777, uid: imageUser})
	}
	// Health checks and scripts that were written for RabbitMQ's image call these.
	for _, name := range strings.Fields("rabbitmqctl rabbitmq-diagnostics rabbitmq-queues rabbitmq-streams rabbitmq-upgrade rabbitmq-plugins rabbitmq-server") {
		all = append(all, file{name: "usr/bin/" + name, mode: 0o777, link: "warren"})
	}
	zones, err := timeZones()
	if err != nil {
		return nil, err
	}
	all = append(all, zones...)
	text := func(name string, data []byte) file { return file{name: name, mode: 0o644, data: data} }
	return append(all,
		file{name: "tmp", dir: true, mode: 0o1777},
		file{name: "bin", mode: 0o777, link: "usr/bin"},
		file{name: "usr/local/bin/docker-entrypoint.sh", mode: 0o777, link: "../../bin/warren"},
		file{name: "docker-entrypoint.sh", mode: 0o777, link: "usr/bin/warren"}, // where RabbitMQ's image once had it
		text("etc/passwd", []byte("root:x:0:0:root:/:/sbin/nologin\nwarren:x:10001:10001:WarrenMQ:/var/lib/warren:/sbin/nologin\n"+
			"rabbitmq:x:10001:10001:WarrenMQ:/var/lib/warren:/sbin/nologin\n")),
		text("etc/group", []byte("root:x:0:\nwarren:x:10001:\nrabbitmq:x:10001:\n")),
		text("etc/ssl/certs/ca-certificates.crt", roots.Bytes()),
		text("etc/warren/warren.toml", config),
		text("usr/share/doc/warren/LICENSE", licence),
		text("usr/share/doc/warren/"+noticesFile, r.notices),
		file{name: "usr/bin/warren", mode: 0o755, data: program},
	), nil
}

// timeZones returns the files for TZ, from Go's copy of the database, which is in the public domain.
func timeZones() ([]file, error) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, commandError(err)
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib/time/zoneinfo.zip"))
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	const dir = "usr/share/zoneinfo"
	files, err := readTree(archive)
	for i := range files {
		files[i].name = dir + "/" + files[i].name
	}
	return append([]file{{name: dir, dir: true, mode: 0o755}}, files...), err
}

// buildLayers writes only the files of the image, as warren.tar and shell.tar, for the Dockerfile. It needs no git.
func (r *release) buildLayers(ctx context.Context, p platform) error {
	b, err := r.compile(ctx, p, "-buildvcs=auto")
	if err != nil {
		return err
	}
	r.version = version.Of(b.info)
	if err := r.readModules(ctx, []*binary{b}); err != nil {
		return err
	}
	own, err := r.imageFiles(b)
	if err != nil {
		return err
	}
	shell, err := r.shellFiles(ctx, p.arch)
	if err != nil {
		return err
	}
	if err := r.create("warren.tar", func(w io.Writer) error { return writeTar(w, own, r.time) }); err != nil {
		return err
	}
	return r.create("shell.tar", func(w io.Writer) error { return writeTar(w, shell, r.time) })
}
