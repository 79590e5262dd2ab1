package reconcile

import (
	"context"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// withStoredDamage returns the facts with what the record knows of evicted workloads, and of instances that never joined. stored is
// zero if the record is lost or cannot be read. That repairs nothing, so what this process remembers still counts then.
func (f healthFacts) withStoredDamage(stored records.Rollout) healthFacts {
	if stored.Baseline.Observed || len(stored.Workloads) > 0 {
		f.settings.Unrecovered = stored.Workloads.Damage()
	}

	// Probes count failed joins too, and store nothing. So the record is only where a process begins.
	f.storedJoins = stored.FailedJoins
	if f.report.FailedJoins == nil {
		f.report.FailedJoins = stored.FailedJoins
	}
	return f
}

// saveFailedJoins stores the failed joins of the health report for the next process, and for quorate check. A failure is only
// logged, and the next reconcile tries again.
func (run reconcileRun) saveFailedJoins(ctx context.Context, mode input.Mode, facts healthFacts) {
	failed := facts.report.FailedJoins
	if mode == input.ModePlanOnly || cmp.Equal(failed, facts.storedJoins, cmpopts.EquateEmpty()) {
		return
	}

	if err := run.planner.Store.SaveFailedJoins(ctx, run.Cluster, failed); err != nil {
		run.cfg.Log.Warn("a restart may forget which instances did not join", "cluster", run.Cluster.Name, "error", err)
	}
}
