package rendering

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// Tests in simulated time share one cache. A test whose clock is months ahead must not expire the entries of the others.
func TestEntriesExpireByTheClockOfTheFileSystem(t *testing.T) {
	c := &cache{dir: t.TempDir()}
	c.save("cluster", "unused", "output")
	if err := os.Chtimes(c.entryPath("cluster", "unused"), time.Time{}, time.Now().Add(-cacheLifetime-time.Hour)); err != nil {
		t.Fatal(err)
	}
	c.save("cluster", "recent", "output")
	nextYear := time.Now().AddDate(1, 0, 0)
	synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(nextYear))
		c.prune()
	})
	for name, want := range map[string]bool{"unused": false, "recent": true} {
		if kept := c.load("cluster", name, new(string)); kept != want {
			t.Errorf("the %s entry was kept: %t, want %t", name, kept, want)
		}
	}
}
