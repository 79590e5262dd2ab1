package reconcile

import (
	"context"
	"log/slog"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A textCache is a [records.RenderCache] with one rendering, which is also its revision.
type textCache struct{ text string }

func (c *textCache) IsCached(string, []string) bool { return c.text != "" }

func (c *textCache) Revision(string, []string) string { return c.text }

func (c *textCache) Export(string, []string) ([]byte, error) { return []byte(c.text), nil }

func (c *textCache) Import(_ string, archive []byte) error {
	c.text = string(archive)
	return nil
}

func TestAReplicaWithAnEmptyCacheGetsTheLeadersRendering(t *testing.T) {
	t.Parallel()
	store := state.New(&statetest.Bucket{}, "a/")
	plannerWith := func(cache *textCache) planning.Planner {
		return planning.Planner{
			RenderCache: cache,
			Store:       func(context.Context, desired.Cluster) (*state.Store, error) { return store, nil },
		}
	}
	leader := &Reconciler{cfg: Config{Log: slog.New(slog.DiscardHandler)}}
	for _, rendering := range []string{"first commit", "second commit"} {
		leader.exportRendering(t.Context(), reconcileRun{planner: plannerWith(&textCache{text: rendering})})
		replica := &textCache{}
		plannerWith(replica).Store.ImportRendering(t.Context(), desired.Cluster{}, replica)
		if replica.text != rendering {
			t.Errorf("the replica has %q, want %q", replica.text, rendering)
		}
	}
}
