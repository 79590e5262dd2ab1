package etcd

import (
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// repairNoSpace frees as much space as possible, and disarms the alarm if that is enough. It reports nothing if a rollout raises
// the quota.
func repairNoSpace(in Input, etcd string, done Progress) Task {
	disarmed := condition.Of(condition.EtcdDisarmed, "etcd", etcd)
	if done.hasTried(Disarm) {
		return Task{Reason: condition.First(done.Blocker, disarmed)}
	}

	report := in.Policy.withQuotas(in.Current.EtcdReport(etcd))
	diagnosis := in.Policy.DiagnoseNoSpace(report)
	raisesQuota := diagnosis.Is(condition.EtcdQuotaPending) && in.replacesNodes()

	task := reclaimSpace(in, report, done, raisesQuota)
	switch {
	case task.Operation != "":
		task.Phase = disruption.Repair
		return task
	case len(report.NoSpace) > 0 && allMembersHaveSpace(report):
		return Task{Operation: Disarm, Phase: disruption.Repair, Reason: disarmed}
	case raisesQuota:
		return Task{Reason: in.checkRoute()}
	case task.Reason.IsSet():
		return Task{Reason: task.Reason.Prefix("etcd " + etcd + " rejects writes (NOSPACE): ")}
	}
	return Task{Reason: diagnosis}
}

// freedPercent of the quota is the size of a database file below which its space must have been freed already.
const freedPercent = 50

// reclaimSpace compacts the etcd cluster, and then defragments the members that would shrink.
func reclaimSpace(in Input, report etcdstatus.Report, done Progress, raisesQuota bool) Task {
	if done.Blocker.IsSet() {
		return Task{Reason: done.Blocker}
	}
	if done.hasTried(Compact) {
		return defragmentNext(report, done, isWorthDefragmenting, in.mayDefragmentFull)
	}

	_, isRolling := in.Current.FindUnreadyNode(topology.Ref{})
	if isRolling && raisesQuota {
		return Task{} // the larger quota is on its way
	}
	if size := report.WorstSize(); size.Percent(size.File) < freedPercent {
		return Task{}
	}
	return compactHistory(report)
}

// MayReplaceReadOnly returns the zero condition if a working node may be replaced although the API is read-only. Neither the
// drain nor the health checks work then, so that is only worth it for a rollout that raises the quota enough.
func MayReplaceReadOnly(in Input) condition.Condition {
	for _, report := range in.Current.Etcd {
		reason := in.Policy.DiagnoseNoSpace(report)
		if health.BlocksAPI(report) && !reason.Is(condition.EtcdQuotaPending) {
			return reason
		}
	}
	return in.checkRoute()
}

// checkRoute returns a condition if the new nodes of a full etcd cluster could not be reached, and otherwise zero.
func (in Input) checkRoute() condition.Condition {
	if len(in.Unrouted) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.EtcdNeedsRoute, "etcd", in.Unrouted[0])
}

// DiagnoseNoSpace says what an etcd cluster with the NOSPACE alarm needs:
//
//   - [condition.EtcdQuotaPending] if the manifests have a larger quota than a member, and the data fits it,
//   - [condition.EtcdNoSpace] if the data fits the quota of every member,
//   - otherwise [condition.EtcdFull], with the quota to commit.
//
// History that is not compacted yet counts as data.
func (p MaintenancePolicy) DiagnoseNoSpace(report etcdstatus.Report) condition.Condition {
	report = p.withQuotas(report)
	size := report.WorstSize()
	wanted := etcdstatus.Size{Quota: p.wantedQuota(report.Name)}
	for _, member := range report.Sizes {
		if !isWorthDefragmenting(member) {
			size.InUse = max(size.InUse, member.File)
		}
	}

	raisesQuota := len(report.Sizes) > 0 && wanted.Quota > size.Quota
	switch {
	case raisesQuota && wanted.Percent(size.InUse) < etcdstatus.FullPercent:
		return condition.Of(condition.EtcdQuotaPending, "etcd", report.Name, "quota", printable.Bytes(wanted.Quota))
	case size.Percent(size.InUse) < etcdstatus.FullPercent:
		return condition.Of(condition.EtcdNoSpace, "etcd", report.Name)
	}
	return condition.Of(condition.EtcdFull,
		"etcd", report.Name,
		"used", printable.Bytes(size.InUse),
		"quota", printable.Bytes(size.Quota),
		"bytes", health.AdvisedQuota(size),
	)
}

// isWorthDefragmenting reports whether a defragmentation would free at least 2% of the file, and at least minDefragGain.
func isWorthDefragmenting(s etcdstatus.Size) bool { return s.Free() >= max(minDefragGain, s.File/50) }

// mayDefragmentFull returns why a defragmentation under NOSPACE must wait, or the zero condition. It checks only etcd, because
// the alarm itself can keep nodes from being ready. A healthy cluster that is too small to spare a member may go ahead: it
// accepts no writes anyway.
func (in Input) mayDefragmentFull(etcd, member string) condition.Condition {
	cluster := in.Current.EtcdReport(etcd).EtcdCluster
	for _, other := range cluster.Members {
		if other.Health != topology.MemberHealthy {
			cluster.InProgress = append(cluster.InProgress, other.Zone)
		}
	}

	verdict := quorum.Decide(cluster, func(other topology.EtcdMember) bool { return other.Name == member })
	isOnlyTooSmall := verdict.Reason.Is(condition.QuorumWouldBeLost) && len(cluster.InProgress) == 0
	if verdict.Answer == quorum.Proceed || isOnlyTooSmall {
		return condition.Condition{}
	}
	return condition.Of(condition.EtcdDefragWaits, "etcd", etcd, "why", verdict.Reason)
}

// allMembersHaveSpace reports whether no member would raise NOSPACE again with the next write. A member of unknown health might.
// One that is known to be down applies no writes.
func allMembersHaveSpace(report etcdstatus.Report) bool {
	return !slices.ContainsFunc(report.Members, func(member topology.EtcdMember) bool {
		size := report.Sizes[member.Name]
		return member.Health == topology.MemberUnknown || size.Percent(size.File) >= etcdstatus.FullPercent
	})
}

// replacesNodes reports whether the plan replaces a control-plane node and the cluster is not paused.
func (in Input) replacesNodes() bool {
	return !in.Paused.IsSet() && slices.ContainsFunc(in.Current.Nodes, func(node health.Node) bool {
		_, isOutdated := in.OutdatedInstance(node.Group)
		return isOutdated
	})
}
