package version

import (
	"runtime/debug"
	"testing"
)

func TestOf(t *testing.T) {
	main := func(v string) *debug.BuildInfo { return &debug.BuildInfo{Main: debug.Module{Path: path, Version: v}} }
	dep := func(m debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: "example.com/app", Version: "v9.9.9"}, Deps: []*debug.Module{{Path: "example.com/other", Version: "v3.0.0"}, &m}}
	}
	for _, c := range []struct {
		name string
		info *debug.BuildInfo
		want string
	}{
		{"no build information", nil, Development},
		{"a test", main(""), Development},
		{"a checkout", main("(devel)"), Development},
		{"a stamped checkout", main("v0.0.0-20260102030405-0123456789ab+dirty"), Development},
		{"installed", main("v1.2.3"), "1.2.3"},
		{"embedded", dep(debug.Module{Path: path, Version: "v1.2.3"}), "1.2.3"},
		{"embedded from a directory", dep(debug.Module{Path: path, Version: "v1.2.3", Replace: &debug.Module{Path: "../warren"}}), Development},
		{"embedded from a fork", dep(debug.Module{Path: path, Version: "v1.2.3", Replace: &debug.Module{Path: "example.com/fork", Version: "v1.2.4"}}), "1.2.4"},
		{"another program", dep(debug.Module{Path: "example.com/third", Version: "v1.0.0"}), Development},
	} {
		if got := Of(c.info); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestCommit(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	for _, c := range []struct {
		settings []debug.BuildSetting
		want     string
	}{
		{nil, ""},
		{[]debug.BuildSetting{{Key: "vcs.modified", Value: "true"}}, ""},
		{[]debug.BuildSetting{revision, {Key: "vcs.modified", Value: "false"}}, "0123456789ab"},
		{[]debug.BuildSetting{revision, {Key: "vcs.modified", Value: "true"}}, "0123456789ab+changes"},
	} {
		if got := commitOf(c.settings); got != c.want {
			t.Errorf("%v: %q, want %q", c.settings, got, c.want)
		}
	}
}
