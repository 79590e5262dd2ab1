package restore

import (
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// State is what one reconcile knows about the requested, running and past restores of a cluster.
type State struct {
	// Log is the cluster's stored record. It is valid only if Loaded is set.
	Log    Log
	Loaded bool

	// Requested is set if the manifests ask for a restore that has not started. Main is the backup chosen for etcd main.
	Requested bool
	Main      Backup
	// Confirmation is the ID in quorate.dev/confirm with which a user has confirmed the request. If there is none, Unconfirmed
	// explains how to confirm it, or Refusal explains why it cannot run.
	Confirmation         string
	Unconfirmed, Refusal condition.Condition
	// NewRefusals are the refusals that are not in the log yet, by confirmation ID.
	NewRefusals map[string]condition.Condition

	// Next is the requested restore, unless it is refused.
	Next Restore
	// Alone is set if Next may start although the rest of the plan waits for the rules.
	Alone bool

	// Alert is zero unless etcd's data has changed unexpectedly. AlertAccepted is set if a confirmation accepts that data.
	Alert         condition.Condition
	AlertAccepted bool
}

// IsActive reports whether a restore is requested or in progress. Planning then does not use the Kubernetes API.
func (s State) IsActive() bool { return s.Requested || s.Log.Last().InProgress() }

// Running returns a condition if a restore is in progress, and otherwise zero.
func (s State) Running() condition.Condition {
	last := s.Log.Last()
	if !last.InProgress() {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreInProgress, "backup", last.Backups[0].Name).WithSince(last.Started)
}

// Waiting returns a condition if a restore is confirmed but has not started, and otherwise zero.
func (s State) Waiting() condition.Condition {
	if !s.Requested || s.Confirmation == "" {
		return condition.Condition{}
	}
	return condition.Of(condition.RestoreWaits, "backup", s.Main.Name)
}

// RunsWith reports whether the manifests with the given digest were allowed together with the restore in progress. The restore may
// need them to start the control plane again, so a window that closes must not stop their plan.
func (s State) RunsWith(specDigest string) bool {
	last := s.Log.Last()
	return last.InProgress() && !s.Requested && last.Manifests == specDigest
}

// ExplainsDeletion reports whether a deleted VPC or etcd volume may be recreated without a confirmation of its own. That holds for
// all of them during a restore, and afterwards for the volumes that the restore has replaced.
func (s State) ExplainsDeletion(id string) bool {
	return s.IsActive() || slices.Contains(s.Log.Last().OldVolumes, id)
}

// FindConflict returns why a plan cannot be combined with the active restore, or the zero condition. want is the topology that the
// plan leads to, and stopped is set if the manifests scale the control plane to zero.
func (s State) FindConflict(plan diff.Plan, want topology.Topology, stopped bool) condition.Condition {
	isMoved := func(volume topology.Volume) bool {
		wanted, _ := topology.Find[topology.Volume](want, volume.Ref())
		return wanted.Zone != volume.Zone
	}

	switch {
	case s.Requested && s.Refusal.IsSet():
		return s.Refusal
	case !s.Requested && slices.ContainsFunc(s.Log.Last().Volumes, isMoved):
		return condition.Of(condition.RestoreKeepsZones)
	case stopped:
		return condition.Of(condition.RestoreConflict, "what", "a control plane that is scaled to zero")
	case slices.ContainsFunc(plan.Changes, disruption.AddsEtcdMembers):
		return condition.Of(condition.RestoreConflict, "what", "new etcd members")
	}
	return condition.Condition{}
}
