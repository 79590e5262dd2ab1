package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/topology"
)

// release undoes what was done to an instance for its replacement. The mark goes last, so that after a crash in between
// the next reconcile finds the instance again.
func (r *Run) release(ctx context.Context, n Node) error {
	r.Changed()
	for i, ref := range balancersOf(n.wanted) {
		if n.Balancers[i].State == rollout.Registered {
			continue
		}
		if err := r.Remover.Register(ctx, ref, n.Instance); err != nil {
			return fmt.Errorf("give instance %s back to %s: %w", n.Instance, ref, err)
		}
	}
	if r.Nodes != nil && n.joined.Name != "" {
		if err := r.Remover.Release(ctx, n.joined); err != nil {
			return err
		}
	}
	return r.Writer.UntagInstance(ctx, n.Instance, topology.TagLeaving)
}

// ReleaseAllBut puts the instances that were taken out of service back into it, but for that of the group at work: the
// commit may have been taken back, or another node has to be repaired first. While no control-plane node is at work,
// those that are still to be replaced stay out.
func (r *Run) ReleaseAllBut(ctx context.Context, s Status, working topology.Ref) error {
	for _, n := range s.Nodes {
		if n.Instance == "" || n.Leaving.IsZero() {
			continue
		}
		old, found := r.old(n.Group)
		goes := found && old.ID == n.Instance || slices.Contains(r.broken, n.Group) || r.Plan.ReplacesMembersOf(n.Group)
		if goes && (working.IsZero() || working == n.Group) {
			continue
		}
		if err := r.release(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// FinishReplacements sees to both ends of a replacement: the successor that has just become ready, and the instance that
// waits to end.
func (r *Run) FinishReplacements(ctx context.Context, s Status) error {
	return errors.Join(r.noteReady(ctx, s), r.completeHooks(ctx, s), r.clearTransferAttempts(ctx, s))
}

// learnsFrom is how long after its launch an instance that is seen to be ready tells how long that took: later on, no reconcile
// checked while it came.
const learnsFrom = 30 * time.Minute

// noteReady writes on each instance that is seen to be ready for the first time how long that took.
func (r *Run) noteReady(ctx context.Context, s Status) error {
	for _, n := range s.Nodes {
		took := r.Now().Sub(n.Launched).Round(time.Second)
		if n.Instance == "" || n.timed || !n.Ready() || took <= 0 || took > learnsFrom {
			continue
		}
		if err := r.Writer.TagInstance(ctx, n.Instance, topology.TagReadyAfter, took.String()); err != nil {
			return err
		}
	}
	return nil
}

// completeHooks goes as far as the gate lets it: until the hook is answered, a member may still run on the
// instance, and be missed.
func (r *Run) completeHooks(ctx context.Context, s Status) error {
	for _, n := range s.Nodes {
		if s.MayGo(n.Group).Answer != quorum.Proceed {
			continue
		}
		ctx := disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return r.issuePermit(ctx, s, n.Group, disruption.Finish)
		})
		if err := r.Remover.CompleteHooks(ctx, n.Group, s.facts.Groups[n.Group.Name], s.joined); err != nil {
			return err
		}
	}
	return nil
}
