package reconcile

import (
	"context"
	"errors"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

// Kops is asked what a cluster is; [bootfiles.Furnisher] answers.
type Kops interface {
	// Sketch gives a cluster its topology as far as its manifests tell it: AWS cannot be checked before it is known what
	// to observe.
	Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error)
	// Complete gives it all that kops makes of it for AWS as it was just seen, and the state what the store has.
	Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error)
}

// sketch asks kops. The end of a cluster does not wait for its manifest to be repaired.
func (p Planner) sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	p.importRendering(ctx, c)
	sketched, err := p.Kops.Sketch(ctx, c)
	if _, refused := errors.AsType[bootfiles.RefusalError](err); refused && c.Policy.Deletion {
		return c, nil
	}
	return sketched, explainKopsError(err)
}

// A leg is what a cluster goes to now, as completely as it can be known.
type leg struct {
	cluster     desired.Cluster
	state       actual.State
	upgradeStep *diff.UpgradeStep
	deferred    map[topology.Ref]string
	// steps and minorUpgrade are as in [Planned].
	steps        map[int]string
	minorUpgrade bool
}

// next finds the leg of a cluster. The store tells which versions run where Kubernetes cannot be asked, so it is
// checked before; an upgrade step on the way is rendered besides.
func (p Planner) next(ctx context.Context, c desired.Cluster, seen actual.State, pinned map[int]string) (l leg, err error) {
	if l.cluster, l.state, err = p.Kops.Complete(ctx, c, seen); err != nil {
		return l, err
	}
	var minors []int
	minors, l.minorUpgrade = minorsOnTheWay(c, l.state.Topology, l.state.Instances)
	if l.steps, err = p.resolveUpgradeSteps(ctx, c, minors, pinned); err != nil {
		return l, err
	}
	l.cluster.UpgradeSteps = l.steps
	l.cluster, l.upgradeStep, l.deferred = nextUpgradeStep(l.cluster, l.state.Topology, l.state.Instances)
	if l.cluster.KubernetesVersion != c.KubernetesVersion {
		l.cluster, l.state, err = p.Kops.Complete(ctx, l.cluster, seen)
	}
	return l, err
}
