package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// ControlPlane takes control-plane nodes out of service, one at a time and behind the quorum gate. Each method does as much as is
// safe now, and returns a [*condition.WaitError] if a later reconcile has to continue. Its [Result] is valid even with an error.
type ControlPlane struct {
	Input input.Cluster
	// Broken are the groups whose node is being terminated, or is waiting to be, because it is broken.
	Broken []topology.Ref
	// MayReplaceReadOnly returns why a working node may not be replaced while etcd rejects writes.
	MayReplaceReadOnly func(health.ControlPlane) condition.Condition

	Gate       *quorum.Gate
	Rollout    Rollout
	Reader     actual.Reader
	Calls      Calls
	Leadership Leadership
	// Do carries out actions that remove no node, in order.
	Do  func(context.Context, ...action.Action) error
	Now func() time.Time
	Log *slog.Logger
}

// Rollout is what the replacement of a control-plane node needs of the rollout's state.
type Rollout interface {
	// MayReplace returns what the cluster's health makes the replacement of an instance wait for, or the zero condition.
	MayReplace(group topology.Ref, instance string) condition.Condition
	// RecordDrain stores what runs on an instance before its first pod is evicted.
	RecordDrain(ctx context.Context, instance string) error
}

// A Result says how far a replacement got.
type Result struct {
	// Verdict is the last answer of the quorum gate, the check that the node may be removed without risk to etcd quorum; nil if
	// the gate was not checked.
	Verdict *quorum.Verdict
	// Acted reports that something was changed.
	Acted bool
	// Terminated reports that the last action has succeeded.
	Terminated bool
}

// Replace replaces a group's outdated node with one from the desired launch template.
func (c ControlPlane) Replace(ctx context.Context, status health.ControlPlane, a action.ReplaceControlPlaneNode) (Result, error) {
	ref := a.Group.Ref()
	if err := c.Gate.CheckOneGroup(ref); err != nil {
		return Result{}, err
	}
	if err := c.ReturnToServiceExcept(ctx, status, ref); err != nil {
		return Result{}, err
	}

	old, _ := c.Input.OutdatedInstance(ref)
	work := &replacer{ControlPlane: c, purpose: forRollout, group: a.Group, update: a.Update}
	err := work.run(ctx, status, old.ID, a.Blocker)
	return work.result, err
}

// ReplaceBroken terminates a broken node with the actions of a rollout, as far as they are still possible. record is carried out
// just before the termination.
func (c ControlPlane) ReplaceBroken(
	ctx context.Context,
	status health.ControlPlane,
	group input.Group,
	instance string,
	record action.Decision,
) (Result, error) {
	work := &replacer{
		ControlPlane: c,
		purpose:      forRepair,
		group:        group.Want,
		broken:       group,
		record:       record,
		facts:        Replacement{GroupUpdated: true}, // a repair keeps the group's current launch template
	}
	err := work.run(ctx, status, instance, condition.Condition{})
	return work.result, err
}

// A Removal is the argument of the callback of [ControlPlane.Remove]. By then the node is out of service, and the quorum gate (the
// check that etcd keeps its quorum without the node) allows its removal.
type Removal struct {
	// Down reports that none of the node's etcd members works. A failed termination must then not block their replacement.
	Down bool
	// Confirm checks quorum again, and returns a [*condition.WaitError] unless the node may still be removed.
	Confirm func(context.Context) error
}

// Remove takes the node of a group out of service as a rollout does, and then calls remove in place of terminating it. Each AWS
// call in remove that can remove capacity is allowed only if the quorum gate still agrees. While blocker is set, the node stays in
// service or returns to it.
func (c ControlPlane) Remove(
	ctx context.Context,
	status health.ControlPlane,
	group topology.AutoScalingGroup,
	blocker condition.Condition,
	remove func(context.Context, Removal) error,
) (Result, error) {
	work := &replacer{
		ControlPlane: c,
		purpose:      forNewVolumes,
		group:        group,
		remove:       remove,
		facts:        Replacement{GroupUpdated: true}, // the group is changed only after its instance is gone
	}
	err := work.run(ctx, status, status.Node(group.Ref()).Instance, blocker)
	return work.result, err
}

