package backstop

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// A Trial is the time that a rolling group has had to produce a working node from one launch template. It outlives the instances,
// which Auto Scaling or an autoscaler may replace before any of them is late.
type Trial struct {
	// Template is the digest of the launch template, and Version its newest version with that content. WrittenAt is when the group
	// was first seen with it.
	Template  string    `json:"template,omitempty"`
	Version   string    `json:"version"`
	WrittenAt time.Time `json:"writtenAt"`
	// Boot is the [diff.BootRevision] of the template. New tags and labels gain it no time.
	Boot string `json:"boot,omitempty"`
	// RetriedAt is when a halt last ended with this version. Older instances say nothing about the new attempt.
	RetriedAt time.Time `json:"retriedAt,omitzero"`
	// Since is when its first instance was launched, or zero.
	Since time.Time `json:"since,omitzero"`
	// Excused is the part of the time since then that does not count, in nanoseconds.
	Excused time.Duration `json:"excused,omitempty"`
	// SuspendedAt is set while the time does not count.
	SuspendedAt time.Time `json:"suspendedAt,omitzero"`
	// Proven is set once one of its nodes has worked.
	Proven bool `json:"proven,omitempty"`
}

// timeLimitStart returns the time from which quorate.dev/ready-within counts, or zero before the first instance.
func (t Trial) timeLimitStart(now time.Time) time.Time {
	start := t.Since.Add(t.Excused)
	if !t.SuspendedAt.IsZero() {
		return start.Add(now.Sub(t.SuspendedAt))
	}
	return start
}

// observeTrials keeps a trial for each group whose rollout has begun. A trial belongs to the content of a template, so writing that
// again gains no time.
func (r *Record) observeTrials(in Input) {
	previous := r.Trials
	r.Trials = nil

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		hasBegun := in.MarksOf(ref).RolledFrom.IsSet()
		version := in.LaunchedVersion(ref, in.Groups[ref].Group)

		// An upgrade of Quorate can change the digest of a version, so the same number is the same template too.
		trial, found := previous[ref]
		isSameTemplate := trial.Template == group.Template || trial.Version == version
		isRelabeled := found && !isSameTemplate && !in.IsRolledBack(ref) && trial.Boot == diff.BootRevision(in.Have(), group)
		if isRelabeled {
			trial.WrittenAt = in.At
		}

		continues := found && hasBegun && (isSameTemplate || isRelabeled)
		if found && !continues {
			r.interruptTrial(in, ref, trial)
		}
		r.forgetInterruptedTrial(in, ref)
		if !hasBegun {
			continue
		}

		endedHalt := in.EndedHalts[ref]
		if !continues || endedHalt.IsSet() {
			trial = r.startTrial(in, group)
		}
		if in.HasUsablePlan() { // otherwise the boot files may not have been read
			trial.Boot = diff.BootRevision(in.Have(), group)
		}
		trial.Template = group.Template
		trial.Version = cmp.Or(version, trial.Version) // the group could not be read
		if endedHalt.IsSet() && endedHalt.Digest == group.Template {
			trial.RetriedAt = in.At
		}

		trial = r.advanceTrial(in, group, trial)
		setEntry(&r.Trials, ref, trial)
	}
}

// interruptTrial stops the clock of an unproven template that another client has replaced, or whose rollout has lost its tag.
func (r *Record) interruptTrial(in Input, group topology.Ref, trial Trial) {
	_, hasEarlier := r.Interrupted[group]
	if hasEarlier || trial.Proven || trial.Since.IsZero() {
		return
	}

	trial.SuspendedAt = cmp.Or(trial.SuspendedAt, in.At)
	setEntry(&r.Interrupted, group, trial)
}

// forgetInterruptedTrial drops the trial of a template that a commit has replaced, or whose retry is confirmed.
func (r *Record) forgetInterruptedTrial(in Input, group topology.Ref) {
	isReplaced := in.HasUsablePlan() && r.Interrupted[group].Template != in.CommittedGroup(group).Template
	if isReplaced || in.EndedHalts[group].IsSet() {
		delete(r.Interrupted, group)
	}
}

