package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

// EtcdReport returns the probe report of an etcd cluster, or the zero Report.
func (cp ControlPlane) EtcdReport(etcd string) etcdstatus.Report {
	if i := slices.IndexFunc(cp.Etcd, func(r etcdstatus.Report) bool { return r.Name == etcd }); i >= 0 {
		return cp.Etcd[i]
	}
	return etcdstatus.Report{}
}

// HasHealthyMember reports whether at least one etcd member was observed to be healthy.
func (cp ControlPlane) HasHealthyMember() bool {
	return slices.ContainsFunc(cp.Etcd, func(r etcdstatus.Report) bool {
		return slices.ContainsFunc(r.Members, func(m topology.EtcdMember) bool { return m.Health == topology.MemberHealthy })
	})
}

// ClusterID returns the ID of an etcd cluster in hexadecimal. It is empty unless the cluster was seen with quorum.
func (cp ControlPlane) ClusterID(etcd string) string {
	if id := cp.EtcdReport(etcd).ClusterID; id != 0 {
		return fmt.Sprintf("%x", id)
	}
	return ""
}

// MemberNames returns the members that an etcd cluster lists, and those that are healthy. Both are empty without quorum.
func (cp ControlPlane) MemberNames(etcd string) (listed, healthy []string) {
	report := cp.EtcdReport(etcd)
	for _, member := range report.Members {
		if member.Health == topology.MemberHealthy {
			healthy = append(healthy, member.Name)
		}
	}
	return report.Listed, healthy
}

// GroupOf returns the group whose node hosts an etcd member, or the zero Ref.
func (cp ControlPlane) GroupOf(etcd, member string) topology.Ref {
	if i := slices.IndexFunc(cp.Nodes, func(n Node) bool { return n.HostsMember(etcd, member) }); i >= 0 {
		return cp.Nodes[i].Group
	}
	return topology.Ref{}
}

// BlocksAPI reports whether the etcd cluster has the NOSPACE alarm and Kubernetes depends on it. Kubernetes works without the
// events cluster. Members still vote under the alarm, so it is no fault of any node.
func BlocksAPI(r etcdstatus.Report) bool { return len(r.NoSpace) > 0 && r.Name != "events" }

// ReadOnly reports that the Kubernetes API rejects writes because etcd is out of space.
func (cp ControlPlane) ReadOnly() bool { return slices.ContainsFunc(cp.Etcd, BlocksAPI) }

// EtcdUsage is how full one etcd cluster is.
type EtcdUsage struct {
	Name string
	// Size is [etcdstatus.Report.WorstSize].
	etcdstatus.Size
	NoSpace bool
	// Warning is set if the database file has reached [etcdstatus.WarnPercent] of the quota.
	Warning condition.Condition
}

// EtcdUsage returns the usage of each etcd cluster in which at least one member answered.
func (cp ControlPlane) EtcdUsage() []EtcdUsage {
	var all []EtcdUsage
	for _, report := range cp.Etcd {
		if len(report.Sizes) == 0 {
			continue
		}

		usage := EtcdUsage{Name: report.Name, Size: report.WorstSize(), NoSpace: len(report.NoSpace) > 0}
		if usage.Percent(usage.File) >= etcdstatus.WarnPercent {
			usage.Warning = condition.Of(condition.EtcdNearQuota, "etcd", report.Name, "percent", etcdstatus.WarnPercent)
		}
		all = append(all, usage)
	}
	return all
}

// AdvisedQuota returns the quota in bytes to recommend. It doubles the current one, and repeats that until the data takes at
// most two thirds of it.
func AdvisedQuota(size etcdstatus.Size) int64 {
	quota := 2 * size.Limit()
	for quota < size.InUse*3/2 {
		quota *= 2
	}
	return quota
}

// An UnhealthyMember is an etcd member that is in the member list, and is unhealthy while a majority works without it.
type UnhealthyMember struct {
	Etcd, Name string
	// Volume is the ID of its volume.
	Volume string
	// Corrupt is set if the member has raised the CORRUPT alarm: its data differs from that of the others.
	Corrupt bool
}

// UnhealthyMembers returns the members on a node that are in etcd's member list and are known to be unhealthy.
func (cp ControlPlane) UnhealthyMembers(node Node) []UnhealthyMember {
	isRecentlyLaunched := cp.At.Sub(node.Launched) < cp.Rolling[node.Group].RecoveryLimit()

	var members []UnhealthyMember
	for _, report := range cp.Etcd {
		for _, member := range report.Members {
			isUnhealthy := slices.Contains(report.Listed, member.Name) && member.Health == topology.MemberUnhealthy
			if !isUnhealthy || !node.HostsMember(report.Name, member.Name) {
				continue
			}

			// A replacement member has the same name, and does not answer until etcd-manager has removed the member that raised
			// the alarm. It must not be mistaken for the corrupt one.
			isBooting := report.Unresponsive[member.Name] && isRecentlyLaunched

			i := slices.IndexFunc(node.Members, func(own Member) bool { return own.Etcd == report.Name })
			members = append(members, UnhealthyMember{
				Etcd:    report.Name,
				Name:    member.Name,
				Volume:  cp.AWS.Volumes[node.Members[i].Volume].ID,
				Corrupt: slices.Contains(report.Corrupt, member.Name) && !isBooting,
			})
		}
	}
	return members
}

// IsWaitingToJoin reports whether the node's instance runs with its volumes attached, and only waits for etcd-manager to add its
// members. etcd-manager alone changes the membership; Quorate only observes it.
func (cp ControlPlane) IsWaitingToJoin(node Node) bool {
	if !node.HasVolumes() || len(cp.UnhealthyMembers(node)) > 0 {
		return false
	}

	for _, report := range cp.Etcd {
		isUnlisted := func(m Member) bool { return m.Etcd == report.Name && !slices.Contains(report.Listed, m.Name) }
		if report.Listed != nil && slices.ContainsFunc(node.Members, isUnlisted) {
			return true
		}
	}
	return false
}
