package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// snapshotRetryDelay is how long to wait after a failed snapshot before starting another.
const snapshotRetryDelay = 5 * time.Minute

// Snapshots manages the EBS snapshots of etcd volumes that are taken before a control-plane instance is terminated.
type Snapshots interface {
	// Backups lists the snapshots of the given volumes, newest first. etcds maps each volume ID to the name of its etcd cluster.
	Backups(ctx context.Context, etcds map[string]string) (Backups, error)
	// BackUp starts a snapshot of a member's volume.
	BackUp(ctx context.Context, of Member, volume Volume) error
	// Prune deletes all but the newest snapshots of an etcd cluster.
	Prune(ctx context.Context, all Backups, etcd string) error
}

// A Backup is one snapshot of an etcd volume that this service took.
type Backup struct {
	ID, Etcd string
	Started  time.Time
	State    BackupState
	// Progress and Message are as reported by EC2.
	Progress, Message string
}

// Backups is a list of snapshots, newest first.
type Backups []Backup

// A BackupState is the EC2 state of a snapshot.
type BackupState string

// The EC2 snapshot states.
const (
	BackupPending   BackupState = "pending"
	BackupCompleted BackupState = "completed"
	BackupFailed    BackupState = "error"
)

// Summarize reports whether an etcd cluster has a snapshot, at most maxAge old, that is completed, is pending, or has just
// failed.
func (all Backups) Summarize(etcd string, now time.Time, maxAge time.Duration) rollout.Backup {
	state := rollout.Backup{Etcd: etcd}
	for _, b := range all {
		age := now.Sub(b.Started)
		if b.Etcd != etcd || age > maxAge {
			continue
		}
		switch {
		case b.State == BackupCompleted:
			state.Fresh = true
		case b.State == BackupPending && state.Pending == "":
			state.Pending = fmt.Sprintf("%s of %s is done", cmp.Or(b.Progress, "0%"), b.ID)
		case b.State == BackupFailed && age < snapshotRetryDelay:
			state.NoSourceReason = fmt.Sprintf("AWS failed with %s (%s); it is tried again after %s", b.ID, b.Message, printable.Duration(snapshotRetryDelay))
		}
	}
	return state
}

// findSnapshotSource picks the member of an etcd cluster whose volume is snapshotted. It must be a healthy voter, unless it is
// the only member. Followers are preferred to the leader, and a member on leaving, the node that is about to be terminated, is
// the last choice.
func (s Status) findSnapshotSource(etcd string, leaving Node) (Member, bool) {
	i := slices.IndexFunc(s.Etcd, func(r etcdclient.Report) bool { return r.Name == etcd })
	if i < 0 {
		return Member{}, false
	}
	var candidates []Member
	report := s.Etcd[i]
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			voter := slices.ContainsFunc(report.Members, func(v quorum.Member) bool {
				usable := v.Health == quorum.Healthy || len(report.Members) == 1
				return v.Name == m.Name && !v.Learner && usable
			})
			if m.Etcd == etcd && voter && s.facts.Volumes[m.Volume].ID != "" {
				candidates = append(candidates, m)
			}
		}
	}
	if len(candidates) == 0 {
		return Member{}, false
	}
	rank := func(m Member) int {
		switch {
		case leaving.hostsMember(m.Etcd, m.Name):
			return 2
		case report.Leader == m.Name:
			return 1
		}
		return 0
	}
	return slices.MinFunc(candidates, func(a, b Member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) }), true
}

// backupStates returns the snapshot state of each etcd cluster that has a member on the leaving node.
func (s Status) backupStates(all Backups, leaving Node, now time.Time) []rollout.Backup {
	var states []rollout.Backup
	for _, m := range leaving.Members {
		state := all.Summarize(m.Etcd, now, cmp.Or(s.rolling[leaving.Group].SnapshotMaxAge, topology.DefaultSnapshotMaxAge))
		if from, ok := s.findSnapshotSource(m.Etcd, leaving); ok && state.NoSourceReason == "" {
			state.SourceMember = from.Name
		} else if state.NoSourceReason == "" {
			state.NoSourceReason = "no member of it is a healthy voter"
		}
		states = append(states, state)
	}
	return states
}

// etcdNamesByVolumeID maps the ID of each etcd volume to the name of its etcd cluster.
func (s Status) etcdNamesByVolumeID() map[string]string {
	etcds := map[string]string{}
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			etcds[s.facts.Volumes[m.Volume].ID] = m.Etcd
		}
	}
	return etcds
}
