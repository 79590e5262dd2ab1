package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPrivateKeysAreOpenedInOnePlace(t *testing.T) {
	checkOnlyCalledIn(t, "internal/kopskeys", "ReadPrivateKeyset(", 1)
	checkOnlyCalledIn(t, "internal/kopskeys", "OpenUnrestricted(", 2)
}

func TestBackupsAreOpenedInOnePlace(t *testing.T) {
	checkOnlyCalledIn(t, "internal/etcdbackup", "OpenBackup(", 3)
}

func TestUnguardedClientsAreUsedInOnePlace(t *testing.T) {
	checkOnlyCalledIn(t, "apply/resource", "UnguardedClient(", 5)
}

// checkOnlyCalledIn checks that the text of a call occurs exactly wantCalls times in pkg, and in no other package but
// internal/kopsstore, which defines the functions. It ignores test files.
func checkOnlyCalledIn(t *testing.T, pkg, call string, wantCalls int) {
	t.Helper()
	mentions := map[string]int{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && isOutsideModule(path) {
			return filepath.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		mentions[filepath.ToSlash(filepath.Dir(path))] += strings.Count(string(text), call)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for dir, n := range mentions {
		allowed := strings.HasSuffix(dir, "internal/kopsstore") || strings.HasSuffix(dir, pkg)
		if n > 0 && !allowed {
			t.Errorf("%s calls %s), which opens secrets; only %s may", dir, call, pkg)
		}
	}
	if mentions["../../"+pkg] != wantCalls {
		t.Errorf("%s calls %s) in %d places, want %d: was the function renamed?", pkg, call, mentions["../../"+pkg], wantCalls)
	}
}
