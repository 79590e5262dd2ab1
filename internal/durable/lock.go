package durable

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another process holds the lock.
var ErrLocked = errors.New("another process has it locked")

// Lock takes an exclusive lock on a directory, and creates the directory if needed. It does not wait: the error wraps
// [ErrLocked] if the lock is taken. The kernel releases the lock when the process dies for any reason.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	handle, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	if err := tryLock(handle); err != nil {
		_ = handle.Close()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return func() { _ = handle.Close() }, nil // closing releases the lock
}

// tryLock takes an exclusive lock on an open file, or returns [ErrLocked].
func tryLock(file *os.File) error {
	for {
		err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			return ErrLocked
		}
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
