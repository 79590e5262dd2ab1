package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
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
func (s ControlPlane) BackupOf(all actual.Snapshots, etcd string, group topology.Ref) Backup {
	maxAge := cmp.Or(s.Rolling[group].SnapshotMaxAge, topology.DefaultSnapshotMaxAge)
	state := Backup{Etcd: etcd}
	for _, snapshot := range all {
		age := s.At.Sub(snapshot.Time)
		if snapshot.Etcd != etcd || age > maxAge {
			continue
		}

		switch {
		case snapshot.State == actual.SnapshotCompleted:
			state.Fresh = true
		case snapshot.State == actual.SnapshotPending && state.Pending == "":
			state.Pending = fmt.Sprintf("%s of %s is done", cmp.Or(snapshot.Progress, "0%"), snapshot.ID)
		case snapshot.State == actual.SnapshotFailed && age < snapshotRetryDelay:
			state.NoSourceReason = fmt.Sprintf("AWS failed with %s (%s); it is tried again after %s",
				snapshot.ID, snapshot.Message, printable.Duration(snapshotRetryDelay))
		}
	}
	return state
}

// FindSnapshotSource picks the member of an etcd cluster whose volume is snapshotted. It must be a healthy voter, unless it is
// the only member. Followers are preferred to the leader, and a member on leaving, the node that is about to be terminated, is
// the last choice.
func (s ControlPlane) FindSnapshotSource(etcd string, leaving Node) (Member, bool) {
	var candidates []Member
	report := s.EtcdReport(etcd)
	for _, node := range s.Nodes {
		for _, member := range node.Members {
			voter := slices.ContainsFunc(report.Members, func(reported topology.EtcdMember) bool {
				usable := reported.Health == topology.MemberHealthy || len(report.Members) == 1
				return reported.Name == member.Name && !reported.Learner && usable
			})
			if member.Etcd == etcd && voter && s.AWS.Volumes[member.Volume].ID != "" {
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
	return slices.MinFunc(candidates, func(a, b Member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) }), true
}

// BackupsFor returns the snapshot state of each etcd cluster that has a member on the leaving node.
func (s ControlPlane) BackupsFor(all actual.Snapshots, leaving Node) []Backup {
	var states []Backup
	for _, m := range leaving.Members {
		state := s.BackupOf(all, m.Etcd, leaving.Group)
		if from, ok := s.FindSnapshotSource(m.Etcd, leaving); ok && state.NoSourceReason == "" {
			state.SourceMember = from.Name
		} else if state.NoSourceReason == "" {
			state.NoSourceReason = "no member of it is a healthy voter"
		}
		states = append(states, state)
	}
	return states
}
