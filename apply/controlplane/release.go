package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/topology"
)

// returnToService registers the instance with its load balancers again, and uncordons its node. The tag that marks the instance
// as out of service is removed last, so that the next reconcile finds the instance again after a crash.
func (r *Run) returnToService(ctx context.Context, n Node) error {
	r.MarkChanged()
	for i, ref := range balancersOf(n.wanted) {
		if n.Balancers[i].State == rollout.Registered {
			continue
		}
		if err := r.Remover.Register(ctx, ref, n.Instance); err != nil {
			return fmt.Errorf("give instance %s back to %s: %w", n.Instance, ref, err)
		}
	}
	if r.Nodes != nil && n.kubeNode.Name != "" {
		if err := r.Remover.Uncordon(ctx, n.kubeNode); err != nil {
			return err
		}
	}
	return r.Writer.UntagInstance(ctx, n.Instance, topology.TagLeaving)
}

// ReturnToServiceExcept returns instances that were taken out of service to service, for example because the commit was reverted or
// another node must be repaired first. An instance that is still to be replaced stays out if it belongs to working, the group
// that the caller is about to work on, or if working is zero.
func (r *Run) ReturnToServiceExcept(ctx context.Context, s Status, working topology.Ref) error {
	for _, n := range s.Nodes {
		if n.Instance == "" || n.Leaving.IsZero() {
			continue
		}
		old, found := r.outdatedInstance(n.Group)
		isOutdated := found && old.ID == n.Instance
		isReplaced := isOutdated || slices.Contains(r.brokenGroups, n.Group) || r.Plan.ReplacesMembersOf(n.Group)
		if isReplaced && (working.IsZero() || working == n.Group) {
			continue
		}
		if err := r.returnToService(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// FinishReplacements does the bookkeeping after replacements. It records how long new instances took to become ready, completes
// the lifecycle hooks of terminating ones, and clears obsolete leadership transfer attempts.
func (r *Run) FinishReplacements(ctx context.Context, s Status) error {
	return errors.Join(r.recordReadyTimes(ctx, s), r.completeHooks(ctx, s), r.clearTransferAttempts(ctx, s))
}

// maxReadyAfter is the longest time to ready that is recorded. A longer one more likely means that no reconcile ran while the
// instance booted.
const maxReadyAfter = 30 * time.Minute

// recordReadyTimes tags each instance that is seen ready for the first time with how long that took since its launch.
func (r *Run) recordReadyTimes(ctx context.Context, s Status) error {
	for _, n := range s.Nodes {
		took := r.Now().Sub(n.Launched).Round(time.Second)
		isNewlyReady := n.Instance != "" && !n.hasReadyAfterTag && n.Ready()
		if !isNewlyReady || took <= 0 || took > maxReadyAfter {
			continue
		}
		if err := r.Writer.TagInstance(ctx, n.Instance, topology.TagReadyAfter, took.String()); err != nil {
			return err
		}
	}
	return nil
}

// completeHooks completes the termination lifecycle hooks of the groups whose node may be removed now without risk to etcd
// quorum. Until its hook is completed, an instance may still run an etcd member that quorum depends on.
func (r *Run) completeHooks(ctx context.Context, s Status) error {
	for _, n := range s.Nodes {
		if s.CheckRemoval(n.Group).Answer != quorum.Proceed {
			continue
		}
		ctx := disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return r.issuePermit(ctx, s, n.Group, disruption.Finish)
		})
		if err := r.Remover.CompleteHooks(ctx, n.Group, s.facts.Groups[n.Group.Name], s.kubeNodes); err != nil {
			return err
		}
	}
	return nil
}
