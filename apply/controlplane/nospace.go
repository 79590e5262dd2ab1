package controlplane

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// NOSPACE is an alarm of a whole etcd cluster: every member rejects writes, and still votes and replicates. So it says
// nothing against a node, and does not change the quorum rules.

// blocksAPI reports that the alarm is raised where Kubernetes needs to write. It works without events.
func blocksAPI(r etcdclient.Report) bool { return len(r.NoSpace) > 0 && r.Name != "events" }

// ReadOnly reports that the Kubernetes API rejects writes because etcd is out of space.
func (s Status) ReadOnly() bool { return slices.ContainsFunc(s.Etcd, blocksAPI) }

// ignoreKubernetes drops what a read-only API says of nodes: no kubelet can report, no new node can register, and none can be
// drained. The nodes are then checked as they are without access to Kubernetes.
func (s *Status) ignoreKubernetes() {
	s.joined = nil
	s.silent = ""
	for i := range s.Nodes {
		s.Nodes[i].joined, s.Nodes[i].unjoined = kube.Node{}, condition.Condition{}
	}
}

// withQuotas assumes the quota of the manifests for members that did not report theirs.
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
	size := r.Largest()
	wanted := etcdclient.Size{Quota: p.wantedQuota(r.Name)}
	for _, s := range r.Sizes {
		if !gainsByDefrag(s) {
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

// AdvisedQuota doubles the quota until the data takes at most two thirds of it.
func AdvisedQuota(s etcdclient.Size) int64 {
	quota := 2 * s.Limit()
	for quota < s.InUse*3/2 {
		quota *= 2
	}
	return quota
}

// repairNoSpace frees what it can, and disarms the alarm if that is enough. It returns what the cluster still waits for;
// zero if that is the rollout of this run.
func (m *maintenanceRun) repairNoSpace(ctx context.Context, etcd string) condition.Condition {
	diagnose := func() condition.Condition { return m.Policy.DiagnoseNoSpace(m.status.report(etcd)) }
	rolling := func() bool { return diagnose().Code == condition.EtcdQuotaPending && m.replacesNodes() }
	var obstacle condition.Condition
	if _, busy := m.status.unready(topology.Ref{}); !busy || !rolling() {
		obstacle = m.reclaim(ctx, etcd)
	}
	report := m.Policy.withQuotas(m.status.report(etcd))
	switch {
	case len(report.NoSpace) > 0 && allHaveRoom(report):
		return firstReason(m.disarm(ctx, report), condition.Of(condition.EtcdDisarmed, "etcd", etcd))
	case rolling():
		if m.Nodes != nil && blocksAPI(report) && !m.Maintainer.HasDirectRoute(ctx, m.status.cluster(etcd)) {
			m.noRoute = condition.Of(condition.EtcdNeedsRoute, "etcd", etcd)
		}
		return m.noRoute
	case obstacle.Code != "":
		return obstacle.Prefix("etcd " + etcd + " rejects writes (NOSPACE): ")
	}
	return diagnose()
}

// reclaim compacts, and defragments the members that gain by it.
func (m *maintenanceRun) reclaim(ctx context.Context, etcd string) condition.Condition {
	if size := m.Policy.withQuotas(m.status.report(etcd)).Largest(); size.Percent(size.File) < 50 {
		return condition.Condition{} // space was freed already, or the quota raised
	}
	if reason := m.compact(ctx, etcd, disruption.Repair); reason.Code != "" {
		return reason
	}
	return m.defragmentAll(ctx, etcd, disruption.Repair, gainsByDefrag, m.mayDefragmentFull)
}

func gainsByDefrag(s etcdclient.Size) bool { return s.Free() >= max(minFree, s.File/50) }

// mayDefragmentFull is the gate for a defragmentation under NOSPACE. It asks only etcd, because the alarm itself can keep
// nodes from being ready. A healthy cluster that is too small to spare a member may go ahead: it accepts no writes anyway.
func (m *maintenanceRun) mayDefragmentFull(etcd, member string) condition.Condition {
	cluster := m.status.report(etcd).Cluster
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

// allHaveRoom reports that no member would raise the alarm again with the next write. One that is known to be down applies none.
func allHaveRoom(r etcdclient.Report) bool {
	return !slices.ContainsFunc(r.Members, func(m quorum.Member) bool {
		size := r.Sizes[m.Name]
		return m.Health == quorum.Unknown || size.Percent(size.File) >= etcdclient.FullPercent
	})
}

func (m *maintenanceRun) disarm(ctx context.Context, r etcdclient.Report) condition.Condition {
	if reason := m.allow(ctx, disruption.Repair); reason.Code != "" {
		return reason
	}
	action := MaintenanceAction{Operation: opDisarm, Etcd: r.Name, Began: time.Now(), Reason: condition.Of(condition.EtcdDisarmed, "etcd", r.Name)}
	return m.record(ctx, action, m.Maintainer.Disarm(ctx, m.status.cluster(r.Name), r.NoSpace))
}

// replacesNodes reports that this run's plan replaces a control-plane node, and may.
func (m *maintenanceRun) replacesNodes() bool {
	return m.Paused.Code == "" && slices.ContainsFunc(m.status.Nodes, func(n Node) bool {
		_, old := m.old(n.Group)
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
	// Size is [etcdclient.Report.Largest].
	etcdclient.Size
	NoSpace bool
	// Warning is set from [etcdclient.WarnPercent] on.
	Warning condition.Condition
}

// EtcdUsage has the etcd clusters of which a member answered.
func (s Status) EtcdUsage() (all []EtcdUsage) {
	for _, r := range s.Etcd {
		u := EtcdUsage{Name: r.Name, Size: r.Largest(), NoSpace: len(r.NoSpace) > 0}
		if u.Percent(u.File) >= etcdclient.WarnPercent {
			u.Warning = condition.Of(condition.EtcdNearQuota, "etcd", r.Name, "percent", etcdclient.WarnPercent)
		}
		if len(r.Sizes) > 0 {
			all = append(all, u)
		}
	}
	return all
}
