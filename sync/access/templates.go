package access

import (
	"context"
	"os"
	"path/filepath"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/durable"
)

// ExpandTemplates expands templates with the kops that this installation allows, until ctx ends. Results are cached in the
// user's cache directory.
func ExpandTemplates(ctx context.Context) templates.ExpandFunc {
	return func(in templates.Input) ([]byte, []kopsspec.Problem, error) { return expander().Expand(ctx, in) }
}

var expander = sync.OnceValue(func() *templates.Expander {
	return &templates.Expander{Find: FindKops, Cache: newUserCache("templates")}
})

// KopsSchema asks kops about the fields of manifests, until ctx ends. Answers are cached in the user's cache directory.
func KopsSchema(ctx context.Context) desired.SchemaFunc {
	return func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		return prober().Schema(ctx, version, documents)
	}
}

// KopsSchema is [KopsSchema], or that of the environment if it replaces kops; that may be nil.
func (p *Provider) KopsSchema(ctx context.Context) desired.SchemaFunc {
	if e := p.cfg.Environment; e.Renderer != nil || e.Kops != nil {
		return e.Schema
	}
	return KopsSchema(ctx)
}

var prober = sync.OnceValue(func() *kopsfields.Prober {
	return &kopsfields.Prober{Find: FindKops, Cache: newUserCache("fields")}
})

// newUserCache is in memory only if the user has no home directory.
func newUserCache(name string) *durable.Cache {
	dir, err := os.UserCacheDir()
	if err != nil {
		return &durable.Cache{}
	}
	return &durable.Cache{Dir: filepath.Join(dir, "quorate", name)}
}
