// Package sketchtest builds the desired cluster of a manifest, for tests that need no state store and no instances.
//
// [Cluster] builds one, and [Kops] serves as the kops of a planner. Both run the real kops (bin/kops/kops), and cache its
// output between test runs.
package sketchtest

import (
	"context"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// Kops renders only what follows from the manifests. It omits the boot configuration of instances and the state store.
type Kops struct{ *rendering.Renderer }

// shared is created before any test starts, because a test in a synctest bubble cannot use a renderer that another test created.
var shared = Kops{rendering.New(rendertest.Config())}

// New returns the shared Kops, which runs bin/kops/kops. It builds that program if necessary.
func New(t testing.TB) Kops {
	t.Helper()
	testprocess.Kops(t)
	return shared
}

// Sketch returns the cluster with the AWS resources that kops would create for it.
func (k Kops) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return bootfiles.Sketch(ctx, k.Renderer, c, bootfiles.PlaceholderAccount)
}

// Complete returns the cluster of Sketch with its AWS IDs resolved, and the state unchanged.
func (k Kops) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	c, err := k.Sketch(ctx, c)
	if err != nil {
		return c, state, err
	}

	c.Topology = c.Topology.ResolveIDs(state.Topology, state.Bindings)

	// A rollout archives launch settings there, even without boot files.
	state.Bindings = state.Bindings.Clone()
	state.Bindings[topology.Ref{Kind: topology.KindStateStore}] = c.ConfigBase
	return c, state, nil
}

// Preview is the same as Sketch.
func (k Kops) Preview(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return k.Sketch(ctx, c)
}

// Cluster returns the desired cluster of a manifest. It fails the test unless the manifest defines exactly one valid cluster.
func Cluster(t testing.TB, manifest string) desired.Cluster {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatalf("the manifest defines %d clusters, want 1; problems: %v", len(clusters), problems)
	}
	c, err := New(t).Sketch(t.Context(), clusters[0])
	if err != nil {
		t.Fatal(err)
	}
	return c
}
