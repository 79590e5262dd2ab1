// Package etcdstatus describes etcd clusters as plain values: where their members are, and what a probe has found.
//
// Start with [Report]. Package etcdclient produces it.
package etcdstatus

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"

	"github.com/quorate/quorate/internal/topology"
)

// ports are the ports that kops assigns to an etcd cluster. They are the same on every instance.
type ports struct {
	client, peer uint16
	// quarantine is the client port while etcd-manager keeps the API servers away from etcd.
	quarantine uint16
}

// portsOf has the ports of each etcd cluster that kops knows, by its name.
var portsOf = map[string]ports{
	"main":   {client: 4001, peer: 2380, quarantine: 3994},
	"events": {client: 4002, peer: 2381, quarantine: 3995},
	"cilium": {client: 4003, peer: 2382, quarantine: 3992},
	"leases": {client: 4004, peer: 2383, quarantine: 4005},
}

// MemberEndpoints returns the client port of an etcd member, and the host and port of its peer URL, following the conventions of kops.
func MemberEndpoints(cluster, etcd, member string) (client uint16, peer string) {
	assigned := portsOf[etcd]
	host := ManagerName(etcd, member) + ".internal." + cluster
	return assigned.client, net.JoinHostPort(host, strconv.Itoa(int(assigned.peer)))
}

// ManagerName returns etcd-manager's name for a member. Member "a" of the manifest is etcd-a, or etcd-events-a.
func ManagerName(etcd, member string) string {
	if etcd == "main" {
		return "etcd-" + member
	}
	return "etcd-" + etcd + "-" + member
}

// Cluster is an etcd cluster with the current addresses of its desired members.
type Cluster struct {
	Name    string // "main", "events"
	Members []Member
}

// Member is one desired member, named as in the manifest. Instance is the ID of the instance that hosts it, and Address is its
// client address. Both are zero if it has no live instance. Peer is the host and port of its peer URL, which identifies a member
// that was added but has not started.
type Member struct {
	Name, Zone string
	Instance   string
	Address    netip.AddrPort
	Peer       string
}

// QuarantinePort returns the client port of an etcd cluster while etcd-manager keeps the API servers away from it.
func QuarantinePort(etcd string) uint16 { return portsOf[etcd].quarantine }

// Report is the result of probing one etcd cluster. Members that etcd lists but the manifest does not come last, with unknown
// health.
type Report struct {
	topology.EtcdCluster

	// ClusterID is etcd's; 0 unless a majority agreed on a leader in one of the two rounds.
	ClusterID uint64
	// Leaderless is set if a member has answered in both rounds, and had no leader in either.
	Leaderless bool
	// LeaderNamed is set if a member has named a leader in both rounds. Each probe begins with a linearizable read, which
	// fails without quorum. So this shows quorum even if no majority can be reached.
	LeaderNamed bool
	// Leader is the name of the leader, if a majority agrees on one.
	Leader string
	// Reasons says what keeps each member from being healthy, by name.
	Reasons map[string]string
	// Unresponsive is the set of members that did not answer, by name. Such a member may be reported as unhealthy only because
	// Quorate's own connection to it is down, so callers need another check before they act on it.
	Unresponsive map[string]bool
	// Listed has the names in the member list that a majority agrees on, sorted by ID; nil without such a majority. A member
	// without a name appears as its hexadecimal ID. A desired member that is not listed counts in Members as a voter that is
	// down.
	Listed []string

	// Corrupt names the members that have raised etcd's alarm CORRUPT: their data differs from the others'.
	Corrupt []string
	// OrphanedAlarm reports that a member which has been removed left the alarm CORRUPT behind.
	OrphanedAlarm bool
	// NoSpace are the ids of the members that have raised the alarm NOSPACE, which may have left since. While there is one, all
	// members reject writes.
	NoSpace []uint64

	// Revision is the newest that a member has applied.
	Revision int64
	// Sizes has the database size of each member that answered, by name.
	Sizes map[string]Size
	// RaftLag is how many raft log entries each member has yet to apply. It only has the members that answered.
	RaftLag map[string]uint64
	// Versions are the distinct etcd versions that the members run, sorted.
	Versions []string
	// MemberVersions has the version of each member that answered, by name.
	MemberVersions map[string]string
}

// ManagerLeader returns the member whose etcd-manager directs the others while all of them run: the one whose name sorts first.
// It has nothing to do with etcd's own leader.
func (r Report) ManagerLeader() (name string) {
	for _, member := range r.Members {
		if name == "" || member.Name < name {
			name = member.Name
		}
	}
	return name
}

// WorstSize combines the worst values of the members that answered: the largest sizes and the smallest quota. One member
// that reaches its quota makes all of them reject writes.
func (r Report) WorstSize() Size {
	var worst Size
	for _, size := range r.Sizes {
		worst.File = max(worst.File, size.File)
		worst.InUse = max(worst.InUse, size.InUse)
		if worst.Quota == 0 || size.Limit() < worst.Quota {
			worst.Quota = size.Limit()
		}
	}
	return worst
}

// DefaultQuota is etcd's default for ETCD_QUOTA_BACKEND_BYTES.
const DefaultQuota = 2 << 30

// Shares of the quota, in percent.
const (
	// WarnPercent is where Quorate warns. The alert QuorateEtcdNearQuota has the same number.
	WarnPercent = 80
	// FullPercent is where a database counts as full: etcd would raise NOSPACE again at once.
	FullPercent = 95
)

// Size is how large the database of a member is, in bytes.
type Size struct {
	File int64
	// InUse is what a defragmentation would leave of the file.
	InUse int64
	// Quota is where etcd raises the alarm NOSPACE and takes no more writes; 0 if it is unknown, and
	// [math.MaxInt64] if there is none.
	Quota int64
}

// Limit is the member's quota in bytes, or [DefaultQuota] if that is unknown.
func (s Size) Limit() int64 { return cmp.Or(s.Quota, DefaultQuota) }

// Free is how many bytes a defragmentation would free.
func (s Size) Free() int64 { return max(0, s.File-s.InUse) }

// Percent returns bytes as a percentage of the member's quota.
func (s Size) Percent(bytes int64) float64 { return 100 * float64(bytes) / float64(s.Limit()) }

// Restored is the state of etcd main after a restore.
type Restored struct {
	Revision int64
	// Mismatches counts the keys of the sample that are missing, or have another value.
	Mismatches int
}
