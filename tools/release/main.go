package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return
		}
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run builds a release. All files are made in a new directory, which gets its name only when
// everything is there.
func run(ctx context.Context, args []string, stdout io.Writer) error {
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	out := flags.String("out", "dist", "`DIR` to write to; it must not exist")
	source := flags.String("source", "../..", "`DIR` of the repository")
	keyFile := flags.String("key", "", "PEM `FILE` with the ECDSA P-256 key that signs; without one nothing is signed")
	only := flags.String("only", "", "platforms to build, such as linux/amd64,linux/arm64 (default all)")
	revision := flags.String("revision", "1", "`NUMBER` of this packaging of the same version, in the deb and the rpm")
	maintainer := flags.String("maintainer", "", "`NAME <ADDRESS>` that the deb and the rpm name (default the committer)")
	layers := flags.Bool("layers", false, "write only the files of the image, for the one platform of --only; the Dockerfile uses this")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if _, err := os.Lstat(*out); err == nil {
		return fmt.Errorf("%s exists: remove it, or choose another directory with --out", *out)
	}
	targets, err := choose(*only)
	if err != nil {
		return err
	}
	if *layers && (len(targets) != 1 || targets[0].os != "linux") {
		return errors.New("--layers needs one platform of Linux in --only")
	}
	var key *signer
	if *keyFile != "" {
		if key, err = readKey(*keyFile); err != nil {
			return err
		}
	}
	r := &release{revision: *revision, maintainer: *maintainer, stdout: stdout}
	if r.source, err = filepath.Abs(*source); err != nil {
		return err
	}
	if r.out, err = os.MkdirTemp(filepath.Dir(filepath.Clean(*out)), ".release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.out)
	if r.work, err = os.MkdirTemp("", "release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if *layers {
		r.time = time.Now().Truncate(time.Second)
		err = r.buildLayers(ctx, targets[0])
	} else {
		err = r.build(ctx, targets, key)
	}
	if err != nil {
		return err
	}
	if err := os.Chmod(r.out, 0o755); err != nil {
		return err
	}
	return os.Rename(r.out, *out)
}

// platform is what a binary is built for, in Go's words.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

func platforms() []platform {
	return []platform{
		{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}, {"windows", "arm64"},
	}
}

// choose returns the platforms of a list, in our order.
func choose(list string) ([]platform, error) {
	all := platforms()
	if list == "" {
		return all, nil
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.ContainsFunc(all, func(p platform) bool { return p.String() == name }) {
			return nil, fmt.Errorf("--only: there is no platform %q; there are %v", name, all)
		}
	}
	return slices.DeleteFunc(all, func(p platform) bool { return !slices.Contains(names, p.String()) }), nil
}
