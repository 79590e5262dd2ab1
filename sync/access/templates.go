package access

import (
	"context"
	"sync"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
)

// ExpandTemplates returns a function that expands templates with a kops binary from the allowed sources. The function works until
// ctx ends. Results are cached in the user's cache directory.
func ExpandTemplates(ctx context.Context) templates.ExpandFunc {
	return func(in templates.Input) ([]byte, []kopsspec.Problem, error) {
		return expander().Expand(ctx, in)
	}
}

var expander = sync.OnceValue(func() *templates.Expander {
	return &templates.Expander{Find: FindKops, Cache: newUserCache("templates")}
})

// KopsSchema returns a function that asks kops which manifest fields it knows. The function works until ctx ends. Results are
// cached in the user's cache directory.
func KopsSchema(ctx context.Context) desired.SchemaFunc {
	return func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		return schemaProber().Schema(ctx, version, documents)
	}
}

// KopsSchema returns a function that asks kops which manifest fields it knows. If a test or the demo replaces kops, it returns
// Environment.Schema, which may be nil.
func (p *Provider) KopsSchema(ctx context.Context) desired.SchemaFunc {
	if env := p.cfg.Environment; env.Renderer != nil || env.Kops != nil {
		return env.Schema
	}
	return KopsSchema(ctx)
}

var schemaProber = sync.OnceValue(func() *kopsfields.Prober {
	return &kopsfields.Prober{Find: FindKops, Cache: newUserCache("fields")}
})
