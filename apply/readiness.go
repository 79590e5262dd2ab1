package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// settling says what the cluster still needs to be as it should: control-plane nodes that are not ready, and worker groups
// below their minimum.
func (r *run) settling(ctx context.Context) []condition.Condition {
	status, err := r.control.Status(ctx)
	if err != nil {
		return []condition.Condition{ReasonOf(err)}
	}
	var reasons []condition.Condition
	if err := errors.Join(r.control.FinishReplacements(ctx, status), r.control.ReleaseAllBut(ctx, status, topology.Ref{})); err != nil {
		reasons = append(reasons, ReasonOf(err))
	}
	return slices.Concat(reasons, status.Recovering(r.now()), r.shortGroups())
}

// shortGroups compares the instances seen by this reconcile with the wanted minimum. A
// group whose minimum has just been raised is short until the next reconcile checks.
func (r *run) shortGroups() []condition.Condition {
	var short []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](r.in.Want) {
		if g.Role == topology.ControlPlane {
			continue
		}
		have, _ := r.in.Have.Get(g.Ref())
		least := strength(have, g, r.in.Plan.Change(g.Ref()))
		if n := r.inService(g.Ref()); n < least {
			short = append(short, condition.Of(condition.GroupShort, "group", g.Ref(), "count", n, "least", least).On(g.Ref()))
		}
	}
	return short
}

// strength is how many instances make a group whole: what the manifest says, unless
// nothing is to change about another number that AWS has. A schedule holds the group then.
func strength(have topology.Resource, want topology.AutoScalingGroup, c diff.Change) int {
	if now, ok := have.(topology.AutoScalingGroup); ok && !c.Has("min") {
		return now.Min
	}
	return want.Min
}

func (r *run) inService(group topology.Ref) int {
	n := 0
	for _, m := range r.in.Instances {
		if m.Group == group && m.InService() {
			n++
		}
	}
	return n
}

// afterSuccessors lets a group of workers go, and what hangs on it, only when the groups
// that stay are up: a group that was given another name is two, and its work has to go
// somewhere.
func (r *run) afterSuccessors(c diff.Change) error {
	if c.Effect != diff.Delete || r.in.Plan.EndsCluster() || !r.leaves(c) {
		return nil
	}
	if short := r.shortGroups(); len(short) > 0 {
		return &condition.WaitError{Reason: condition.Of(condition.WorkersStayFirst, "why", short[0]), Idle: true}
	}
	return nil
}

// leaves reports whether a change takes away a group of workers, or something of such a
// group that goes.
func (r *run) leaves(c diff.Change) bool {
	worker := func(have topology.Resource) bool {
		group, ok := have.(topology.AutoScalingGroup)
		return ok && group.Role != topology.ControlPlane
	}
	return worker(c.Have) || slices.ContainsFunc(topology.Needs(c.Have), func(ref topology.Ref) bool {
		parent := r.in.Plan.Change(ref)
		return parent.Effect == diff.Delete && worker(parent.Have)
	})
}
