package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/platform/version"
)

// release is one run of this command.
type release struct {
	source     string // the repository
	out        string // where the files of the release go
	work       string // temporary files
	revision   string
	maintainer string // name and address in the packages
	stdout     io.Writer

	version string    // without v, the same for all binaries
	time    time.Time // of the commit: every time in the output
	notices []byte    // licences of everything in the binaries
	share   []file    // what all archives and packages contain besides the binary

	documents []file // the part of share that is README.md and what it leads to
	modules   modules
	shells    []string // architectures for which the image has busybox
}

// binary is the program for one platform.
type binary struct {
	platform
	path string
	info *debug.BuildInfo
}

func (r *release) build(ctx context.Context, targets []platform, key *signer) error {
	if err := r.readCommit(ctx); err != nil {
		return err
	}
	var binaries []*binary
	for _, p := range targets {
		fmt.Fprintln(r.stdout, "building", p)
		b, err := r.compile(ctx, p, "-buildvcs=true")
		if err != nil {
			return err
		}
		binaries = append(binaries, b)
	}
	r.version = version.Of(binaries[0].info)
	if err := r.readModules(ctx, binaries); err != nil {
		return err
	}
	if err := r.makeShared(); err != nil {
		return err
	}
	for _, b := range binaries {
		if err := r.writeArchive(b); err != nil {
			return fmt.Errorf("archive for %v: %w", b.platform, err)
		}
		if b.os != "linux" {
			continue
		}
		for _, format := range []string{"deb", "rpm"} {
			if err := r.writePackage(b, format); err != nil {
				return fmt.Errorf("%s for %s: %w", format, b.arch, err)
			}
		}
	}
	if err := r.writeImages(ctx, binaries); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	if err := r.writeChart(); err != nil {
		return fmt.Errorf("chart: %w", err)
	}
	if err := r.writeBill(); err != nil {
		return fmt.Errorf("bill of materials: %w", err)
	}
	return r.writeSums(key)
}

// readCommit takes the time from git, and the maintainer if none is given, and warns about changes that are not committed.
func (r *release) readCommit(ctx context.Context) error {
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, "git", append([]string{"-C", r.source}, args...)...).Output()
		if err != nil {
			return "", fmt.Errorf("git %s: %w", args[0], commandError(err))
		}
		return strings.TrimSpace(string(out)), nil
	}
	commit, err := git("log", "-1", "--format=%ct %cn <%ce>")
	if err != nil {
		return err
	}
	seconds, committer, _ := strings.Cut(commit, " ")
	if r.maintainer == "" {
		r.maintainer = committer
	}
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return err
	}
	r.time = time.Unix(unix, 0).UTC()
	changed, err := git("status", "--porcelain")
	if changed != "" {
		fmt.Fprintln(r.stdout, "warning: there are changes that are not committed, so nobody can build the same")
	}
	return err
}

// compile builds a static binary that depends on nothing but the source and the version of Go.
func (r *release) compile(ctx context.Context, p platform, stamp string) (*binary, error) {
	b := &binary{platform: p, path: filepath.Join(r.work, p.os+"_"+p.arch, "warren")}
	if p.os == "windows" {
		b.path += ".exe"
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", stamp, "-pgo=cmd/warren/warren.pgo", "-ldflags=-s -w -buildid=", "-o", b.path, "./cmd/warren")
	cmd.Dir = r.source
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch,
		"GOFLAGS=", "GOWORK=off", "GOEXPERIMENT=", "GOAMD64=v1", "GOARM64=v8.0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build for %v: %w\n%s", p, err, out)
	}
	var err error
	b.info, err = buildinfo.ReadFile(b.path)
	return b, err
}

// commandError adds what a command has printed to its error.
func commandError(err error) error {
	if e, ok := err.(*exec.ExitError); ok && len(e.Stderr) > 0 {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(e.Stderr)))
	}
	return err
}
