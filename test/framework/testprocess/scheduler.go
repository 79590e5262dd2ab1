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

// slotsPerCPU was found by measurement. A cluster often waits, so one cluster leaves a CPU partly idle. With three clusters per
// 2 GHz CPU, over 30 threads were runnable on two CPUs, and a healthy rollout took longer than a script waits.
const slotsPerCPU = 2

// Slots returns how many clusters with real etcd members may run on this host at once, across the tests of all packages.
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

// AcquireSlot is like [Schedule], but the caller releases the slot. A slot is a file lock, so it is also released if the test
// process is killed.
func AcquireSlot() (release func(), err error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprint("quorate-test-slots-", os.Getuid()))
	leaveQueue, err := Lock(filepath.Join(dir, "queue")) // only the first waiter polls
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

	// Other users must be able to open the file: a run under sudo may be the one that creates the lock of a checkout.
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o644)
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
