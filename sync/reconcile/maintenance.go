package reconcile

import (
	"time"

	"github.com/quorate/quorate/apply/etcd"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/condition"
)

// maintenancePolicy decides which routine etcd maintenance, such as defragmentation, may run. Only a service does maintenance,
// not quorate apply. While manifests wait for a confirmation or a maintenance window, maintenance continues with the settings of the
// last manifests that were allowed to proceed.
func (w reconcileRun) maintenancePolicy(r Result) etcd.MaintenancePolicy {
	settings := w.Cluster.Policy.Etcd
	policy := etcd.MaintenancePolicy{Quotas: w.Cluster.Policy.Etcd.Quotas, Compacted: w.EtcdCompacted}
	switch {
	case !w.Source.TracksDrift(), r.Planned.Cluster.Policy.Paused != "", r.Mode != input.ModeApply && !isGated(r.Decision):
		return policy
	case !r.AppliesManifests():
		settings = r.Planned.accepted.Etcd
	}

	policy.Threshold = settings.Threshold()
	policy.Scheduled = settings.IsDefragDue(time.Now())
	policy.Hold = w.Source.CheckWindow(w.Cluster)
	if r.Mode == input.ModeApply && !r.Planned.Plan.Empty() {
		policy.Hold = condition.Of(condition.LeftToNext, "why", "etcd is defragmented after the plan is applied")
	}
	return policy
}
