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

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// CacheDir returns $QUORATE_TEST_CACHE, or else a directory that outlives the test.
func CacheDir() string {
	return cmp.Or(os.Getenv("QUORATE_TEST_CACHE"), filepath.Join(os.TempDir(), fmt.Sprint("quorate-test-cache-", os.Getuid())))
}

// Config returns a configuration that uses the kops binaries in bin. It needs no internet access, because the checksums and
// the channel come from the simulator.
func Config() rendering.Config {
	return rendering.Config{
		Kops:  kopsbin.NewFinder(kopsbin.Config{Dirs: []string{filepath.Dir(testprocess.Path(testprocess.KopsProgram)), testprocess.Path(".")}, Cache: CacheDir()}),
		Cache: CacheDir(), Checksum: kopsnode.Checksum,
		Channel: func(context.Context, string) (string, error) { return kopsnode.StableChannel, nil },
	}
}

// New returns a renderer that uses [Config]. It builds kops if necessary.
func New(t testing.TB) *rendering.Renderer {
	t.Helper()
	testprocess.Kops(t)
	return rendering.New(Config())
}
