package reconcile

import (
	"context"
	"errors"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

// Kops renders a cluster's manifests into its desired topology. [bootfiles.TopologyBuilder] implements it.
type Kops interface {
	// Sketch renders the topology from the manifests alone. The planner needs it first, to know what to observe in AWS.
	Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error)
	// Complete renders the full topology for the observed AWS state, and adds the state store's files to that state.
	Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error)
}

// renderSketch renders the cluster's topology from its manifests alone. If kops rejects the manifests of a cluster that is being
// deleted, it returns the cluster unchanged, so that the deletion need not wait for a fix.
func (p Planner) renderSketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	p.importRendering(ctx, c)
	sketched, err := p.Kops.Sketch(ctx, c)
	if _, refused := errors.AsType[bootfiles.RefusalError](err); refused && c.Policy.Deletion {
		return c, nil
	}
	return sketched, explainKopsError(err)
}

// A planTarget is the fully rendered state that a plan aims for: that of the manifests, or an intermediate upgrade step, which is
// one Kubernetes minor version on the way to theirs.
type planTarget struct {
	cluster     desired.Cluster
	state       actual.State
	upgradeStep *diff.UpgradeStep
	deferred    map[topology.Ref]string
	// blockingHolds has a condition for each held group that the upgrade waits for, now or in a later step.
	blockingHolds []condition.Condition
	// steps has the full version of each intermediate minor version. minorUpgrade is set if an API server runs an older minor
	// version than the manifests ask for.
	steps        map[int]string
	minorUpgrade bool
}

// resolveTarget renders the cluster, and picks the Kubernetes version to plan for. It renders the manifests' version first,
// because that also reads the state store, which shows the running versions when Kubernetes is unreachable. An intermediate
// upgrade step takes a second rendering.
func (p Planner) resolveTarget(
	ctx context.Context, c desired.Cluster, observed actual.State, pinned map[int]string,
) (target planTarget, err error) {
	if target.cluster, target.state, err = p.Kops.Complete(ctx, c, observed); err != nil {
		return target, err
	}

	var minors []int
	minors, target.minorUpgrade = intermediateMinors(c, target.state.Topology, target.state.Instances)
	if target.steps, err = p.resolveUpgradeSteps(ctx, c, minors, pinned); err != nil {
		return target, err
	}
	target.cluster.UpgradeSteps = target.steps

	target.blockingHolds = findBlockingHolds(target.cluster, target.state.Topology, target.state.Instances)
	target.cluster, target.upgradeStep, target.deferred = nextUpgradeStep(target.cluster, target.state.Topology, target.state.Instances)
	if target.cluster.KubernetesVersion != c.KubernetesVersion {
		target.cluster, target.state, err = p.Kops.Complete(ctx, target.cluster, observed)
	}

	target.cluster.Topology = diff.RetainPermissions(target.cluster.Topology, target.state.Topology, target.state.Facts.Marks)
	return target, err
}
