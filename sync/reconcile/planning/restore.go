package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/reconcile/restoring"
)

// Restorer returns the restorer that works with the planner's clients.
func (p Planner) Restorer() restoring.Restorer {
	return restoring.Restorer{
		Store:        p.Store,
		Identity:     p.Identity,
		OpenBackups:  p.OpenBackups,
		Observe:      p.Observe.ForHealth,
		CheckChanges: p.Preflight,
		ControlPlane: p.ControlPlane,
		CanProbeEtcd: p.CanProbeEtcd,
		Now:          p.Now,
	}
}

// reviewRestore sets the state of restores from the stored log and the manifests.
func (d *draft) reviewRestore(ctx context.Context, restorer restoring.Restorer, log restore.Log) error {
	in := restoring.ReviewInput{
		Cluster:       d.manifests,
		Observed:      d.State,
		Confirmations: d.Confirmations,
		QuorumSeen:    d.opts.QuorumSeen,
		ByService:     d.opts.Drift != nil && d.opts.Drift.Role == drift.Service,
	}

	d.Restore = restore.State{Log: log, Loaded: true}
	return restorer.Review(ctx, in, &d.Restore)
}

// confirmLoss is the [identity.ConfirmLoss] of the plan. It asks for no confirmation of the losses that a restore explains.
func (d *draft) confirmLoss(loss identity.Loss) confirm.Request {
	ids := slices.Clone(loss.IDs)
	if loss.Deleted {
		ids = slices.DeleteFunc(ids, d.Restore.ExplainsDeletion)
	}
	return d.Confirmations.RequestOnce(confirm.GiveUpLost, loss.Effect, ids...)
}

// planRestore fits an active restore into the plan. Without one, it warns if the plan leaves etcd in need of one.
func (d *draft) planRestore(ctx context.Context, restorer restoring.Restorer) error {
	knownVolumes := d.Identity.Identity.Volumes

	if !d.Compared || !d.Restore.IsActive() {
		isLost := func(volume topology.Volume) bool {
			return slices.Contains(d.Identity.GivenUp, knownVolumes[volume.Name])
		}
		d.Plan.Warnings = append(d.Plan.Warnings, restore.WarnOfLostQuorum(d.Plan, isLost)...)
		return nil
	}

	in := restoring.PlanInput{
		Cluster:      d.manifests,
		Want:         d.Cluster.Topology,
		KnownVolumes: knownVolumes,
		Unlaunchable: d.Images.Unlaunchable(),
	}
	return restorer.AddToPlan(ctx, in, &d.Restore, &d.Plan)
}

// RefuseRestore refuses a finished plan, because its restore has turned out to be impossible.
func (p *Planned) RefuseRestore(why condition.Condition) {
	p.Plan.Refuse(restore.Ref(p.Cluster.Name), why)
	p.Steps = slices.DeleteFunc(p.Steps, func(step order.Step) bool { return step.Change.RestoresEtcd() })
}

// CanRestoreAlone reports whether the plan requests a restore that needs none of its other changes.
func (p Planned) CanRestoreAlone() bool { return p.Restore.Next.CanRunAlone(toWaitingPlan(p)) }

// RestoreCleanup returns the part of the plan that the last restore has left to do, if there is any. That part starts from what AWS
// has, and uses the rolling update settings that were last accepted.
func (p Planned) RestoreCleanup() (cleanup Planned, found bool) {
	if p.Halted() || len(p.endedHalts) > 0 {
		return Planned{}, false // only the whole plan can end a halt
	}
	changes := p.Restore.Log.Last().ListCleanup(toWaitingPlan(p))
	if len(changes) == 0 {
		return Planned{}, false
	}

	return p.withOnlyChanges(changes), true
}

func toWaitingPlan(planned Planned) restore.WaitingPlan {
	return restore.WaitingPlan{
		Plan:        planned.Plan,
		Want:        planned.Cluster.Topology,
		Have:        planned.State.Topology,
		Approved:    planned.Accepted.Rolling,
		GivesUpLost: len(planned.Identity.GivenUp) > 0,
		HasImage:    func(group topology.AutoScalingGroup) bool { return pinning.HasImage(planned.State, group) },
	}
}
