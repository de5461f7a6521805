package config

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// assumedMemoryBytes is the memory that a share refers to if the system does not tell.
const assumedMemoryBytes = 2 << 30

// UsableMemoryBytes is the memory that this process may use. It is the machine's memory,
// or the lowest limit of the process's control group and the groups around it, if that is
// lower. Linux provides both in files. On other systems the result is 2 GiB, so
// memory_limit should be given in bytes there.
func UsableMemoryBytes() int64 { return usableMemory("/") }

// usableMemory reads the files of proc(5) and cgroups(7) below a root directory.
func usableMemory(root string) int64 {
	total := int64(assumedMemoryBytes)
	if data, err := os.ReadFile(filepath.Join(root, "proc/meminfo")); err == nil {
		if n, ok := parseMeminfo(string(data)); ok {
			total = n
		}
	}
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup")) // if this fails, only the roots of the mounts are checked
	mounts, err := os.ReadFile(filepath.Join(root, "proc/self/mountinfo"))
	if err != nil {
		return total
	}
	for _, m := range cgroupMounts(string(mounts)) {
		total = min(total, m.limit(root, string(groups)))
	}
	return total
}

// cgroupMount is a mounted hierarchy of control groups that can limit memory.
type cgroupMount struct {
	root  string // the part of the hierarchy that is mounted
	point string // where it is mounted
	v2    bool
}

// cgroupMounts finds these mounts in /proc/self/mountinfo. Its lines have the form "36 35
// 0:31 ROOT POINT options - TYPE source superoptions".
func cgroupMounts(mountinfo string) (mounts []cgroupMount) {
	for line := range strings.Lines(mountinfo) {
		mount, fs, ok := strings.Cut(strings.TrimSpace(line), " - ")
		m, f := strings.Fields(mount), strings.Fields(fs)
		if !ok || len(m) < 5 || len(f) < 3 {
			continue
		}
		v2 := f[0] == "cgroup2"
		if v2 || f[0] == "cgroup" && hasController(f[2], "memory") {
			mounts = append(mounts, cgroupMount{root: m[3], point: m[4], v2: v2})
		}
	}
	return mounts
}

// hasController reports whether a word is in a list that is separated by commas.
func hasController(list, name string) bool {
	return slices.Contains(strings.Split(list, ","), name)
}

// limit returns the lowest limit between the process's group and the mounted root. groups
// is the text of /proc/self/cgroup, with lines "ID:CONTROLLERS:PATH".
func (m cgroupMount) limit(root, groups string) int64 {
	lowest := int64(math.MaxInt64)
	path := "/"
	for line := range strings.Lines(groups) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) == 3 && (m.v2 && parts[0] == "0" && parts[1] == "" || !m.v2 && hasController(parts[1], "memory")) {
			path = parts[2]
		}
	}
	// In a container, the path may be the one outside of the container. It is then either
	// below the root that is mounted, or not. If it is not, only the limits of the
	// mounted root apply.
	within, ok := strings.CutPrefix(path, strings.TrimSuffix(m.root, "/"))
	if !ok || strings.Contains(path, "..") {
		within = ""
	}
	names := []string{"memory.limit_in_bytes"}
	if m.v2 {
		names = []string{"memory.max", "memory.high"}
	}
	for dir := filepath.Join("/", within); ; dir = filepath.Dir(dir) {
		for _, name := range names {
			lowest = min(lowest, readLimit(filepath.Join(root, m.point, dir, name)))
		}
		if dir == "/" {
			return lowest
		}
	}
}

// readLimit reads a limit. "max" (version 2) and a missing file mean that there is no
// limit. Absurdly large numbers (version 1) have the same effect.
func readLimit(file string) int64 {
	data, err := os.ReadFile(file)
	if err != nil {
		return math.MaxInt64
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || n <= 0 {
		return math.MaxInt64
	}
	return n
}

// parseMeminfo finds "MemTotal: N kB" (proc(5); kB there is 1024 bytes).
func parseMeminfo(text string) (int64, bool) {
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, "MemTotal:")
		if !ok {
			continue
		}
		fields := strings.Fields(rest)
		if len(fields) == 2 && fields[1] == "kB" {
			n, err := strconv.ParseInt(fields[0], 10, 64)
			return n << 10, err == nil
		}
	}
	return 0, false
}
