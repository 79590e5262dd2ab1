package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// snapshotRetryDelay is how long to wait after a failed snapshot before starting another.
const snapshotRetryDelay = 5 * time.Minute

// A Backup is the newest snapshot of one etcd cluster.
type Backup struct {
	Etcd string
	// Fresh is set if a recent snapshot has completed.
	Fresh bool
	// Pending describes the progress of a snapshot that has started; empty if there is none.
	Pending string
	// SourceMember is the member whose volume can be snapshotted. If it is empty, NoSourceReason says why.
	SourceMember, NoSourceReason string
}

// BackupOf reports whether an etcd cluster has a snapshot, as recent as the group requires, that is completed, is pending, or
// has just failed.
func (cp ControlPlane) BackupOf(snapshots actual.Snapshots, etcd string, group topology.Ref) Backup {
	maxAge := cmp.Or(cp.Rolling[group].SnapshotMaxAge, topology.DefaultSnapshotMaxAge)
	backup := Backup{Etcd: etcd}
	for _, snapshot := range snapshots {
		age := cp.At.Sub(snapshot.Time)
		if snapshot.Etcd != etcd || age > maxAge {
			continue
		}

		switch {
		case snapshot.State == actual.SnapshotCompleted:
			backup.Fresh = true
		case snapshot.State == actual.SnapshotPending && backup.Pending == "":
			backup.Pending = fmt.Sprintf("%s of %s is done", cmp.Or(snapshot.Progress, "0%"), snapshot.ID)
		case snapshot.State == actual.SnapshotFailed && age < snapshotRetryDelay:
			backup.NoSourceReason = fmt.Sprintf("snapshot %s has failed (%s), and Quorate tries again after %s",
				snapshot.ID, snapshot.Message, printable.Duration(snapshotRetryDelay))
		}
	}
	return backup
}

// FindSnapshotSource picks the member of an etcd cluster whose volume is snapshotted. It must be a healthy voter, unless it is
// the only member. Followers are preferred to the leader, and a member on leaving, the node that is about to be terminated, is
// the last choice.
func (cp ControlPlane) FindSnapshotSource(etcd string, leaving Node) (Member, bool) {
	report := cp.EtcdReport(etcd)

	var candidates []Member
	for _, node := range cp.Nodes {
		for _, member := range node.Members {
			hasVolume := cp.AWS.Volumes[member.Volume].ID != ""
			if member.Etcd == etcd && hasVolume && hasCurrentData(report, member.Name) {
				candidates = append(candidates, member)
			}
		}
	}
	if len(candidates) == 0 {
		return Member{}, false
	}

	rank := func(m Member) int {
		switch {
		case leaving.HostsMember(m.Etcd, m.Name):
			return 2
		case report.Leader == m.Name:
			return 1
		}
		return 0
	}
	best := slices.MinFunc(candidates, func(a, b Member) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return best, true
}

// hasCurrentData reports whether the named member is a voter, and is healthy or the only member.
func hasCurrentData(report etcdstatus.Report, name string) bool {
	return slices.ContainsFunc(report.Members, func(member topology.EtcdMember) bool {
		isUsable := member.Health == topology.MemberHealthy || len(report.Members) == 1
		return member.Name == name && !member.Learner && isUsable
	})
}

// BackupsFor returns the snapshot state of each etcd cluster that has a member on the leaving node.
func (cp ControlPlane) BackupsFor(snapshots actual.Snapshots, leaving Node) []Backup {
	var backups []Backup
	for _, member := range leaving.Members {
		backup := cp.BackupOf(snapshots, member.Etcd, leaving.Group)

		// A snapshot that has just failed keeps another from starting.
		if backup.NoSourceReason == "" {
			source, found := cp.FindSnapshotSource(member.Etcd, leaving)
			backup.SourceMember = source.Name
			if !found {
				backup.NoSourceReason = "none of its members is a healthy voter"
			}
		}
		backups = append(backups, backup)
	}
	return backups
}
