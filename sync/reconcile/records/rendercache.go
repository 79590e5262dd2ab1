package records

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// A RenderCache is the local cache of kops's output. The active replica of the service copies a cluster's part of it to the state
// store, so that a standby or a restarted pod does not render every cluster again.
type RenderCache interface {
	IsCached(configBase string, manifests []string) bool
	Revision(configBase string, manifests []string) string
	Export(configBase string, manifests []string) ([]byte, error)
	Import(configBase string, archive []byte) error
}

// storedRendering is the copy of a cluster's part of the cache.
type storedRendering struct {
	Revision string `json:"revision"`
	Archive  []byte `json:"archive"`
}

// ImportRendering fills the cache from the state store, unless it already has the cluster. It ignores errors, because kops then
// renders the cluster again.
func (open Store) ImportRendering(ctx context.Context, cluster desired.Cluster, cache RenderCache) {
	if cache.IsCached(cluster.ConfigBase, cluster.Documents()) {
		return
	}

	if stored, _ := load[storedRendering](ctx, open, cluster, renderingDocument); stored.Revision != "" {
		_ = cache.Import(cluster.ConfigBase, stored.Archive)
	}
}

// ExportRendering copies the cluster's part of the cache to the state store, unless that already has the given revision.
func (open Store) ExportRendering(ctx context.Context, cluster desired.Cluster, cache RenderCache, revision string) error {
	store, err := open(ctx, cluster)
	if err != nil {
		return fmt.Errorf("open the state store: %w", err)
	}

	return state.UpdateOrReplace(ctx, store, renderingDocument, func(stored *storedRendering) error {
		if stored.Revision == revision {
			return nil
		}

		archive, err := cache.Export(cluster.ConfigBase, cluster.Documents())
		if err != nil {
			return fmt.Errorf("archive the cached output of kops: %w", err)
		}

		*stored = storedRendering{Revision: revision, Archive: archive}
		return nil
	})
}
