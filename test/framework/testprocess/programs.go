package testprocess

import (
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

// Root returns the root directory of the checkout that the test runs in.
var Root = sync.OnceValue(func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "quorate")); err == nil {
			return dir
		}
	}
	return ""
})

// Path returns the path of a program in bin, whether or not it exists.
func Path(program string) string { return filepath.Join(Root(), "bin", program) }

// Require returns the path of a program in bin that only the higher test tiers use. It fails the test if the program is missing.
func Require(t testing.TB, program string) string {
	t.Helper()
	if _, err := os.Stat(Path(program)); err != nil {
		t.Fatalf("this test needs bin/%s; run: make bin/%[1]s", program)
	}
	return Path(program)
}

// KopsProgram is the path of the default kops, relative to bin.
const KopsProgram = "kops/kops"

// Kops returns the path of the default kops, and builds it if it is missing.
func Kops(t testing.TB) string {
	t.Helper()
	if err := buildKops(); err != nil {
		t.Fatal(err)
	}
	return Path(KopsProgram)
}

var buildKops = sync.OnceValue(func() error {
	return withBuildLock(func() error {
		if _, err := os.Stat(Path(KopsProgram)); err == nil {
			return nil
		}
		return runInRoot("hack/get-kops.sh", Path(KopsProgram))
	})
})

// Quorate builds quorate and quorate-sim from the current source, and returns their directory. If $QUORATE_BINARIES is set, it
// returns that directory and builds nothing.
func Quorate(t testing.TB) string {
	t.Helper()
	if dir := os.Getenv("QUORATE_BINARIES"); dir != "" {
		return dir
	}
	if err := buildQuorate(); err != nil {
		t.Fatal(err)
	}
	return Path("")
}

var buildQuorate = sync.OnceValue(func() error {
	err := withBuildLock(func() error { return runInRoot("hack/build.sh") })
	return errors.Join(err, dependOnSource())
})

// dependOnSource reads every source directory, so that go test discards a cached result when any source file changes. go test
// tracks only the files that the test process itself reads.
func dependOnSource() error {
	return filepath.WalkDir(Root(), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules"}, entry.Name()) {
			return fs.SkipDir
		}
		return err
	})
}

// withBuildLock keeps the tests of two packages from writing one program at once.
func withBuildLock(build func() error) error {
	unlock, err := Lock(Path(".lock"))
	if err != nil {
		return err
	}
	defer unlock()
	return build()
}

func runInRoot(script string, args ...string) error {
	cmd := exec.CommandContext(context.Background(), filepath.Join(Root(), script), args...)
	cmd.Dir = Root()
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return nil
}
