package local

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// ImageEnv is set in the container image.
const ImageEnv = "WARREN_IMAGE"

// RunAsEnv names the user that a broker in the image becomes if it starts as root: UID or UID:GID.
const RunAsEnv = "WARREN_RUN_AS"

// RabbitFiles is where the image has RabbitMQ's configuration.
const RabbitFiles = "/etc/rabbitmq"

// Account is a user with a group.
type Account struct{ User, Group int }

// ImageAccounts returns whom a broker in the image may become if it starts as root: the account in RunAsEnv, or else the
// image's own and those of RabbitMQ's images, Debian's and Alpine's.
func ImageAccounts() ([]Account, error) {
	named := os.Getenv(RunAsEnv)
	if named == "" {
		return []Account{{10001, 10001}, {999, 999}, {100, 101}}, nil
	}
	user, group, both := strings.Cut(named, ":")
	if !both {
		group = user
	}
	uid, userErr := strconv.ParseUint(user, 10, 31)
	gid, groupErr := strconv.ParseUint(group, 10, 31)
	if userErr != nil || groupErr != nil {
		return nil, fmt.Errorf("%s: want numbers, UID or UID:GID, not %.40q", RunAsEnv, named)
	}
	return []Account{{int(uid), int(gid)}}, nil
}

// InImage reports whether this process runs in the container image.
func InImage() bool { return os.Getenv(ImageEnv) != "" }

// Places says where sockets are, and whose a client uses.
type Places struct {
	// Service is a folder that root has made for the broker's user, whoever that is.
	Service string
	// Shared are folders in which every user can make a folder for sockets.
	Shared []string
	// Trusted are the users whose folders in Shared a client looks into.
	Trusted []int
}

// Usual returns the places of this machine. They do not depend on TMPDIR, which is often not the same for a broker and a
// client. /dev/shm is what can be written in a container with a read-only file system.
func Usual() Places {
	p := Places{Service: "/run/warren", Shared: []string{"/tmp", "/dev/shm"}, Trusted: []int{os.Geteuid()}}
	if os.Geteuid() == 0 && InImage() {
		accounts, _ := ImageAccounts() // with an error, no broker has started
		for _, a := range accounts {
			p.Trusted = append(p.Trusted, a.User)
		}
		if first, err := os.Stat("/proc/1"); err == nil { // the user that the container was started as
			p.Trusted = append(p.Trusted, Owner(first))
		}
		slices.Sort(p.Trusted)
		p.Trusted = slices.Compact(p.Trusted)
	}
	return p
}

// folder is one that holds sockets, with the user to whom it has to belong.
type folder struct {
	path string
	user int
}

// folders returns the folders of these users, and that of the service if nobody but root can have made it.
func (p Places) folders(users ...int) []folder {
	var all []folder
	if info, err := os.Lstat(p.Service); err == nil {
		if above, err := os.Stat(filepath.Dir(p.Service)); err == nil && Owner(above) == 0 && above.Mode().Perm()&0o022 == 0 {
			all = append(all, folder{p.Service, Owner(info)})
		}
	}
	for _, user := range users {
		for _, shared := range p.Shared {
			all = append(all, folder{filepath.Join(shared, "warren-"+strconv.Itoa(user)), user})
		}
	}
	return all
}

// check returns an error unless the folder is its user's alone.
func (f folder) check() error {
	info, err := os.Lstat(f.path)
	switch {
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeDir:
		return fmt.Errorf("%s is not a folder", f.path)
	case Owner(info) != f.user:
		return fmt.Errorf("%s belongs to user %d", f.path, Owner(info))
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("%s is open to other users", f.path)
	}
	return nil
}

// sockets returns the paths in the folder whose names begin with prefix.
func (f folder) sockets(prefix string) []string {
	entries, _ := os.ReadDir(f.path) // what cannot be read cannot be used
	var paths []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) && e.Type() == fs.ModeSocket {
			paths = append(paths, filepath.Join(f.path, e.Name()))
		}
	}
	return paths
}

// networkPrefix begins the names of the sockets of all brokers in this network namespace. In another one, the same port
// is another broker's.
func networkPrefix() string {
	link, _ := os.Readlink("/proc/self/ns/net") // other systems have one network
	return "net" + strings.Trim(link, "net:[]") + "-"
}

// portPrefix begins the name of the socket of the broker whose management API is at this port of localhost.
func portPrefix(port int) string { return networkPrefix() + "api" + strconv.Itoa(port) + "-" }
