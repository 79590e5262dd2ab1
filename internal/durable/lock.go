package durable

import (
	"errors"
	"fmt"
	"os"

	"github.com/gofrs/flock"
)

// ErrLocked means that another process holds the lock.
var ErrLocked = errors.New("another process has it locked")

// Lock takes an exclusive lock on a directory, and creates the directory if needed. It does not wait: the error wraps
// [ErrLocked] if the lock is taken. The kernel releases the lock when the process dies for any reason.
func Lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	lock := flock.New(dir, flock.SetFlag(os.O_RDONLY)) // a directory cannot be opened with the default, O_CREATE
	locked, err := lock.TryLock()
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	if !locked {
		return nil, fmt.Errorf("lock %s: %w", dir, ErrLocked)
	}
	return func() { _ = lock.Unlock() }, nil
}