// returnToService registers the instance with its load balancers again, and uncordons its node. The tag that marks the instance
// as out of service is removed last, so that the next reconcile finds the instance again after a crash.
func (c ControlPlane) returnToService(ctx context.Context, node health.Node) error {
	c.Gate.MarkChanged()
	if err := c.register(ctx, node); err != nil {
		return err
	}

	if node.KubeNode.Name != "" {
		if err := c.Calls.Uncordon(ctx, node.KubeNode); err != nil {
			return err
		}
	}
	return c.Do(ctx, action.UntagInstance{Instance: node.Instance, Key: topology.TagLeaving})
}

// register adds the instance to the load balancers that it has left.
func (c ControlPlane) register(ctx context.Context, node health.Node) error {
	for i, ref := range actual.BalancersOf(node.Spec) {
		if node.Balancers[i].State == health.Registered {
			continue
		}
		if err := c.Calls.Register(ctx, ref, node.Instance); err != nil {
			return fmt.Errorf("register %s with %s again: %w", node.Instance, ref, err)
		}
	}
	return nil
}

// ReturnToServiceExcept returns instances that were taken out of service to service, for example because the commit was reverted or
// another node must be repaired first. An instance that is still to be replaced stays out if it belongs to working, the group
// that the caller is about to work on, or if working is zero.
func (c ControlPlane) ReturnToServiceExcept(ctx context.Context, status health.ControlPlane, working topology.Ref) error {
	for _, node := range status.Nodes {
		if node.Instance == "" || node.Leaving.IsZero() {
			continue
		}

		mayStayOut := working.IsZero() || working == node.Group
		if c.isToBeReplaced(node) && mayStayOut {
			continue
		}

		if err := c.returnToService(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

// isToBeReplaced reports whether a rollout, a repair or a member replacement is still to remove the node's instance.
func (c ControlPlane) isToBeReplaced(node health.Node) bool {
	old, found := c.Input.OutdatedInstance(node.Group)
	if found && old.ID == node.Instance && !c.Input.IsSkipped(node.Group) {
		return true
	}
	return slices.Contains(c.Broken, node.Group) || c.Input.Plan.ReplacesMembersOf(node.Group)
}

// FinishReplacements does the bookkeeping after replacements. It records how long new instances took to become ready, completes
// the lifecycle hooks of terminating ones, and clears obsolete leadership transfer attempts.
func (c ControlPlane) FinishReplacements(ctx context.Context, status health.ControlPlane) error {
	// The three are independent, so a failure of one does not stop the others.
	recordErr := c.recordReadyTimes(ctx, status)
	hooksErr := c.completeHooks(ctx, status)
	clearErr := c.clearTransferAttempts(ctx, status)
	return errors.Join(recordErr, hooksErr, clearErr)
}

// maxReadyAfter is the longest time to ready that is recorded. A longer one more likely means that no reconcile ran while the
// instance booted.
const maxReadyAfter = 30 * time.Minute

// recordReadyTimes tags each instance that is seen ready for the first time with how long that took since its launch.
func (c ControlPlane) recordReadyTimes(ctx context.Context, status health.ControlPlane) error {
	for _, node := range status.Nodes {
		took := c.Now().Sub(node.Launched).Round(time.Second)
		isNewlyReady := node.Instance != "" && !node.HasReadyAfterTag && node.Ready()
		if !isNewlyReady || took <= 0 || took > maxReadyAfter {
			continue
		}

		tag := action.TagInstance{Instance: node.Instance, Key: topology.TagReadyAfter, Value: took.String()}
		if err := c.Do(ctx, tag); err != nil {
			return err
		}
	}
	return nil
}

// completeHooks completes the termination lifecycle hooks of the groups whose node may be removed now without risk to etcd
// quorum. Until its hook is completed, an instance may still run an etcd member that quorum depends on.
func (c ControlPlane) completeHooks(ctx context.Context, status health.ControlPlane) error {
	for _, node := range status.Nodes {
		if quorum.CheckRemoval(status, node.Group).Answer != quorum.Proceed {
			continue
		}

		ctx := disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return c.Gate.PermitRemoval(ctx, status, node.Group, disruption.Finish)
		})
		if err := c.Calls.CompleteHooks(ctx, node.Group, status.AWS.Groups[node.Group.Name], status.KubeNodes.ByInstance); err != nil {
			return err
		}
	}
	return nil
}

// Calls take a control-plane node out of service, and return it to service.
type Calls interface {
	// Deregister removes an instance from a load balancer, and Register adds it again.
	Deregister(ctx context.Context, balancer topology.Ref, instance string) error
	Register(ctx context.Context, balancer topology.Ref, instance string) error
	// DrainNode evicts the pods that can be evicted now, and returns what remains. Uncordon undoes the drain and returns the node
	// to service.
	DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kubeclient.Progress, error)
	Uncordon(ctx context.Context, node kube.Node) error
	// PostponeDrain is Uncordon for a node that could not be drained. It also records that on the node.
	PostponeDrain(ctx context.Context, node kube.Node) error
	// Terminate terminates an instance; its group launches another.
	Terminate(ctx context.Context, instance string) error
	// CompleteHooks releases the drained instances of a group that wait at its termination hook.
	CompleteHooks(ctx context.Context, group topology.Ref, live actual.Group, nodes map[string]kube.Node) error
}

