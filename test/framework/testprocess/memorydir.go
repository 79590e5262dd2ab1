package testprocess

import (
	"os"
	"testing"
)

// MemoryDir is like [testing.TB.TempDir], but in memory if the system has /dev/shm. The service writes Git objects and its cache
// in every reconcile, which is much cheaper there. Keep it small: a container has 64 MiB by default.
func MemoryDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "quorate-test-") //nolint:usetesting // t.TempDir cannot choose the file system
	if err != nil {
		return t.TempDir()
	}

	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("remove the temporary directory: %v", err)
		}
	})
	return dir
}
