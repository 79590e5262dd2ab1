package state

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "pause.json", PauseState{})
	formattest.Check(t, "session.json", storedDocument{})
	formattest.Check(t, "session-cache.json", cachedDocument{})
}

// The checksum in a cached file is of the content before its migration.
func TestFrozenCacheFilesAreIntact(t *testing.T) {
	dir := t.TempDir()
	for _, frozen := range formattest.States(t) {
		cached := frozen.Folder("cache")
		if len(cached) == 0 {
			t.Errorf("%s has no cached file", frozen.Name)
		}

		for name, data := range cached {
			file := filepath.Join(dir, filepath.Base(name))
			if err := os.WriteFile(file, data, 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := readCacheFile(file); err != nil {
				t.Errorf("%s, %s: %v", frozen.Name, name, err)
			}
		}
	}
}