// Calls returns the calls that take a control-plane node out of service and terminate it. The caller must authorize each
// of them in its context, after checking that etcd keeps its quorum.
func (r *Remover) Calls() Calls { return calls{remover: r} }

// calls implements [Calls].
type calls struct{ remover *Remover }

func (c calls) Deregister(ctx context.Context, balancer topology.Ref, instance string) error {
	id, err := resource.RequireID(c.remover.cfg.Resources.IDs(), balancer)
	if err != nil {
		return err
	}
	return c.remover.aws.deregister(ctx, balancer.Kind, id, instance)
}

func (c calls) Register(ctx context.Context, balancer topology.Ref, instance string) error {
	return c.remover.cfg.Resources.Balancers.Register(ctx, balancer, instance)
}

func (c calls) DrainNode(ctx context.Context, group topology.Ref, node kube.Node) (kubeclient.Progress, error) {
	r := c.remover
	r.keepCordoned.add(node.Instance)

	progress, err := r.drainNode(ctx, group, node, kubeclient.DrainOptions{})
	if err != nil {
		return kubeclient.Progress{}, err
	}

	settings := r.in.Rolling[group]
	limit := r.in.Limits.DrainAdvanced[node.Instance] + settings.RecoveryLimit()
	if !progress.IsDrained() && hasDrainedFor(node, limit, r.cfg.Now()) {
		progress = flagOverdue(progress, node, settings)
	}
	return progress, nil
}

func (c calls) Uncordon(ctx context.Context, node kube.Node) error {
	return c.remover.cfg.Kubernetes.Uncordon(ctx, node)
}

func (c calls) PostponeDrain(ctx context.Context, node kube.Node) error {
	return c.remover.cfg.Kubernetes.PostponeDrain(ctx, node)
}

func (c calls) Terminate(ctx context.Context, instance string) error {
	return c.remover.aws.terminateInGroup(ctx, instance, keepCapacity)
}

func (c calls) CompleteHooks(ctx context.Context, group topology.Ref, live actual.Group, nodes map[string]kube.Node) error {
	return c.remover.completeHooks(ctx, group, live, nodes)
}
