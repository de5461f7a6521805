// Package version finds out which version of this module a program was built with.
package version

import (
	"runtime/debug"
	"strings"
	"sync"
)

// Development is the version of a build without a module version.
const Development = "0.1.0-dev"

// path is the name of this module in a program's build information.
const path = "github.com/warrenmq/warren"

// Of returns the version of this module in a program with that build information. It is
// the program's own version if the program belongs to this module (go install …@v1.2.3),
// the version of the dependency if the program embeds a broker, and otherwise
// Development. It has no leading v.
func Of(info *debug.BuildInfo) string {
	if info == nil {
		return Development
	}
	if info.Main.Path == path {
		return number(info.Main.Version)
	}
	for _, m := range info.Deps {
		switch {
		case m.Path != path:
		case m.Replace != nil:
			return number(m.Replace.Version) // empty if the replacement is a directory
		default:
			return number(m.Version)
		}
	}
	return Development
}

// Number returns the version of this module in the running program.
func Number() string { return running() }

// running parses the build information only once, because the default of every setting asks for it.
var running = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo() // nil for a program without build information
	return Of(info)
})

// Commit returns the commit that the running program was built from, with "+changes" if
// its checkout was modified. It is empty if the go command does not record it: in go run,
// in tests, and in programs that embed a broker.
func Commit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Path != path {
		return ""
	}
	return commitOf(info.Settings)
}

func commitOf(settings []debug.BuildSetting) string {
	var commit, changes string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(len(s.Value), 12)]
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = "+changes"
		}
	}
	if commit == "" {
		return ""
	}
	return commit + changes
}

// number returns a module's version as we print it. A build from a checkout has the
// version v0.0.0-<time>-<commit>. That counts as older than every release and says less
// than Development.
func number(module string) string {
	if module == "" || module == "(devel)" || strings.HasPrefix(module, "v0.0.0-") {
		return Development
	}
	return strings.TrimPrefix(module, "v")
}
