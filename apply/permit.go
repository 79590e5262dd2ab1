package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// withPermits returns a context that authorizes AWS calls which can remove capacity, in the name of the given issuer. It checks
// only the pause before each call, and does not observe the cluster again.
func (e *executor) withPermits(ctx context.Context, by disruption.Issuer, phase disruption.Phase) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return e.cfg.CheckPause.Issue(ctx, by, phase, time.Now())
	})
}

// readPause returns why no new disruption may start: the cluster is paused, or the state store cannot be read.
func (e *executor) readPause(ctx context.Context) condition.Condition {
	return condition.WaitReason(e.cfg.CheckPause.Allow(ctx, disruption.Start))
}

// withTurnPermits is like withStepPermits, but an urgent change of a group that runs nothing has its own safety check.
func (e *executor) withTurnPermits(ctx context.Context, change diff.Change, scope rollout.Scope) context.Context {
	switch {
	case scope == rollout.ScopeDeadNode:
		dead, _ := rollout.FindDeadNode(e.in.Cluster, change.Ref)
		return e.gate.WithDeadNodePermits(ctx, dead.Node, dead.Confirmation.Confirmed)
	case scope != rollout.ScopeAll && rollout.IsEmpty(e.in.Cluster, change.Ref):
		group, _ := change.Have.(topology.AutoScalingGroup)
		return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return e.permitIfEmpty(ctx, group)
		})
	}
	return e.withStepPermits(ctx, change)
}

// withStepPermits returns a context that issues permits, the authorizations for AWS calls that can remove capacity, after the
// safety check that suits the change. Steps of other kinds get none. Terminating an instance always needs a separate permit, from
// the code that chose the instance.
func (e *executor) withStepPermits(ctx context.Context, change diff.Change) context.Context {
	group, onGroup := e.groupChangedBy(change)
	onControlPlane := onGroup && group.Role == topology.ControlPlane

	switch {
	case onControlPlane && e.in.Plan.Change(group.Ref()).Effect == diff.Delete:
		return disruption.WithPermits(ctx, e.permitControlPlaneGroupDeletion)
	case onControlPlane:
		return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return e.gate.PermitChange(ctx, group.Ref(), rollout.DescribeChange(change))
		})
	case change.Effect == diff.Delete, change.Effect == diff.Replace:
		return e.withPermits(ctx, disruption.Teardown, disruption.Start)
	case onGroup:
		// A change that would make Auto Scaling terminate workers at once is planned as a roll; see package diff/nodes.
		return e.workerGate.WithPermits(ctx, disruption.Start, group.Ref())
	case change.Ref.Kind == topology.KindLoadBalancer, change.Ref.Kind == topology.KindClassicELB:
		// A load balancer can lose a listener or a subnet.
		return e.withPermits(ctx, disruption.Teardown, disruption.Start)
	}
	return awscall.WithoutPermit(ctx)
}

// permitControlPlaneGroupDeletion issues a permit once every desired control-plane node is ready. By then no etcd member is
// left on the group that is deleted.
func (e *executor) permitControlPlaneGroupDeletion(ctx context.Context) (*disruption.Permit, error) {
	status, err := e.gate.Observe(ctx)
	if err != nil {
		return nil, fmt.Errorf("check that the remaining nodes are ready: %w", err)
	}
	if missing := status.NotReadyConditions(); len(missing) > 0 {
		return nil, condition.Wait(missing[0])
	}
	return e.cfg.CheckPause.Issue(ctx, disruption.Teardown, disruption.Start, time.Now())
}

// groupChangedBy returns the Auto Scaling group that the change is about, or that its resource is attached to.
func (e *executor) groupChangedBy(change diff.Change) (topology.AutoScalingGroup, bool) {
	resource := cmp.Or(change.Want, change.Have)
	if resource == nil {
		return topology.AutoScalingGroup{}, false
	}
	if group, ok := resource.(topology.AutoScalingGroup); ok {
		return group, true
	}

	for _, ref := range topology.Dependencies(resource) {
		for _, t := range []topology.Topology{e.in.Want, e.in.Have()} {
			if group, ok := topology.Find[topology.AutoScalingGroup](t, ref); ok {
				return group, true
			}
		}
	}
	return topology.AutoScalingGroup{}, false
}

// permitIfEmpty authorizes one AWS call that could remove capacity, if the group still has no live instance. It is needed because
// Auto Scaling may still list dead instances, so that the group does not appear empty there.
func (e *executor) permitIfEmpty(ctx context.Context, group topology.AutoScalingGroup) (*disruption.Permit, error) {
	observedAt := time.Now()
	empty, err := e.isEmpty(ctx, group)
	if err != nil {
		return nil, fmt.Errorf("check that %s is empty: %w", group.Name, err)
	}
	if !empty {
		return nil, condition.Wait(condition.Of(condition.LeftToNext, "why", "the group has launched an instance"))
	}
	return e.cfg.CheckPause.Issue(ctx, disruption.Recovery, disruption.Start, observedAt)
}

// isEmpty reports whether no instance of the group is running or starting.
func (e *executor) isEmpty(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	live, err := e.reader.Group(ctx, group.Name)
	if err != nil {
		return false, err
	}

	for _, instance := range live.ActiveInstances() { // a group whose health checks are suspended still lists dead instances
		state, _, err := e.reader.DescribeState(ctx, instance.ID)
		if err != nil {
			return false, err
		}
		if !slices.Contains([]string{"shutting-down", "terminated", "stopped"}, state) {
			return false, nil
		}
	}
	return true, nil
}