// startTrial returns the trial of the template that a group has just got. An interrupted one continues.
func (r *Record) startTrial(in Input, group topology.AutoScalingGroup) Trial {
	trial, found := r.Interrupted[group.Ref()]
	if !found || trial.Template != group.Template {
		return Trial{WrittenAt: in.At}
	}

	delete(r.Interrupted, group.Ref())
	trial.WrittenAt = in.At
	return trial
}

// advanceTrial starts the trial's clock with its first instance, and stops it while no instance could prove the template.
func (r Record) advanceTrial(in Input, group topology.AutoScalingGroup, trial Trial) Trial {
	candidates := listCandidates(in, group)
	for _, instance := range candidates {
		failedBeforeRetry := instance.Launched.Before(trial.RetriedAt) && !in.isReady(instance)
		if failedBeforeRetry {
			continue
		}
		if trial.Since.IsZero() || instance.Launched.Before(trial.Since) {
			trial.Since = instance.Launched
		}
	}
	if trial.Since.IsZero() {
		return trial
	}

	trial.Proven = trial.Proven || slices.ContainsFunc(candidates, in.isReady)
	isIdle := len(candidates) == 0 && !r.isAwaitingInstance(in, group.Ref())

	switch {
	case cannotJoin(in, group, trial):
		// No node of any template could have worked, so the whole time limit begins again.
		trial.Excused = in.At.Sub(trial.Since)
		trial.SuspendedAt = in.At
	case isIdle, in.Health == nil:
		trial.SuspendedAt = cmp.Or(trial.SuspendedAt, in.At)
	default:
		trial.Excused = trial.timeLimitStart(in.At).Sub(trial.Since)
		trial.SuspendedAt = time.Time{}
	}
	return trial
}

// listCandidates returns the active instances that can prove the group's template. One that is replaced although it has the
// desired template, as under quorate.dev/roll-at, is a predecessor.
func listCandidates(in Input, group topology.AutoScalingGroup) []topology.Instance {
	replaced := in.Proposed.Plan.Change(group.Ref()).Old
	return slices.DeleteFunc(topology.ActiveInstances(group.Ref(), in.Instances), func(instance topology.Instance) bool {
		isPredecessor := slices.ContainsFunc(replaced, func(old diff.OldInstance) bool { return old.ID == instance.ID && !old.Outdated })
		return instance.Template != group.Template || isPredecessor
	})
}

// isAwaitingInstance reports whether a group without a new instance should have one: it is short, or has given up a node for one.
func (r Record) isAwaitingInstance(in Input, group topology.Ref) bool {
	if len(topology.ActiveInstances(group, in.Instances)) < in.Facts.Desired[group] {
		return true
	}
	return in.Mode.AppliesPlan() && r.isCanarySpent(in.Cluster, group)
}

// cannotJoin reports whether something other than its template keeps a new node of the group from working.
func cannotJoin(in Input, group topology.AutoScalingGroup, trial Trial) bool {
	switch {
	case in.Health == nil:
		return false
	case in.Health.ReadOnly():
		return true
	case group.Role != topology.ControlPlane:
		return in.Kubernetes.Nodes.Err != nil
	}
	return in.Groups[group.Ref()].ZoneDown || hasVolumeOnPredecessor(in, group, trial)
}

// hasVolumeOnPredecessor reports whether an earlier instance still has one of the group's etcd volumes. The trial's own instances
// do not count. Otherwise each recycled one would start the time limit again.
func hasVolumeOnPredecessor(in Input, group topology.AutoScalingGroup, trial Trial) bool {
	node := in.Health.Node(group.Ref())

	isOnTrial := map[string]bool{}
	for _, instance := range in.Instances {
		isOnTrial[instance.ID] = instance.Template == group.Template && !instance.Launched.Before(trial.Since)
	}
	isOnTrial[node.Instance] = true

	for _, member := range node.Members {
		for _, attachment := range in.Health.AWS.Volumes[member.Volume].Attachments {
			if !isOnTrial[attachment.Instance] {
				return true
			}
		}
	}
	return false
}
