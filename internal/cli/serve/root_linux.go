package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/warrenmq/warren/internal/cli/local"
)

// LeaveRoot is for a process that starts as root in the container image. It gives the broker's directories to the broker's
// user, and runs the same command line again as that user. It returns only if there is nothing to do, or with an error.
//
// Root reads no configuration but the names of RabbitMQ's folders, and changes nothing outside of the broker's own.
func LeaveRoot(stderr io.Writer) error {
	if !local.InImage() || os.Geteuid() != 0 {
		return nil
	}
	accounts, err := local.ImageAccounts()
	if err != nil || accounts[0].User == 0 {
		return err
	}
	v := mountedVolumes()
	to := v.account(accounts)
	dirs := []string{ownVolume}
	if dir, _ := v.dataDirectory(ownVolume); os.Getenv("WARREN_DATA") == "" && filepath.Base(dir) == ourFolder || v.hasData(dir) {
		dirs = append(dirs, dir)
	}
	for _, dir := range slices.Compact(dirs) {
		if err := v.takeOver(dir, to); err != nil { // some file systems have no owners, and let everybody write
			fmt.Fprintf(stderr, "warren: %s cannot be given to user %d: %v\n", dir, to.User, err)
		}
	}
	groups, err := syscall.Getgroups()
	groups = slices.DeleteFunc(groups, func(g int) bool { return g == 0 }) // the others were asked for, with group_add or fsGroup
	// All three are tried, and any failure ends the process.
	if err = cmp.Or(err, syscall.Setgroups(groups), syscall.Setgid(to.Group), syscall.Setuid(to.User)); err != nil {
		return fmt.Errorf(`the container starts as root and cannot become user %d (%w): start it as that user (user: "%[1]d"), or let it keep `+
			"the capabilities SETUID and SETGID; with %[3]s=0 the broker runs as root", to.User, err, local.RunAsEnv)
	}
	// A process that has changed its user is closed to that user's tools, until it runs a program.
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(program, os.Args, os.Environ())
}

// account returns the first account, unless something is mounted that only one of the others may read: people give keys,
// passwords and folders to the user of RabbitMQ's image.
func (v volumes) account(accounts []local.Account) local.Account {
	for _, at := range v.mounted {
		if top, _, _ := strings.Cut(strings.TrimPrefix(at, "/"), "/"); slices.Contains([]string{"", "proc", "sys", "dev"}, top) || at == ownVolume {
			continue
		}
		names := []string{v.root + at}
		if at != v.volumeOf(v.rabbitPlace()) { // the broker reads none of RabbitMQ's data
			for _, below := range []string{"/*", "/*/*"} {
				found, _ := filepath.Glob(v.root + at + below) // a name that is no pattern has no matches
				names = append(names, found...)
			}
		}
		for _, name := range names {
			info, err := os.Lstat(name)
			if err != nil || info.Mode()&0o004 != 0 {
				continue
			}
			owner := info.Sys().(*syscall.Stat_t)
			for _, a := range accounts[1:] {
				if int(owner.Uid) == a.User || int(owner.Gid) == a.Group && info.Mode()&0o040 != 0 {
					return a
				}
			}
		}
	}
	return accounts[0]
}

// takeOver makes dir if it is missing, and gives it to an account with all that is in it. Above it, only folders that would
// bar the way change their owner. The broker can have written anything there, so no link leads out of the volume.
func (v volumes) takeOver(dir string, to local.Account) error {
	at := cmp.Or(v.volumeOf(dir), dir)
	volume, err := os.OpenRoot(v.root + at)
	if err != nil {
		return err
	}
	defer volume.Close()
	top, err := filepath.Rel(at, dir)
	if err != nil {
		return err
	}
	if err := volume.MkdirAll(filepath.Dir(top), 0o755); err != nil {
		return err
	}
	if err := volume.Mkdir(top, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for above := top; above != "."; {
		above = filepath.Dir(above)
		if info, err := volume.Lstat(above); err == nil && info.Mode()&0o001 == 0 && local.Owner(info) != to.User {
			if err := volume.Lchown(above, to.User, -1); err != nil {
				return err
			}
		}
	}
	// The top comes last, so that the next start goes on with what was interrupted.
	if info, err := volume.Lstat(top); err != nil || !info.IsDir() || local.Owner(info) == to.User {
		return err
	}
	err = fs.WalkDir(volume.FS(), top, func(name string, e fs.DirEntry, err error) error {
		switch mounted := slices.Contains(v.mounted, filepath.Join(at, name)); {
		case err != nil || name == top:
			return err
		case mounted && e.IsDir():
			return fs.SkipDir
		case mounted:
			return nil
		}
		return volume.Lchown(name, to.User, to.Group)
	})
	if err != nil {
		return err
	}
	return volume.Lchown(top, to.User, to.Group)
}
