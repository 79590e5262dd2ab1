package controlplane

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// The NOSPACE alarm affects a whole etcd cluster: every member rejects writes, but still votes and replicates. It therefore does
// not count as a fault of any node, and does not change the quorum rules.

// blocksAPI reports whether the etcd cluster has the NOSPACE alarm and Kubernetes depends on it. Kubernetes works without the
// events cluster.
func blocksAPI(r etcdclient.Report) bool { return len(r.NoSpace) > 0 && r.Name != "events" }

// ReadOnly reports that the Kubernetes API rejects writes because etcd is out of space.
func (s Status) ReadOnly() bool { return slices.ContainsFunc(s.Etcd, blocksAPI) }

// ignoreKubernetes drops the Kubernetes node data, which is meaningless while the API is read-only: no kubelet can report, no
// new node can register, and none can be drained. The nodes are then checked as if there were no access to Kubernetes.
func (s *Status) ignoreKubernetes() {
	s.kubeNodes = nil
	s.kubeError = ""
	for i := range s.Nodes {
		s.Nodes[i].kubeNode = kube.Node{}
		s.Nodes[i].kubeProblem = condition.Condition{}
	}
}

// withQuotas returns a copy of the report in which members that did not report a quota have the one from the manifests.
func (p MaintenancePolicy) withQuotas(r etcdclient.Report) etcdclient.Report {
	sizes := map[string]etcdclient.Size{}
	for name, s := range r.Sizes {
		s.Quota = cmp.Or(s.Quota, p.wantedQuota(r.Name))
		sizes[name] = s
	}
	r.Sizes = sizes
	return r
}

// DiagnoseNoSpace says what an etcd cluster with the NOSPACE alarm needs:
//
//   - [condition.EtcdQuotaPending] if the manifests have a larger quota than a member, and the data fits it,
//   - [condition.EtcdNoSpace] if the data fits the quota of every member,
//   - otherwise [condition.EtcdFull], with the quota to commit.
//
// History that is not compacted yet counts as data.
func (p MaintenancePolicy) DiagnoseNoSpace(r etcdclient.Report) condition.Condition {
	r = p.withQuotas(r)
	size := r.WorstSize()
	wanted := etcdclient.Size{Quota: p.wantedQuota(r.Name)}
	for _, s := range r.Sizes {
		if !isWorthDefragmenting(s) {
			size.InUse = max(size.InUse, s.File)
		}
	}
	switch {
	case len(r.Sizes) > 0 && wanted.Quota > size.Quota && wanted.Percent(size.InUse) < etcdclient.FullPercent:
		return condition.Of(condition.EtcdQuotaPending, "etcd", r.Name, "quota", printable.Bytes(wanted.Quota))
	case size.Percent(size.InUse) < etcdclient.FullPercent:
		return condition.Of(condition.EtcdNoSpace, "etcd", r.Name)
	}
	return condition.Of(condition.EtcdFull, "etcd", r.Name, "used", printable.Bytes(size.InUse), "quota", printable.Bytes(size.Quota), "bytes", AdvisedQuota(size))
}

// AdvisedQuota returns the quota in bytes to recommend. It doubles the current one, and repeats that until the data takes at
// most two thirds of it.
func AdvisedQuota(s etcdclient.Size) int64 {
	quota := 2 * s.Limit()
	for quota < s.InUse*3/2 {
		quota *= 2
	}
	return quota
}

// repairNoSpace frees as much space as possible, and disarms the alarm if that is enough. It returns the condition to report,
// which is zero if this run's rollout raises the quota.
func (m *maintenanceRun) repairNoSpace(ctx context.Context, etcd string) condition.Condition {
	diagnose := func() condition.Condition { return m.Policy.DiagnoseNoSpace(m.status.etcdReport(etcd)) }
	rolloutRaisesQuota := func() bool { return diagnose().Code == condition.EtcdQuotaPending && m.replacesNodes() }
	var obstacle condition.Condition
	if _, busy := m.status.findUnreadyNode(topology.Ref{}); !busy || !rolloutRaisesQuota() {
		obstacle = m.reclaimSpace(ctx, etcd)
	}
	report := m.Policy.withQuotas(m.status.etcdReport(etcd))
	switch {
	case len(report.NoSpace) > 0 && allMembersHaveSpace(report):
		return firstReason(m.disarmNoSpace(ctx, report), condition.Of(condition.EtcdDisarmed, "etcd", etcd))
	case rolloutRaisesQuota():
		if m.Nodes != nil && blocksAPI(report) && !m.Maintainer.HasDirectRoute(ctx, m.status.EtcdCluster(etcd)) {
			m.noRoute = condition.Of(condition.EtcdNeedsRoute, "etcd", etcd)
		}
		return m.noRoute
	case obstacle.Code != "":
		return obstacle.Prefix("etcd " + etcd + " rejects writes (NOSPACE): ")
	}
	return diagnose()
}

