package sketchtest

import (
	"context"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// Schema returns a function that gets the schema from the default kops, regardless of the requested version.
func Schema(t testing.TB) desired.SchemaFunc {
	t.Helper()
	binary := kopsbin.Binary{Path: testprocess.Kops(t), Version: kopsbin.DefaultVersion, Digest: "default"}
	prober := &kopsfields.Prober{Cache: new(durable.Cache), Find: func(context.Context, string) (kopsbin.Binary, error) { return binary, nil }}
	return func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		return prober.Schema(t.Context(), version, documents)
	}
}
