package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/sys/unix"
)

// This file does what a container engine does, with namespaces and util-linux.

// containerAddress is a container's own, inside its network. A client that uses it does not come from a loopback address.
const containerAddress = "192.0.2.1"

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unpacked is an image that is ready to run.
type unpacked struct {
	root   string
	config v1.Config
}

// classicImage reads an archive as Docker's classic store does, by its manifest.json.
func classicImage(t *testing.T, archive string) v1.Image {
	open := func() (io.ReadCloser, error) { return os.Open(archive) }
	for _, entry := range must(tarball.LoadManifest(open))(t) {
		if strings.HasSuffix(entry.RepoTags[0], "-"+runtime.GOARCH) {
			tag := must(name.NewTag(entry.RepoTags[0]))(t)
			return must(tarball.Image(open, &tag))(t)
		}
	}
	t.Fatalf("%s has no image for %s", archive, runtime.GOARCH)
	return nil
}

func unpack(t *testing.T, archive string) unpacked {
	image := classicImage(t, archive)
	u := unpacked{root: t.TempDir(), config: must(image.ConfigFile())(t).Config}
	check(t, os.Chmod(u.root, 0o755))
	content := mutate.Extract(image)
	defer content.Close()
	cmd := exec.Command("tar", "--numeric-owner", "-xpC", u.root)
	cmd.Stdin = content
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("tar: %v: %s", err, out)
	}
	return u
}

// output is what a container has written so far.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

type mount struct {
	from, to string
	readOnly bool
}

type container struct {
	user           string
	env            []string
	process        *os.Process
	stdout, stderr output
	ended          chan struct{}
	err            error // after ended
}

func identity(user string) []string {
	uid, gid, both := strings.Cut(user, ":")
	if !both {
		gid = "0"
	}
	return []string{"--setuid", uid, "--setgid", gid}
}

// startContainer runs the entry point in namespaces of its own, on a copy of the image that ends with them.
func startContainer(t *testing.T, image unpacked, config v1.Config, mounts []mount, readOnly, dropCapabilities bool) *container {
	work := t.TempDir()
	script := fmt.Sprintf(`cd %q; mount --make-rprivate /; mount -t tmpfs none .; cd %[1]q; mkdir root up tmp
		mount -t overlay none -o lowerdir=%q,upperdir=up,workdir=tmp root
		ip link set lo up; ip address add %s/32 dev lo
		mkdir root/proc root/dev; mount -t proc none root/proc; mount -t tmpfs -o mode=755 none root/dev
		mkdir -m 1777 root/dev/shm; touch root/dev/null; mount --bind /dev/null root/dev/null
		echo 127.0.0.1 localhost >root/etc/hosts
`, work, image.root, containerAddress)
	for _, m := range mounts {
		if must(os.Stat(m.from))(t).IsDir() {
			script += fmt.Sprintf("mkdir -p root%q\n", m.to)
		} else {
			script += fmt.Sprintf("mkdir -p root%q; touch root%q\n", filepath.Dir(m.to), m.to)
		}
		script += fmt.Sprintf("mount --bind -o %s %q root%q\n", map[bool]string{true: "ro", false: "rw"}[m.readOnly], m.from, m.to)
	}
	if readOnly {
		script += "mount -o remount,bind,ro root\n"
	}
	args := append([]string{"-ec", script + `exec env -i "$@"`, "container"}, config.Env...)
	who := identity(config.User)
	if dropCapabilities { // for root; other users have none anyway
		args, who = append(args, must(exec.LookPath("setpriv"))(t), "--bounding-set=-all,+sys_chroot"), nil
	}
	args = append(args, must(exec.LookPath("unshare"))(t), "--root", filepath.Join(work, "root"), "--wd", config.WorkingDir)
	args = slices.Concat(args, who, config.Entrypoint, config.Cmd)
	c := &container{user: config.User, env: config.Env, ended: make(chan struct{})}
	cmd := exec.Command("sh", args...)
	cmd.Stdout, cmd.Stderr = &c.stdout, &c.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET}
	check(t, cmd.Start())
	c.process = cmd.Process
	go func() {
		c.err = cmd.Wait()
		close(c.ended)
	}()
	t.Cleanup(func() {
		_ = c.process.Kill() // it has usually ended
		<-c.ended
		if t.Failed() {
			t.Logf("standard output:\n%sstandard error:\n%s", &c.stdout, &c.stderr)
		}
	})
	return c
}

// await waits until the container has written a text.
func (c *container) await(t *testing.T, in *output, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for !strings.Contains(in.String(), text) {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("the container does not say %q", text)
		case <-c.ended:
			if !strings.Contains(in.String(), text) {
				t.Fatalf("the container has ended (%v) before it said %q", c.err, text)
			}
		}
	}
}

// exec runs a command in the container.
func (c *container) exec(user string, command ...string) error {
	args := append([]string{"--target", strconv.Itoa(c.process.Pid), "--mount", "--net", "--pid", "--root", "--wd"}, identity(user)...)
	cmd := exec.Command("nsenter", append(args, command...)...)
	cmd.Env = c.env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q as %s: %w: %s", command, user, err, out)
	}
	return nil
}

// dial connects to a port of the container.
func (c *container) dial(_, address string) (nc net.Conn, err error) {
	_, port, _ := net.SplitHostPort(address)
	var dialing sync.WaitGroup
	dialing.Go(func() {
		runtime.LockOSThread() // for good: the thread ends with this goroutine, and its network with it
		var network *os.File
		if network, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", c.process.Pid)); err != nil {
			return
		}
		defer network.Close()
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err == nil {
			nc, err = net.Dial("tcp", net.JoinHostPort(containerAddress, port))
		}
	})
	dialing.Wait()
	return nc, err
}

func (c *container) stop(t *testing.T) {
	t.Helper()
	check(t, c.process.Signal(syscall.SIGTERM))
	<-c.ended
	check(t, c.err)
}
