package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Identity says to which cluster data belong. Nodes with different ones do not talk to each other.
type Identity struct {
	// Cluster is random. It stays the same when a cluster begins anew with the data of one of its nodes.
	Cluster uint64 `json:"cluster"`
	// Generation is how often the cluster has begun, and Begun is another random number each time. A cluster
	// that format 1 has kept has generation 0.
	Generation int    `json:"generation"`
	Begun      uint64 `json:"begun"`
}

// Before reports whether a cluster has begun anew since, as other.
func (i Identity) Before(other Identity) bool {
	return i.Cluster == other.Cluster && i.Generation < other.Generation
}

// Strangers reports whether two replicas must not talk to each other. A fresh one may talk to all.
func Strangers(a, b *Membership) bool {
	return len(a.Members) > 0 && len(b.Members) > 0 && a.Identity != b.Identity
}

// next returns the identity of a cluster that begins with the data of this one.
func (i Identity) next(random func() uint64) Identity {
	if i == (Identity{Generation: -1}) { // there are no such data
		return Identity{Cluster: random(), Generation: 1, Begun: random()}
	}
	return Identity{Cluster: i.Cluster, Generation: i.Generation + 1, Begun: random()}
}

const (
	// originFile has the identity of the cluster that the files of a broker come from. Extract writes it. It is next to the
	// directory "cluster", and macOS and Windows do not distinguish names by case.
	originFile = "ORIGIN"
	// fenceFile is in the directory of a replica whose cluster has begun anew without it. It has the new
	// identity.
	fenceFile = "FENCED"
	// recoverFile is in the directory of a replica while Recover changes its files. It has the identity that the cluster
	// gets.
	recoverFile = "RECOVERING"

	identityFormat = 1
)

// identityText is what both files contain, as JSON.
type identityText struct {
	Format int `json:"format"`
	Identity
}

func readIdentity(fsys vfs.FS, path string) (i Identity, err error) {
	text, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return i, err
	}
	t := identityText{}
	if err := json.Unmarshal(text, &t); err != nil {
		return i, fmt.Errorf("%s: %w", path, err)
	}
	if t.Format != identityFormat {
		return i, fmt.Errorf("%s: the format is %d, and this program reads %d only", path, t.Format, identityFormat)
	}
	return t.Identity, nil
}

func writeIdentity(fsys vfs.FS, path string, i Identity) error {
	text, err := json.Marshal(identityText{identityFormat, i})
	if err != nil {
		return err
	}
	return errors.Join(vfs.WriteFile(fsys, path, append(text, '\n')), fsys.SyncDir(filepath.Dir(path)))
}

// origin returns the identity of the cluster that the plain files in a directory come from. Its generation is -1
// if they come from none.
func origin(fsys vfs.FS, dir string) (Identity, error) {
	none := Identity{Generation: -1}
	if dir == "" {
		return none, nil
	}
	i, err := readIdentity(fsys, filepath.Join(dir, originFile))
	if errors.Is(err, fs.ErrNotExist) {
		return none, nil
	}
	return i, err
}

// fenced returns an error if the cluster has begun anew without the replica in a directory.
func fenced(fsys vfs.FS, dir string) error {
	i, err := readIdentity(fsys, filepath.Join(dir, fenceFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("the data in %s are out of date: the cluster has begun anew without them (generation %d). Move the directory away, and start this node with an empty one", dir, i.Generation)
}

// recovered returns an error if Recover was interrupted in a directory that still has this identity. The files contain
// entries then that perhaps only this replica had.
func recovered(fsys vfs.FS, dir string, now Identity) error {
	path := filepath.Join(dir, recoverFile)
	i, err := readIdentity(fsys, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || i != now: // it may have been interrupted while it wrote this file
		return fmt.Errorf("warren cluster recover did not finish in %s: run it again. Or, if the other nodes have their data, move the directory away, and start this node with an empty one", dir)
	}
	return errors.Join(fsys.Remove(path), fsys.SyncDir(dir))
}

// Fence ends the replica for good, because its cluster has begun anew without it. It always returns an error.
func (r *Replica) Fence(by Identity) error {
	err := writeIdentity(r.cfg.FS, filepath.Join(r.cfg.Dir, fenceFile), by)
	return errors.Join(err, fenced(r.cfg.FS, r.cfg.Dir))
}
