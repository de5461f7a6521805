package vfs

import "sync"

// space is the limit of free bytes in a Fault. While there is a limit, operations that change sizes run
// one at a time, so that two of them cannot both use the last bytes.
type space struct {
	inner FS

	mu        sync.Mutex
	limited   bool
	freeBytes int64
}

func (s *space) set(freeBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limited, s.freeBytes = freeBytes >= 0, freeBytes
}

func (s *space) limit(freeBytes uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.limited {
		return freeBytes
	}
	return min(freeBytes, uint64(s.freeBytes))
}

// run executes an operation within the limit.
func (s *space) run(op *Op, on File, run func() error) error {
	const resizing = OpCreate | OpRemove | OpRename | OpWrite | OpTruncate | OpZeroFill
	if op.Kind&resizing == 0 || !s.isLimited() {
		return run()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch op.Kind {
	case OpCreate, OpRemove:
		return s.givingBack(s.sizeBytes(op.Name), run)
	case OpRename:
		return s.givingBack(s.sizeBytes(op.NewName), run)
	default:
		return s.resize(op, on, run)
	}
}

func (s *space) isLimited() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.limited
}

// givingBack runs an operation that frees bytes if it succeeds. In reality, a file that is still open
// frees its space only when it is closed; this is not simulated.
func (s *space) givingBack(bytes int64, run func() error) error {
	err := run()
	if err == nil {
		s.freeBytes += bytes
	}
	return err
}

func (s *space) sizeBytes(name string) int64 {
	sizeBytes, err := s.inner.Stat(name)
	if err != nil {
		return 0 // there is no such file; for any other reason, the operation itself will fail
	}
	return sizeBytes
}

// resize does a write, truncate or zero-fill. If a write or zero-fill does not fit, it does the part
// that does.
func (s *space) resize(op *Op, on File, run func() error) error {
	before, err := on.Size()
	if err != nil {
		return run() // the file is closed, and the operation will say so
	}
	end := op.Bytes
	if op.Kind == OpWrite {
		end += op.Offset
	}
	full := end-before > s.freeBytes
	if full {
		if op.Kind == OpTruncate {
			return pathError(op.Kind.String(), op.Name, errFull)
		}
		op.Bytes = max(0, op.Bytes-(end-before-s.freeBytes))
	}
	if !full || op.Bytes > 0 {
		err = run()
	}
	if after, sizeErr := on.Size(); sizeErr == nil {
		s.freeBytes -= after - before
	}
	if err == nil && full {
		err = pathError(op.Kind.String(), op.Name, errFull)
	}
	return err
}
