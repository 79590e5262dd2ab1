package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPrivateKeysAreOpenedInOnePlace finds every mention of the functions that open private keys.
func TestPrivateKeysAreOpenedInOnePlace(t *testing.T) {
	wantOnlyIn(t, "internal/kopskeys", "ReadPrivateKeyset(", 1)
	wantOnlyIn(t, "internal/kopskeys", "Unguarded(", 2)
}

func TestBackupsAreOpenedInOnePlace(t *testing.T) {
	wantOnlyIn(t, "internal/etcdbackup", "OpenBackup(", 2)
}

func wantOnlyIn(t *testing.T, pkg, opens string, places int) {
	t.Helper()
	mentions := map[string]int{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && outside(path) {
			return filepath.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		mentions[filepath.ToSlash(filepath.Dir(path))] += strings.Count(string(text), opens)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for dir, n := range mentions {
		allowed := strings.HasSuffix(dir, "internal/kopsstore") || strings.HasSuffix(dir, pkg)
		if n > 0 && !allowed {
			t.Errorf("%s calls %s), which opens secrets; only %s may", dir, opens, pkg)
		}
	}
	if mentions["../../"+pkg] != places {
		t.Errorf("%s opens secrets in %d places, so this test finds nothing", pkg, mentions["../../"+pkg])
	}
}
