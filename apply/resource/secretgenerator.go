package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// Keys generates keysets and secrets as kops does. It returns their content by path, relative to the cluster's folder, and does
// not store them.
type Keys func(ctx context.Context, paths []string) (map[string]string, error)

// secretGenerator generates all new secrets of one reconcile in one batch, because each batch starts an external process. It
// forgets each secret once it has been taken.
type secretGenerator struct {
	generate Keys

	mu        sync.Mutex
	pending   []string
	generated map[string]string
	err       error
}

// newSecretGenerator returns a generator whose first batch contains all secrets that the plan creates.
func newSecretGenerator(generate Keys, plan diff.Plan) *secretGenerator {
	g := &secretGenerator{generate: generate}
	for _, c := range plan.Changes {
		if c.Ref.Kind == topology.KindStoreSecret && c.Effect == diff.Create {
			g.pending = append(g.pending, c.Ref.Name)
		}
	}
	return g
}

// takeSecret returns the content for a new secret, and forgets it. The first call generates the whole batch. A path outside the
// batch is generated on its own. After a failure, every call returns the same error.
func (g *secretGenerator) takeSecret(ctx context.Context, path string) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.generate == nil {
		return "", errors.New("no generator of keys is configured")
	}

	if g.generated[path] == "" && g.err == nil {
		if !slices.Contains(g.pending, path) {
			g.pending = []string{path}
		}
		g.generated, g.err = g.generate(ctx, g.pending)
		g.pending = nil
	}

	if g.err != nil {
		return "", g.err
	}

	content := g.generated[path]
	if content == "" {
		return "", fmt.Errorf("kops did not generate %s", path)
	}
	delete(g.generated, path)
	return content, nil
}
