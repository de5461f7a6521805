package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// LastWrite returns when the stopped node with this Config.Dir has last received something, as far as the times of its
// files tell.
func LastWrite(dir string) (last time.Time, err error) {
	logs, err := filepath.Glob(filepath.Join(dir, ReplicaDir, "log-*"))
	if err != nil {
		return last, err
	}
	for _, name := range logs {
		info, err := os.Stat(name)
		if err != nil {
			return last, err
		}
		if info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	if last.IsZero() {
		return last, fmt.Errorf("the directory %s has no data of a node", dir)
	}
	return last, nil
}

// LastNodes returns the addresses of all nodes, as far as the stopped node with this Config.Dir knows.
func LastNodes(dir string) (map[string]string, error) {
	return replica.LastNodes(vfs.OS{}, filepath.Join(dir, ReplicaDir))
}

// Recover begins a cluster anew with the data of a stopped node, see replica.Recover.
func Recover(dir string, nodes map[string]string) (replica.Kept, error) {
	return replica.Recover(vfs.OS{}, filepath.Join(dir, ReplicaDir), nodes, random)
}