// reclaimSpace compacts the etcd cluster, and defragments the members that would shrink. It returns the reason if it stops
// early.
func (m *maintenanceRun) reclaimSpace(ctx context.Context, etcd string) condition.Condition {
	if size := m.Policy.withQuotas(m.status.etcdReport(etcd)).WorstSize(); size.Percent(size.File) < 50 {
		return condition.Condition{} // space was freed already, or the quota raised
	}
	if reason := m.compactHistory(ctx, etcd, disruption.Repair); reason.Code != "" {
		return reason
	}
	return m.defragmentAll(ctx, etcd, disruption.Repair, isWorthDefragmenting, m.mayDefragmentFull)
}

// isWorthDefragmenting reports whether a defragmentation would free at least 2% of the file, and at least minDefragGain.
func isWorthDefragmenting(s etcdclient.Size) bool { return s.Free() >= max(minDefragGain, s.File/50) }

// mayDefragmentFull returns why a defragmentation under NOSPACE must wait, or the zero condition. It checks only etcd, because
// the alarm itself can keep nodes from being ready. A healthy cluster that is too small to spare a member may go ahead: it
// accepts no writes anyway.
func (m *maintenanceRun) mayDefragmentFull(etcd, member string) condition.Condition {
	cluster := m.status.etcdReport(etcd).Cluster
	for _, other := range cluster.Members {
		if other.Health != quorum.Healthy {
			cluster.InProgress = append(cluster.InProgress, other.Zone)
		}
	}
	verdict := quorum.Decide(cluster, func(other quorum.Member) bool { return other.Name == member })
	if verdict.Answer == quorum.Proceed || verdict.Reason.Code == condition.QuorumWouldBeLost && len(cluster.InProgress) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", verdict.Reason)
}

// allMembersHaveSpace reports whether no member would raise NOSPACE again with the next write. A member of unknown health might.
// One that is known to be down applies no writes.
func allMembersHaveSpace(r etcdclient.Report) bool {
	return !slices.ContainsFunc(r.Members, func(m quorum.Member) bool {
		size := r.Sizes[m.Name]
		return m.Health == quorum.Unknown || size.Percent(size.File) >= etcdclient.FullPercent
	})
}

func (m *maintenanceRun) disarmNoSpace(ctx context.Context, r etcdclient.Report) condition.Condition {
	if reason := m.checkAllowed(ctx, disruption.Repair); reason.Code != "" {
		return reason
	}
	action := MaintenanceAction{Operation: opDisarm, Etcd: r.Name, Began: time.Now(), Reason: condition.Of(condition.EtcdDisarmed, "etcd", r.Name)}
	return m.recordAction(ctx, action, m.Maintainer.Disarm(ctx, m.status.EtcdCluster(r.Name), r.NoSpace))
}

// replacesNodes reports whether the plan replaces a control-plane node and the cluster is not paused.
func (m *maintenanceRun) replacesNodes() bool {
	return m.Paused.Code == "" && slices.ContainsFunc(m.status.Nodes, func(n Node) bool {
		_, old := m.outdatedInstance(n.Group)
		return old
	})
}

// mayReplaceReadOnly returns the zero condition if a working node may be replaced although the API is read-only. Neither the
// drain nor the health checks work then, so that is only worth it for a rollout that raises the quota enough.
func (r *Run) mayReplaceReadOnly(s Status) condition.Condition {
	for _, report := range s.Etcd {
		if reason := r.Policy.DiagnoseNoSpace(report); blocksAPI(report) && reason.Code != condition.EtcdQuotaPending {
			return reason
		}
	}
	return r.noRoute
}

// EtcdUsage is how full one etcd cluster is.
type EtcdUsage struct {
	Name string
	// Size is [etcdclient.Report.WorstSize].
	etcdclient.Size
	NoSpace bool
	// Warning is set if the database file has reached [etcdclient.WarnPercent] of the quota.
	Warning condition.Condition
}

// EtcdUsage returns the usage of each etcd cluster in which at least one member answered.
func (s Status) EtcdUsage() (all []EtcdUsage) {
	for _, r := range s.Etcd {
		u := EtcdUsage{Name: r.Name, Size: r.WorstSize(), NoSpace: len(r.NoSpace) > 0}
		if u.Percent(u.File) >= etcdclient.WarnPercent {
			u.Warning = condition.Of(condition.EtcdNearQuota, "etcd", r.Name, "percent", etcdclient.WarnPercent)
		}
		if len(r.Sizes) > 0 {
			all = append(all, u)
		}
	}
	return all
}
