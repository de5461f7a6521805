package descriptors

import "os"

// Open returns how many files and sockets are open, or 0 if the system does not list
// them.
func Open() int {
	for _, name := range []string{"/proc/self/fd", "/dev/fd"} {
		dir, err := os.Open(name)
		if err != nil {
			continue
		}
		names, _ := dir.Readdirnames(-1) // count those that could be read
		dir.Close()
		if len(names) > 1 {
			return len(names) - 1 // without the descriptor of the directory itself
		}
	}
	return 0
}
