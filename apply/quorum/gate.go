package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Gate issues the permits for AWS calls that can terminate a control-plane instance. It lasts for one reconcile, and is safe
// for concurrent use.
type Gate struct {
	// Observe asks AWS, etcd and Kubernetes afresh.
	Observe    func(context.Context) (health.ControlPlane, error)
	CheckPause disruption.PauseCheck
	// Initial is the control plane in the reconcile's observation. It may be nil.
	Initial *health.ControlPlane

	changed atomic.Bool
	// reconfigured is the group whose settings this reconcile has been allowed to change.
	reconfigured atomic.Pointer[topology.Ref]
}

// Current returns Initial while that is fresh and nothing has been changed. Otherwise it observes again.
func (g *Gate) Current(ctx context.Context) (health.ControlPlane, error) {
	if g.Initial != nil && !g.changed.Load() && !g.Initial.IsStale() {
		return *g.Initial, nil
	}
	return g.Observe(ctx)
}

// MarkChanged records that the cluster is being changed, so that [Gate.Current] observes again.
func (g *Gate) MarkChanged() { g.changed.Store(true) }

// PermitRemoval issues a permit, the short-lived authorization for one AWS call that can terminate the group's instance. It returns
// a [*condition.WaitError] if a pause blocks the call, or unless the quorum gate agrees: all other nodes must be ready, and etcd
// must keep its quorum without this one.
func (g *Gate) PermitRemoval(
	ctx context.Context,
	status health.ControlPlane,
	group topology.Ref,
	phase disruption.Phase,
) (*disruption.Permit, error) {
	if verdict := CheckRemoval(status, group); verdict.Answer != Proceed {
		return nil, condition.Wait(verdict.Reason)
	}
	return g.CheckPause.Issue(ctx, disruption.QuorumGate, phase, status.ProbedAt)
}

// PermitChange checks the quorum gate for a change of a group that replaces no instance itself, but may make Auto Scaling do so.
// what names the change for the operator, such as "max". It always observes the control plane again. The error is a
// [*condition.WaitError], or a [*condition.FailureError] if the gate refuses.
func (g *Gate) PermitChange(ctx context.Context, group topology.Ref, what string) (*disruption.Permit, error) {
	status, err := g.Observe(ctx)
	if err != nil {
		return nil, err
	}
	if err := CheckScaledUp(status); err != nil {
		return nil, err
	}

	verdict := CheckRemoval(status, group)
	if verdict.Answer == Refuse {
		return nil, condition.Fail(verdict.Reason.Prefix("refused: changing " + what + " can terminate a control-plane instance: "))
	}
	if verdict.Answer == Wait {
		reason := condition.Of(condition.ChangeGated, "what", what, "zone", status.Node(group).Zone, "why", verdict.Reason)
		if isRecovering(status) {
			reason = reason.WithActor(condition.Service)
		}
		return nil, &condition.WaitError{Reason: reason, Idle: true}
	}

	permit, err := g.PermitRemoval(ctx, status, group, disruption.Start)
	if err != nil {
		return nil, err
	}

	if err := g.claimGroup(group); err != nil {
		return nil, err
	}
	return permit, nil
}

// claimGroup makes the group the only one that this reconcile may change. It returns a [*condition.WaitError] if another was first.
func (g *Gate) claimGroup(group topology.Ref) error {
	g.reconfigured.CompareAndSwap(nil, &group)
	return g.CheckOneGroup(group)
}

// CheckOneGroup returns a [*condition.WaitError] if this reconcile has changed the settings of another group.
//
// Auto Scaling acts on new settings some time later. Say a commit lets it resume terminations in zones a and b. A second after the
// write to a, all three nodes are still ready, so the gate would allow the write to b too. If both then lose their instance, one
// member of three is left.
func (g *Gate) CheckOneGroup(group topology.Ref) error {
	other := g.reconfigured.Load()
	if other == nil || *other == group {
		return nil
	}

	reason := condition.Of(condition.LeftToNext, "why", "one control-plane zone at a time: "+other.String()+" was just changed")
	return &condition.WaitError{Reason: reason, Idle: true}
}

// PermitStaleTermination issues a permit for a call that can only terminate an instance whose etcd members were already replaced,
// and so are stale.
//
// The full gate does not apply, because the new node is not ready yet. etcd must still have a majority without the instance:
// until etcd-manager has removed a stale member, quorum may come to depend on it again.
func (g *Gate) PermitStaleTermination(ctx context.Context, instance string) (*disruption.Permit, error) {
	status, err := g.Current(ctx)
	if err != nil {
		return nil, err
	}
	if why := checkQuorumWithout(status, instance); why.IsSet() {
		return nil, condition.Wait(why)
	}
	return g.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Finish, status.ProbedAt)
}

// PermitGroupRestart issues a permit for a call that starts a group again after a member replacement has stopped it. It checks no
// quorum, because the call takes no working member away.
func (g *Gate) PermitGroupRestart(ctx context.Context) (*disruption.Permit, error) {
	return g.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Finish, time.Now())
}

// WithDeadNodePermits returns a context, for one goroutine, that permits calls on the group of a dead node. Its instance must hold
// no etcd volume or, if a user has confirmed its removal, the outage must still last.
func (g *Gate) WithDeadNodePermits(ctx context.Context, dead health.Node, confirmed bool) context.Context {
	return disruption.WithPermits(ctx, g.deadNodePermits(dead, confirmed))
}

// deadNodePermits returns a source that checks before each call that the node is still dead. Calls in quick succession share one
// observation.
func (g *Gate) deadNodePermits(dead health.Node, confirmed bool) disruption.Source {
	var status health.ControlPlane
	return func(ctx context.Context) (*disruption.Permit, error) {
		if status.IsStale() {
			fresh, err := g.Observe(ctx)
			if err != nil {
				return nil, err
			}
			status = fresh
		}

		node := status.Node(dead.Group)
		isDead := HoldsNoVolume(status, node) || (confirmed && IsLastResort(status, node))
		if node.Instance != dead.Instance || !isDead {
			return nil, condition.Wait(condition.Of(condition.NoLongerBroken))
		}

		// Dead nodes are replaced concurrently, but an etcd cluster that still works can spare only one.
		if hasHealthyMember(node) {
			if err := g.claimGroup(dead.Group); err != nil {
				return nil, err
			}
		}
		return g.CheckPause.Issue(ctx, disruption.QuorumGate, disruption.Start, status.ProbedAt)
	}
}
