package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// The user that the broker runs as. Its number is far from those of a host's own users.
const imageUser = 10001

// shellUser is whom the image with a shell starts as. Like RabbitMQ's image it takes its volumes over, and then leaves root.
const shellUser = "0:0"

const imageName = "warrenmq/warren"

// imageConfig is how a container of the image runs. The Dockerfile says the same.
func imageConfig() v1.Config {
	return v1.Config{
		User: "10001:10001", WorkingDir: "/var/lib/warren",
		Env:        []string{"PATH=/usr/local/bin:/usr/bin", "WARREN_CONFIG=/etc/warren/warren.toml", "WARREN_IMAGE=1"},
		Entrypoint: []string{"/usr/local/bin/docker-entrypoint.sh"}, Cmd: []string{"serve"},
		ExposedPorts: map[string]struct{}{"5671/tcp": {}, "5672/tcp": {}, "15671/tcp": {}, "15672/tcp": {}, "15692/tcp": {}},
		// Not /var/lib/rabbitmq: the broker takes a mount there for the user's choice.
		Volumes: map[string]struct{}{"/var/lib/warren": {}}, StopSignal: "SIGTERM",
		Healthcheck: &v1.HealthConfig{
			Test:     []string{"CMD", "/usr/bin/warren", "ctl", "--quiet", "ping"},
			Interval: 30e9, Timeout: 10e9, StartPeriod: 60e9, Retries: 3,
		},
	}
}

// writeImages writes the image with a shell and the one without, each for all architectures. The first is the second with one
// more layer.
func (r *release) writeImages(ctx context.Context, binaries []*binary) error {
	var plain, withShell []v1.Image
	for _, b := range binaries {
		if b.os != "linux" {
			continue
		}
		config := imageConfig()
		config.Labels = map[string]string{
			"org.opencontainers.image.title": "WarrenMQ", "org.opencontainers.image.version": r.version,
			"org.opencontainers.image.source": "https://github.com/warrenmq/warren", licencesLabel: "Apache-2.0",
		}
		image, err := mutate.ConfigFile(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON),
			&v1.ConfigFile{Created: v1.Time{Time: r.time}, OS: b.os, Architecture: b.arch, Config: config, RootFS: v1.RootFS{Type: "layers"}})
		if err != nil {
			return err
		}
		files, err := r.imageFiles(b)
		if err != nil {
			return err
		}
		if image, err = r.addLayer(image, files); err != nil {
			return err
		}
		plain = append(plain, image)
		if image, err = r.addShell(ctx, image, b.arch); err != nil {
			return err
		}
		withShell = append(withShell, image)
		r.shells = append(r.shells, b.arch)
	}
	if len(plain) == 0 {
		return nil
	}
	if err := r.writeImage("warren_"+r.version+"_image-noshell.tar", r.version+"-noshell", plain); err != nil {
		return err
	}
	if err := r.writeImage("warren_"+r.version+"_image.tar", r.version, withShell); err != nil {
		return err
	}
	return r.writeShellSources(ctx)
}

const licencesLabel = "org.opencontainers.image.licenses"

func (r *release) addShell(ctx context.Context, image v1.Image, arch string) (v1.Image, error) {
	files, err := r.shellFiles(ctx, arch)
	if err != nil {
		return nil, err
	}
	if image, err = r.addLayer(image, files); err != nil {
		return nil, err
	}
	described, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	described = described.DeepCopy()
	described.Config.User = shellUser
	described.Config.Labels[licencesLabel] += " AND GPL-2.0-only AND LGPL-2.1-or-later"
	return mutate.ConfigFile(image, described)
}

func (r *release) addLayer(image v1.Image, files []file) (v1.Image, error) {
	var packed bytes.Buffer
	if err := writeTarGz(&packed, files, r.time); err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil },
		tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.time}, CreatedBy: "tools/release"}})
}

// writeImage writes an archive in the OCI image layout. It also has the manifest.json of Docker's classic image store, which
// has one architecture for a tag: there the tag stands for the first image, and TAG-ARCH for each.
func (r *release) writeImage(name, tag string, images []v1.Image) error {
	var index v1.ImageIndex = empty.Index
	var classic tarball.Manifest
	for _, image := range images {
		described, err := image.ConfigFile()
		if err != nil {
			return err
		}
		manifest, err := image.Manifest()
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: described.Platform()}})
		entry := tarball.Descriptor{Config: "blobs/sha256/" + manifest.Config.Digest.Hex, RepoTags: []string{imageName + ":" + tag + "-" + described.Architecture}}
		if len(classic) == 0 {
			entry.RepoTags = append(entry.RepoTags, imageName+":"+tag)
		}
		for _, layer := range manifest.Layers {
			entry.Layers = append(entry.Layers, "blobs/sha256/"+layer.Digest.Hex)
		}
		classic = append(classic, entry)
	}
	dir, err := layout.Write(filepath.Join(r.work, name), empty.Index)
	if err != nil {
		return err
	}
	names := map[string]string{"org.opencontainers.image.ref.name": tag, "io.containerd.image.name": "docker.io/" + imageName + ":" + tag}
	if err := dir.AppendIndex(index, layout.WithAnnotations(names)); err != nil {
		return err
	}
	text, err := json.Marshal(classic)
	if err != nil {
		return err
	}
	files, err := readTree(os.DirFS(string(dir)))
	if err != nil {
		return err
	}
	return r.create(name, func(w io.Writer) error {
		return writeTar(w, append(files, file{name: "manifest.json", mode: 0o644, data: text}), r.time)
	})
}

// readTree returns all files and folders, in the order of their names.
func readTree(tree fs.FS) (files []file, err error) {
	err = fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		f := file{name: name, dir: true, mode: 0o755}
		if !e.IsDir() {
			f.dir, f.mode = false, 0o644
			f.data, err = fs.ReadFile(tree, name)
		}
		files = append(files, f)
		return err
	})
	return files, err
}
