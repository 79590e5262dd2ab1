package reconcile

import (
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
)

// maintenancePolicy allows routine maintenance of etcd to a service, and not to quorate apply. Manifests that wait for an approval
// or a window do not stop it, and do not change its settings.
func (w work) maintenancePolicy(r Result) controlplane.MaintenancePolicy {
	settings := w.Cluster.Policy.Etcd
	policy := controlplane.MaintenancePolicy{Quotas: w.Cluster.Policy.Etcd.Quotas, Compacted: w.EtcdCompacted}
	switch {
	case !w.Source.TracksDrift(), r.Planned.Cluster.Policy.Paused != "", r.Mode != Apply && !isGated(r.Decision):
		return policy
	case isGated(r.Decision):
		settings = r.Planned.accepted.Etcd
	}
	policy.Threshold, policy.Scheduled = settings.Threshold(), settings.IsDefragDue(time.Now())
	if policy.Hold = w.Source.CheckWindow(w.Cluster); r.Mode == Apply && !r.Planned.Plan.Empty() {
		policy.Hold = condition.Of(condition.LeftToNext, "why", "etcd is defragmented after the plan is applied")
	}
	return policy
}

// EtcdUsage is how full one etcd cluster is.
type EtcdUsage = controlplane.EtcdUsage
