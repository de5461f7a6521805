package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/cluster/raftlog"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/scratch"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A broker without a cluster has its files in a plain directory. Config.Data makes a cluster of them, and
// Extract makes such a directory of a node's.

// KeptDir is where a founder keeps the plain files that it has brought into the cluster.
const KeptDir = "before-cluster"

const (
	manifest = "MANIFEST" // a directory with a log has it
	lockFile = "LOCK"
)

// hasData reports whether there are plain files to bring into a cluster.
func (c *Config) hasData() bool {
	if c.Data == "" {
		return false
	}
	_, err := c.FS.Stat(filepath.Join(c.Data, manifest))
	return err == nil
}

// plainFiles returns the files below a directory, relative to it, and the directories that they are in.
func plainFiles(fsys vfs.FS, dir, below string) (files, dirs []string, err error) {
	names, err := fsys.List(filepath.Join(dir, below))
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		switch {
		case below != "":
		case name == KeptDir, name == "cluster", name == "scratch", name == lockFile, strings.HasPrefix(name, scratch.Prefix):
			continue
		}
		name = filepath.Join(below, name)
		if f, d, err := plainFiles(fsys, dir, name); err == nil {
			files, dirs = append(files, f...), append(append(dirs, name), d...)
		} else {
			files = append(files, name)
		}
	}
	return files, dirs, nil
}

