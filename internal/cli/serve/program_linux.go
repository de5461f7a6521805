package serve

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// unmapProgram lets go of the pages of the program's file that were read so far. Every package of every command initializes
// itself at the start, the client for S3 among them, and that touches megabytes which a broker never needs. A page that is
// needed again comes back from the page cache. Nothing depends on this, so errors are ignored.
func unmapProgram() {
	program, err := os.Executable()
	if err != nil {
		return
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	for _, m := range unchangedMappings(string(smaps), program) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED)
	}
}

type mapping struct{ start, end uintptr }

// unchangedMappings returns the read-only mappings of a file that hold nothing but its bytes. Others would lose what a loader
// or a debugger has written to them.
func unchangedMappings(smaps, file string) (all []mapping) {
	var m mapping
	fits, changed := false, false
	for line := range strings.Lines(smaps) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case !strings.HasSuffix(f[0], ":"): // a mapping begins
			_, err := fmt.Sscanf(f[0], "%x-%x", &m.start, &m.end)
			fits, changed = err == nil && !strings.Contains(f[1], "w") && strings.HasSuffix(line, " "+file+"\n"), false
		case f[0] == "Anonymous:", f[0] == "Swap:":
			changed = changed || f[1] != "0"
		case f[0] == "VmFlags:" && fits && !changed: // its last line
			all = append(all, m)
		}
	}
	return all
}
