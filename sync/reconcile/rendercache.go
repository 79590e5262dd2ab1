package reconcile

import (
	"context"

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

const renderingDocument = "rendering.json"

type storedRendering struct {
	Revision string `json:"revision"`
	Archive  []byte `json:"archive"`
}

// importRendering fills the local render cache from the state store. It ignores errors, because kops then renders the cluster
// again.
func (p Planner) importRendering(ctx context.Context, c desired.Cluster) {
	if p.RenderCache == nil || p.RenderCache.IsCached(c.ConfigBase, c.Documents()) {
		return
	}
	if store, err := p.Store(ctx, c); err == nil {
		if stored, found, _ := state.Get[storedRendering](ctx, store, renderingDocument); found {
			_ = p.RenderCache.Import(c.ConfigBase, stored.Archive)
		}
	}
}

// exportRendering saves the cluster's cached kops output in the state store. It tries only once per revision, and logs a failure.
func (r *Reconciler) exportRendering(ctx context.Context, run reconcileRun) {
	cache := run.planner.RenderCache
	c := run.Cluster
	if cache == nil {
		return
	}

	revision := cache.Revision(c.ConfigBase, c.Documents())
	if previous, _ := r.exported.Swap(c.ConfigBase, revision); revision == "" || previous == revision {
		return
	}

	store, err := run.planner.Store(ctx, c)
	if err == nil {
		err = state.Update(ctx, store, renderingDocument, func(stored *storedRendering) (err error) {
			if stored.Revision != revision {
				stored.Revision = revision
				stored.Archive, err = cache.Export(c.ConfigBase, c.Documents())
			}
			return err
		})
	}
	if err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("cannot save kops's output; another replica will run kops again", "cluster", c.Name, "error", err)
	}
}
