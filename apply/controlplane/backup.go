package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// backupRetry is how long nothing is tried again after AWS could not take a snapshot.
const backupRetry = 5 * time.Minute

// Snapshots of etcd volumes are taken before an instance of the control plane goes.
type Snapshots interface {
	// Backups lists those of volumes, the newest first. The volumes are given by id, each with its etcd cluster.
	Backups(ctx context.Context, etcds map[string]string) (Backups, error)
	// BackUp begins one of a member's volume.
	BackUp(ctx context.Context, of Member, volume Volume) error
	// Prune removes what is older than the newest ones of an etcd cluster.
	Prune(ctx context.Context, all Backups, etcd string) error
}

// A Backup is one snapshot of an etcd volume that this service took.
type Backup struct {
	ID, Etcd string
	Begun    time.Time
	State    BackupState
	// Progress and Message are AWS's words.
	Progress, Message string
}

// Backups are sorted, the newest first.
type Backups []Backup

// A BackupState is how far AWS is with a snapshot, in EC2's words.
type BackupState string

// The states.
const (
	BackupPending   BackupState = "pending"
	BackupCompleted BackupState = "completed"
	BackupFailed    BackupState = "error"
)

// Of is the newest snapshot of an etcd cluster, in the form in which package rollout wants it.
func (all Backups) Of(etcd string, now time.Time, maxAge time.Duration) rollout.Backup {
	state := rollout.Backup{Etcd: etcd}
	for _, b := range all {
		age := now.Sub(b.Begun)
		if b.Etcd != etcd || age > maxAge {
			continue
		}
		switch {
		case b.State == BackupCompleted:
			state.Fresh = true
		case b.State == BackupPending && state.Pending == "":
			state.Pending = fmt.Sprintf("%s of %s is done", cmp.Or(b.Progress, "0%"), b.ID)
		case b.State == BackupFailed && age < backupRetry:
			state.Lack = fmt.Sprintf("AWS failed with %s (%s); it is tried again after %s", b.ID, b.Message, printable.Duration(backupRetry))
		}
	}
	return state
}

// source picks the member of an etcd cluster whose volume a snapshot is taken of: a healthy voter, rather one that stays
// and follows. The only member of a cluster is taken as it is.
func (s Status) source(etcd string, mine Node) (Member, bool) {
	i := slices.IndexFunc(s.Etcd, func(r etcdclient.Report) bool { return r.Name == etcd })
	if i < 0 {
		return Member{}, false
	}
	var fit []Member
	report := s.Etcd[i]
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			voter := slices.ContainsFunc(report.Members, func(v quorum.Member) bool {
				return v.Name == m.Name && !v.Learner && (v.Health == quorum.Healthy || len(report.Members) == 1)
			})
			if m.Etcd == etcd && voter && s.facts.Volumes[m.Volume].ID != "" {
				fit = append(fit, m)
			}
		}
	}
	if len(fit) == 0 {
		return Member{}, false
	}
	rank := func(m Member) int {
		switch {
		case mine.carries(m.Etcd, m.Name):
			return 2
		case report.Leader == m.Name:
			return 1
		}
		return 0
	}
	return slices.MinFunc(fit, func(a, b Member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) }), true
}

// backups are the snapshots of all etcd clusters that the node carries members of.
func (s Status) backups(all Backups, mine Node, now time.Time) []rollout.Backup {
	var of []rollout.Backup
	for _, m := range mine.Members {
		state := all.Of(m.Etcd, now, cmp.Or(s.rolling[mine.Group].SnapshotMaxAge, topology.DefaultSnapshotMaxAge))
		if from, ok := s.source(m.Etcd, mine); ok && state.Lack == "" {
			state.From = from.Name
		} else if state.Lack == "" {
			state.Lack = "no member of it is a healthy voter"
		}
		of = append(of, state)
	}
	return of
}

// etcds are the etcd clusters by the id of each volume.
func (s Status) etcds() map[string]string {
	etcds := map[string]string{}
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			etcds[s.facts.Volumes[m.Volume].ID] = m.Etcd
		}
	}
	return etcds
}
