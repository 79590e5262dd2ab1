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
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// Kops is kops as far as manifests tell what it makes: what instances boot from is left out, and so is the state store.
type Kops struct{ *rendering.Renderer }

// shared is made before any test begins: one that plays with time could not share what another one made.
var shared = Kops{rendering.New(rendertest.Config())}

// New is the one beside the other programs in bin.
func New(t testing.TB) Kops {
	t.Helper()
	testprocess.Kops(t)
	return shared
}

// Sketch gives a cluster what kops puts on AWS for it.
func (k Kops) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return bootfiles.Sketch(ctx, k.Renderer, c, bootfiles.PlaceholderAccount)
}

// Complete has no more to add.
func (k Kops) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	c, err := k.Sketch(ctx, c)
	return c, state, err
}

// Cluster is that of a manifest without errors.
func Cluster(t testing.TB, manifest string) desired.Cluster {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatalf("the manifest is of %d clusters: %v", len(clusters), problems)
	}
	c, err := New(t).Sketch(t.Context(), clusters[0])
	if err != nil {
		t.Fatal(err)
	}
	return c
}
