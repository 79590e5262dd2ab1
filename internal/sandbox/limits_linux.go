//go:build amd64 || arm64

package sandbox

import (
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// blockSize is the disk space that the smallest write takes. Creating a file, a directory or a connection counts as
	// entrySize bytes against the limit on writes.
	blockSize = 4 << 10
	entrySize = 32 << 10
)

// roundUpToBlocks returns the disk space that a write of size bytes can take.
func roundUpToBlocks(size uint64) int64 {
	const maxSize = 1 << 40 // the program chooses the size, which must not overflow
	blocks := (int64(min(size, maxSize)) + blockSize - 1) / blockSize
	return blocks * blockSize
}

// chargeWrite counts size bytes against the limit on writes, and returns a [LimitError] once it is exceeded.
func (s *supervisor) chargeWrite(size int64) error {
	s.writes += size
	if s.writes > s.Limits.Writes {
		return sizeLimitError("writes", s.Limits.Writes)
	}
	return nil
}

// chargeThread counts a clone call against the thread limit, and rejects new processes. RLIMIT_NPROC cannot do this, because it
// counts all processes of a user and does not apply to root.
func (s *supervisor) chargeThread(flags uint64) error {
	if flags&unix.CLONE_THREAD == 0 {
		return LimitError{Resource: "processes", Limit: "1"}
	}

	s.threads++
	if s.threads > s.Limits.Threads {
		return LimitError{Resource: "threads", Limit: strconv.FormatInt(s.Limits.Threads, 10)}
	}
	return nil
}

// setRlimits sets the program's rlimits while the launcher (the child process that sets up the sandbox) is blocked in exec. They
// cannot be set earlier, because the launcher itself may need more than the program gets.
func (s *supervisor) setRlimits() error {
	// The limit on the address space bounds the page tables. It is generous, because Go reserves over 1 GiB that it never uses.
	addressSpace := s.Limits.Memory + s.Limits.MappedFiles + 4<<30

	limits := map[int]int64{
		unix.RLIMIT_DATA:       s.Limits.Memory,
		unix.RLIMIT_AS:         addressSpace,
		unix.RLIMIT_STACK:      2 << 20, // the C library gives every thread as much
		unix.RLIMIT_CPU:        int64(s.Limits.CPUTime / time.Second),
		unix.RLIMIT_FSIZE:      s.Limits.Writes / 4, // for sparse files, which the caller may read
		unix.RLIMIT_NOFILE:     512,
		unix.RLIMIT_SIGPENDING: 4096,
		unix.RLIMIT_CORE:       0,
	}
	for resource, value := range limits {
		if err := lowerRlimit(s.pid, resource, uint64(value)); err != nil {
			return fmt.Errorf("set rlimit %d of the sandbox: %w", resource, err)
		}
	}
	return nil
}

// lowerRlimit sets the soft and the hard limit of a process to value, or to the current hard limit if that is lower.
func lowerRlimit(pid, resource int, value uint64) error {
	var current unix.Rlimit
	if err := unix.Prlimit(pid, resource, nil, &current); err != nil {
		return err
	}

	limit := min(current.Max, value)
	return unix.Prlimit(pid, resource, &unix.Rlimit{Cur: limit, Max: limit}, nil)
}
