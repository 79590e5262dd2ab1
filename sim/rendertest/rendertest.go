// Package rendertest configures a renderer that runs the default kops in tests.
//
// Start with [Config]. All tests share one cache, which persists between runs.
package rendertest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/testprocess"
)

// CacheDir is $QUORATE_TEST_CACHE, or else a directory that outlives the test.
func CacheDir() string {
	return cmp.Or(os.Getenv("QUORATE_TEST_CACHE"), filepath.Join(os.TempDir(), fmt.Sprint("quorate-test-cache-", os.Getuid())))
}

// Config finds the kops binaries in bin/kops, and needs no internet: checksums and the channel are the simulated region's.
func Config() rendering.Config {
	return rendering.Config{
		Kops:  kopsbin.NewFinder(kopsbin.Config{Dirs: []string{filepath.Dir(testprocess.Path(testprocess.KopsProgram))}, Cache: CacheDir()}),
		Cache: CacheDir(), Checksum: kopsnode.Checksum,
		Channel: func(context.Context, string) (string, error) { return kopsnode.StableChannel, nil },
	}
}

// New is a renderer with [Config].
func New(t testing.TB) *rendering.Renderer {
	t.Helper()
	testprocess.Kops(t)
	return rendering.New(Config())
}
