package reconcile

import (
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
)

// maintenancePolicy allows routine maintenance of etcd to a service, and not to quorate apply. Manifests that wait for an approval
// or a window do not stop it, and do not change its settings.
func (w work) maintenancePolicy(r Result) controlplane.MaintenancePolicy {
	settings, policy := w.Cluster.Policy.Etcd, controlplane.MaintenancePolicy{Quotas: w.Cluster.Policy.Etcd.Quotas, Compacted: w.EtcdCompacted}
	switch {
	case !w.Source.TracksDrift(), r.Planned.Cluster.Policy.Paused != "", r.Mode != Apply && !r.BlockedByRules():
		return policy
	case r.BlockedByRules():
		settings = r.Planned.accepted.Etcd
	}
	policy.Threshold, policy.Scheduled = settings.Threshold(), settings.IsDefragDue(time.Now())
	if policy.Hold = w.Source.CheckWindow(w.Cluster); r.Mode == Apply && !r.Planned.Plan.Empty() {
		policy.Hold = condition.Of(condition.LeftToNext, "why", "etcd is defragmented after the plan is applied")
	}
	return policy
}

// EtcdUsage is empty if the control plane was not observed.
func (r Result) EtcdUsage() []EtcdUsage {
	if r.Report.Status == nil {
		return nil
	}
	return r.Report.Status.EtcdUsage()
}

// EtcdUsage is how full one etcd cluster is.
type EtcdUsage = controlplane.EtcdUsage

// describeEtcdUsage is for the end of a success. It has no exact number, so that the status is not posted again and again.
func (r Result) describeEtcdUsage() (text string) {
	for _, u := range r.EtcdUsage() {
		switch {
		case u.NoSpace: // a service that may repair it reports no success
			text += "; etcd " + u.Name + " rejects writes (NOSPACE): see quorate check"
		case u.Warning.Code != "":
			text += "; " + u.Warning.String()
		}
	}
	return text
}

// etcdNeedsAction reports that etcd rejects writes until a person acts.
func (r Result) etcdNeedsAction() bool {
	return slices.ContainsFunc(r.Report.Repairs, func(m controlplane.Repair) bool {
		return m.Reason.Code == condition.EtcdFull || m.Reason.Code == condition.EtcdNeedsRoute
	})
}
