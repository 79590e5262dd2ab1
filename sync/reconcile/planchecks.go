package reconcile

import (
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// planChecks are the results of the preflight and the dry runs for a plan in progress, with what they are valid for.
type planChecks struct {
	commit, digest string
	lease          *lease.Lease

	results planning.Checks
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
func (r *Reconciler) keepChecks(req Request, result Result, checks *planChecks) {
	isApplying := result.Mode == input.ModeApply && result.AppliesManifests() && !isGated(result.Verdict)
	if isApplying && result.Status.Operation.InFlight {
		r.checked.Store(req.Cluster.ConfigBase, checks)
	}
}
