package testprocess

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// slotsPerCPU is measured: a cluster with real etcd members waits more than it computes. With more clusters than this,
// heartbeats and leases time out.
const slotsPerCPU = 3

// Slots is how many clusters with real etcd members run on this computer at once, in the tests of all packages together.
func Slots() int { return slotsPerCPU * runtime.NumCPU() }

// Schedule waits for one of the [Slots], and holds it until the test ends. Every test that runs a cluster in real time calls it.
func Schedule(t testing.TB) {
	t.Helper()
	release, err := AcquireSlot()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
}

// AcquireSlot is [Schedule] for a caller that releases the slot itself. A slot is a locked file, so a test that is killed
// releases it, too.
func AcquireSlot() (release func(), err error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprint("quorate-test-slots-", os.Getuid()))
	leaveQueue, err := Lock(filepath.Join(dir, "queue")) // only the first in line polls
	if err != nil {
		return nil, err
	}
	defer leaveQueue()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for ; ; <-ticker.C {
		for slot := range Slots() {
			release, err := lock(filepath.Join(dir, strconv.Itoa(slot)), unix.LOCK_EX|unix.LOCK_NB)
			if !errors.Is(err, unix.EWOULDBLOCK) {
				return release, err
			}
		}
	}
}

// Lock waits until no other goroutine or process holds the lock of that path.
func Lock(path string) (unlock func(), err error) { return lock(path, unix.LOCK_EX) }

func lock(path string, how int) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = unix.EINTR
	for errors.Is(err, unix.EINTR) {
		err = unix.Flock(int(file.Fd()), how)
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return func() { file.Close() }, nil
}
