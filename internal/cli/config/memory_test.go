package config

import (
	"os"
	"path/filepath"
	"testing"
)

// TestUsableMemory reads the limits of control groups as Linux shows them: on a machine with
// version 1 or 2, inside systemd's slices, and inside containers.
func TestUsableMemory(t *testing.T) {
	const (
		v1Mount = "35 31 0:32 / /sys/fs/cgroup/memory rw,relatime shared:9 - cgroup cgroup rw,memory\n" +
			"34 31 0:31 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
		v2Mount = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		machine = 8 << 30
	)
	for _, x := range []struct {
		name   string
		mounts string
		group  string
		limits map[string]string // below /sys/fs/cgroup
		want   int64
	}{
		{"no control groups", "", "", nil, machine},
		{"version 1, none set", v1Mount, "4:memory:/\n",
			map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, machine},
		{"version 1, nested", v1Mount, "9:name=systemd:/\n4:memory:/a/b\n",
			map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712", "memory/a/memory.limit_in_bytes": "268435456",
				"memory/a/b/memory.limit_in_bytes": "536870912"}, 256 << 20},
		{"version 1, controllers together", "35 31 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,cpu,memory\n", "4:cpu,memory:/a\n",
			map[string]string{"memory/a/memory.limit_in_bytes": "536870912"}, 512 << 20},
		{"version 1, container", "35 31 0:32 /docker/1f /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n", "4:memory:/docker/1f\n",
			map[string]string{"memory/memory.limit_in_bytes": "134217728"}, 128 << 20},
		{"version 1, group inside a container", "35 31 0:32 /docker/1f /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n", "4:memory:/docker/1f/x\n",
			map[string]string{"memory/memory.limit_in_bytes": "268435456", "memory/x/memory.limit_in_bytes": "134217728"}, 128 << 20},
		{"version 2, MemoryMax of a unit", v2Mount, "0::/system.slice/warren.service\n",
			map[string]string{"system.slice/memory.max": "max", "system.slice/warren.service/memory.max": "268435456",
				"system.slice/warren.service/memory.high": "max"}, 256 << 20},
		{"version 2, MemoryHigh of a slice", v2Mount, "0::/system.slice/warren.service\n",
			map[string]string{"system.slice/memory.max": "max", "system.slice/memory.high": "134217728",
				"system.slice/warren.service/memory.max": "268435456"}, 128 << 20},
		{"version 2, container with its own namespace", v2Mount, "0::/\n",
			map[string]string{"memory.max": "536870912"}, 512 << 20},
		{"version 2, path from outside", v2Mount, "0::/../../kubepods/pod1\n",
			map[string]string{"memory.max": "536870912"}, 512 << 20},
		{"both versions", v1Mount + "41 31 0:38 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n", "4:memory:/a\n0::/b\n",
			map[string]string{"memory/a/memory.limit_in_bytes": "268435456", "unified/b/memory.max": "max"}, 256 << 20},
		{"nonsense", v1Mount + "x - cgroup2\n\n - - -\n", "4:memory\n::\n:memory:/a\n",
			map[string]string{"memory/a/memory.limit_in_bytes": "-1", "memory/memory.limit_in_bytes": "many"}, machine},
	} {
		t.Run(x.name, func(t *testing.T) {
			root := t.TempDir()
			write := func(name, text string) {
				t.Helper()
				path := filepath.Join(root, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			write("proc/meminfo", "MemTotal:        8388608 kB\nMemFree: 1 kB\n")
			write("proc/self/cgroup", x.group)
			write("proc/self/mountinfo", "23 1 0:2 / / rw - ext4 /dev/sda rw\n"+x.mounts)
			for name, text := range x.limits {
				write("sys/fs/cgroup/"+name, text+"\n")
			}
			if got := usableMemory(root); got != x.want {
				t.Errorf("%d MiB, want %d", got>>20, x.want>>20)
			}
		})
	}
	if got := usableMemory(t.TempDir()); got != assumedMemoryBytes {
		t.Errorf("without any files %d, want %d", got, assumedMemoryBytes)
	}
}
