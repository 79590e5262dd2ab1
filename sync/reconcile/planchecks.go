package reconcile

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// planChecks holds what the preflight and the dry runs of drains found before a plan started. They are not repeated while the plan
// is applied, because they send a dry run for each change and list all pods.
type planChecks struct {
	commit, digest string
	lease          *lease.Lease
	changes        changeSet

	warnings, blockers []string
	overridden         []preflight.Finding
	stranded           []rollout.StrandedClaim
}

// takeChecks returns the checks of the plan in progress. They are empty if the commit, the manifests or the lease have changed.
// Between two leases, another process may have changed the cluster.
func (r *Reconciler) takeChecks(req Request) *planChecks {
	if stored, found := r.checked.LoadAndDelete(req.Cluster.ConfigBase); found {
		checks := stored.(*planChecks)
		if checks.commit == req.Commit && checks.digest == req.Cluster.Digest && checks.lease == req.Lease {
			return checks
		}
	}

	return &planChecks{
		commit: req.Commit,
		digest: req.Cluster.Digest,
		lease:  req.Lease,
	}
}

// keepChecks saves the checks for the next reconcile, if that continues the plan.
func (r *Reconciler) keepChecks(req Request, result Result) {
	isApplying := result.Mode == input.ModeApply && result.AppliesManifests() && !isGated(result.Decision)
	if isApplying && result.Status.Operation.InFlight {
		r.checked.Store(req.Cluster.ConfigBase, req.checked)
	}
}

// runChecks checks whether AWS would accept the plan's changes, and whether the pods on the nodes to be replaced could be
// evicted. It reuses the results of an earlier reconcile that covered the same changes.
func (p Planner) runChecks(ctx context.Context, c desired.Cluster, planned *draft, nodeInfo nodeList) error {
	changes := changesOf(planned.Planned)
	if p.checked != nil && p.checked.changes.containsAll(changes) {
		if !planned.Plan.Empty() {
			planned.enforcePreflight(c, p.checked.overridden)
			planned.Warnings = slices.Clone(p.checked.warnings)
			planned.Blockers = p.checked.blockers
			planned.confirmStranded(p.checked.stranded)
		}
		return nil
	}

	found, err := p.runPreflight(ctx, c, planned.Planned)
	if err != nil {
		return err
	}
	planned.Warnings = found.Warnings
	planned.enforcePreflight(c, found.Problems)

	if rehearsed := p.checkUpgrade(ctx, c, planned, nodeInfo); !rehearsed {
		p.rehearseDrains(ctx, planned, nodeInfo)
	}
	stranded := p.forecastPlacement(ctx, planned, nodeInfo)
	planned.confirmStranded(stranded)

	if p.checked != nil && len(planned.Plan.Forbidden()) == 0 {
		p.checked.changes = changes
		p.checked.warnings = slices.Clone(planned.Warnings)
		p.checked.blockers = planned.Blockers
		p.checked.overridden = found.Problems
		p.checked.stranded = stranded
	}
	return nil
}

// A changeSet identifies the changes of a plan and their fields. It only shrinks while the plan is being applied.
type changeSet map[string]bool

func changesOf(p Planned) changeSet {
	set := changeSet{"to " + p.Cluster.KubernetesVersion: true}
	for _, c := range p.Plan.Changes {
		set[fmt.Sprint(c.Ref, c.Want == nil, c.Have == nil)] = true
		for _, f := range c.Fields {
			set[fmt.Sprint(c.Ref, " ", f.Path)] = true
		}
	}
	return set
}

func (s changeSet) containsAll(other changeSet) bool {
	for change := range other {
		if !s[change] {
			return false
		}
	}
	return true
}
