package access

import (
	"context"
	"os"
	"path/filepath"
	"sync"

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

// newUserCache is in memory only if the user has no home directory.
func newUserCache(name string) *durable.Cache {
	dir, err := os.UserCacheDir()
	if err != nil {
		return &durable.Cache{}
	}
	return &durable.Cache{Dir: filepath.Join(dir, "quorate", name)}
}
