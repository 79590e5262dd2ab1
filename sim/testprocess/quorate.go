package testprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

// BuildQuorate brings bin/quorate and bin/quorate-sim up to date with the source, and returns that folder. If
// $QUORATE_BINARIES is set, it builds nothing and returns that.
func BuildQuorate(t testing.TB) string {
	t.Helper()
	if folder := os.Getenv("QUORATE_BINARIES"); folder != "" {
		return folder
	}
	folder, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return folder
}

// buildOnce runs the same go build as make build, which does nothing if bin is up to date.
var buildOnce = sync.OnceValues(func() (string, error) {
	root, err := findCheckout()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(root, "bin")
	build := exec.CommandContext(context.Background(), "go", "build", "-ldflags", cmp.Or(os.Getenv("QUORATE_LDFLAGS"), "-s -w"), "-o", bin+"/",
		"github.com/quorate/quorate/cmd/quorate", "github.com/quorate/quorate/sim/cmd/quorate-sim")
	build.Dir = root
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the programs: %w\n%s", err, output)
	}
	// go test reuses a result unless a folder or file that the test read has changed, and does not see what go build reads.
	return bin, filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules"}, entry.Name()) {
			return fs.SkipDir
		}
		return err
	})
})

func findCheckout() (string, error) {
	folder, err := os.Getwd()
	for below := ""; err == nil && folder != below; below, folder = folder, filepath.Dir(folder) {
		if _, missing := os.Stat(filepath.Join(folder, "all.work")); missing == nil {
			return folder, nil
		}
	}
	return "", errors.Join(errors.New("the test does not run in a checkout of Quorate"), err)
}