// bring copies the plain files into the contents of the replica's tree, and returns their state.
func (r *Replica) bring() (s tree.State, err error) {
	fsys, from := r.cfg.FS, r.cfg.Data
	lock, err := fsys.Lock(filepath.Join(from, lockFile))
	if err != nil {
		return s, fmt.Errorf("a broker uses the data in %s: %w", from, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	files, dirs, err := plainFiles(fsys, from, "")
	if err != nil {
		return s, err
	}
	s.Names = []tree.Name{{Path: tree.BrokerDir}}
	for _, name := range dirs {
		s.Names = append(s.Names, tree.Name{Path: tree.BrokerDir + "/" + filepath.ToSlash(name)})
	}
	to, err := tree.NewImport(fsys, filepath.Join(r.cfg.Dir, r.machine.Dir))
	if err != nil {
		return s, err
	}
	for _, name := range files {
		s.LastID++
		bytes, err := to.Copy(s.LastID, filepath.Join(from, name))
		if err != nil {
			return s, errors.Join(err, to.Finish())
		}
		s.Names = append(s.Names, tree.Name{Path: tree.BrokerDir + "/" + filepath.ToSlash(name), File: s.LastID, Bytes: bytes})
	}
	return s, to.Finish()
}

// setAside moves plain files that are in the cluster now to KeptDir. The manifest goes last, so that an
// interrupted move is finished at the next start.
func (r *Replica) setAside() error {
	fsys, from := r.cfg.FS, r.cfg.Data
	files, dirs, err := plainFiles(fsys, from, "")
	if err != nil {
		return err
	}
	kept := filepath.Join(from, KeptDir)
	for _, name := range append([]string{""}, dirs...) {
		if err := fsys.MkdirAll(filepath.Join(kept, name)); err != nil {
			return err
		}
	}
	files = append(slices.DeleteFunc(files, func(name string) bool { return name == manifest }), manifest)
	for _, name := range files {
		if err := fsys.Rename(filepath.Join(from, name), filepath.Join(kept, name)); err != nil {
			return err
		}
	}
	for _, name := range slices.Backward(dirs) {
		if err := fsys.Remove(filepath.Join(from, name)); err != nil {
			return err
		}
	}
	r.cfg.Logger.Warn("cluster: the files of the broker without a cluster are kept; remove them when they are no longer needed", "directory", kept)
	return fsys.SyncDir(from)
}

// Kept describes what the directory of a stopped replica has.
type Kept struct {
	Name  string
	Files int
	Bytes int64
	// Last is the newest entry that the files include. Entries after Committed may never have been
	// confirmed to anybody.
	Last, Committed uint64
	// Generation is that of the cluster.
	Generation int
	// Torn says that the node stopped before it had everything that belongs to its files. So they contradict each other.
	Torn bool
}

var errNeverJoined = errors.New("this node has never belonged to a cluster")

// openStopped opens the log of a stopped replica.
func openStopped(fsys vfs.FS, dir string) (log *raftlog.Log, m machine, err error) {
	if _, err := fsys.Stat(filepath.Join(dir, manifest)); err != nil {
		return nil, m, fmt.Errorf("no data of a node: %w", err)
	}
	log, fresh, err := raftlog.Open(raftlog.Config{FS: fsys, Dir: dir})
	if err != nil {
		return nil, m, err
	}
	if !fresh {
		err = json.Unmarshal(log.Saved().Data, &m)
	}
	if err == nil && len(m.Members) == 0 {
		err = errNeverJoined
	}
	if err == nil {
		err = m.ReadableBy(NewestFormat)
	}
	if err != nil {
		return nil, m, errors.Join(err, log.Close())
	}
	return log, m, nil
}

// describe returns what the files of a replica contain once its whole log has been applied.
func (m *machine) describe(log *raftlog.Log, s tree.State) (k Kept, err error) {
	vote, _, err := log.InitialState()
	k = Kept{Name: m.Members[m.ID], Committed: vote.GetCommit(), Generation: m.Identity.Generation}
	k.Last, _ = log.LastIndex()
	k.Torn = k.Last < m.Whole
	for _, n := range s.Names {
		if n.File != 0 && strings.HasPrefix(n.Path, tree.BrokerDir+"/") {
			k.Files, k.Bytes = k.Files+1, k.Bytes+n.Bytes
		}
	}
	return k, err
}

// Extract writes the broker's files that the directory of a stopped replica contains to a new directory,
// where a broker without a cluster can open them. It changes nothing in the replica's directory.
func Extract(fsys vfs.FS, dir, to string) (done Kept, err error) {
	if names, err := fsys.List(to); err == nil && len(names) > 0 {
		return done, fmt.Errorf("the directory %s is not empty", to)
	}
	log, m, err := openStopped(fsys, dir)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	contents := filepath.Join(to, "contents")
	if err := copyContents(fsys, filepath.Join(dir, m.Dir), contents, m.Files); err != nil {
		return done, err
	}
	files, err := m.replay(fsys, log, contents)
	if err != nil {
		return done, err
	}
	s := files.State()
	files.Close()
	if done, err = m.describe(log, s); err != nil {
		return done, err
	}
	for _, n := range s.Names {
		name, ok := strings.CutPrefix(n.Path, tree.BrokerDir+"/")
		if !ok {
			continue
		}
		at := filepath.Join(to, filepath.FromSlash(name))
		if n.File == 0 {
			err = fsys.MkdirAll(at)
		} else {
			err = fsys.Rename(files.Path(n.File), at)
		}
		if err != nil {
			return done, err
		}
	}
	if err := writeIdentity(fsys, filepath.Join(to, originFile), m.Identity); err != nil {
		return done, err
	}
	tree.RemoveAll(fsys, contents)
	return done, syncDirs(fsys, to)
}

// Recover makes a stopped replica the first node of the next generation of its cluster, so that the data of all
// other nodes are out of date. What only they had is lost. The cluster has the given nodes then, of which others can join
// with empty directories.
func Recover(fsys vfs.FS, dir string, nodes map[string]string, random func() uint64) (done Kept, err error) {
	if err := fenced(fsys, dir); err != nil {
		return done, err
	}
	log, m, err := openStopped(fsys, dir)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	name := m.Members[m.ID]
	switch {
	case name == "":
		return done, errors.New("this node was removed from its cluster, so its data are older than those of the others. " +
			"If they are all that is left, copy them with warren cluster extract, and begin a new cluster with the copy")
	case nodes[name] == "":
		return done, fmt.Errorf("these are the data of node %q, which is not in the list of nodes", name)
	}
	if last, _ := log.LastIndex(); last < m.Whole {
		return done, errors.New("this node had not received all data when it stopped, so its files contradict each other. " +
			"Use the data of another node. If there are none, rescue what you can: warren cluster extract, and then warren salvage")
	}
	next := m.Identity.next(random)
	if err := writeIdentity(fsys, filepath.Join(dir, recoverFile), next); err != nil {
		return done, err
	}
	files, err := m.replay(fsys, log, filepath.Join(dir, m.Dir))
	if err != nil {
		return done, err
	}
	m.Files = files.State()
	files.Close()
	if done, err = m.describe(log, m.Files); err != nil {
		return done, err
	}
	done.Name = name // the log may have an entry that removes the node
	m.ID = newID(random)
	m.Membership = Membership{Identity: next, Nodes: nodes, Members: map[uint64]string{m.ID: name}}
	s := raftlog.State{Index: done.Last, Voters: []uint64{m.ID}}
	if s.Term, err = log.Term(done.Last); err == nil {
		s.Data, err = json.Marshal(m)
	}
	if err == nil {
		err = log.Reset(s)
	}
	if err == nil {
		err = recovered(fsys, dir, m.Identity)
	}
	done.Generation = m.Identity.Generation
	return done, err
}

// LastNodes returns the addresses of the nodes that belonged to the cluster of a stopped replica, as far as it knows. It
// only reads.
func LastNodes(fsys vfs.FS, dir string) (nodes map[string]string, err error) {
	s, err := raftlog.ReadState(fsys, dir)
	if err != nil {
		return nil, err
	}
	m := machine{}
	if err = json.Unmarshal(s.Data, &m); err == nil && len(m.Members) == 0 {
		err = errNeverJoined
	}
	return m.Nodes, err
}

// copyContents copies the contents of a tree that nobody changes.
func copyContents(fsys vfs.FS, from, to string, s tree.State) error {
	in, err := tree.NewImport(fsys, to)
	if err != nil {
		return err
	}
	for _, n := range s.Names {
		if n.File == 0 {
			continue
		}
		// An entry that replay applies may have removed the file.
		if _, err := in.Copy(n.File, tree.ContentsPath(from, n.File)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(err, in.Finish())
		}
	}
	return in.Finish()
}

// replay returns the tree with these contents after all entries of the log, which is durable then. The membership is
// the one after all entries, too.
func (m *machine) replay(fsys vfs.FS, log *raftlog.Log, contents string) (*tree.Tree, error) {
	files, err := tree.Load(fsys, contents, m.Files)
	if err != nil {
		return nil, err
	}
	last, _ := log.LastIndex()
	for next := log.Saved().Index + 1; next <= last; {
		entries, err := log.Entries(next, last+1, maxApplyBytes)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			next = e.GetIndex() + 1
			if e.GetType() != raftpb.EntryNormal {
				change := &raftpb.ConfChangeV2{}
				if err = proto.Unmarshal(e.GetData(), change); err == nil {
					m.Membership, err = m.after(change)
				}
			} else if data := e.GetData(); len(data) > HeadBytes {
				_, err = files.Apply(data[HeadBytes:], nil)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return files, files.Save()()
}

func syncDirs(fsys vfs.FS, dir string) error {
	_, dirs, err := plainFiles(fsys, dir, "")
	for _, name := range append(dirs, "") {
		err = errors.Join(err, fsys.SyncDir(filepath.Join(dir, name)))
	}
	return errors.Join(err, fsys.SyncDir(filepath.Dir(dir)))
}
