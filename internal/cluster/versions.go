package cluster

import (
	"fmt"

	"github.com/warrenmq/warren/internal/platform/version"
)

// Versions of what nodes send to each other. Two nodes use the newest one that both speak. Whatever an older node would
// misunderstand needs a new version. Each release also speaks the versions of the release before, so that nodes can be
// upgraded one at a time.
const (
	oldestVersion = 3
	newestVersion = 4

	// resumingVersion is the first one in which a copy of all files goes on after a cut.
	resumingVersion = 4
)

// versions are those that a node speaks.
type versions struct{ oldest, newest int }

// speaks returns the versions of the node that has sent h. Nodes with version 3 only do not name the newest one.
func (h *hello) speaks() versions { return versions{h.Version, max(h.Version, h.Newest)} }

// who names a node for an error.
func (h *hello) who() string {
	name, program := "node "+h.Name, "WarrenMQ "+h.Program
	if h.Name == "" {
		name = "this command"
	}
	if h.Program == "" {
		program = "an earlier version"
	}
	return name + " (" + program + ")"
}

// common returns the version that two nodes use, or an error that says which one is too old.
func common(a, b *hello) (version int, err error) {
	if a.speaks().newest > b.speaks().newest {
		a, b = b, a
	}
	version = a.speaks().newest
	if version < b.speaks().oldest {
		return 0, fmt.Errorf("%s is too old to work with %s: upgrade the older one. To upgrade a whole cluster while it runs, install each release in turn", a.who(), b.who())
	}
	return version, nil
}

// command introduces a command, which is no node.
func command(kind string) hello {
	return hello{Version: oldestVersion, Newest: newestVersion, Program: version.Number(), Kind: kind}
}
