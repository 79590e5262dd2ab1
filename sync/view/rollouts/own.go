package rollouts

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// An OwnChange is the part of a rollout that its commit has caused, without drift and earlier commits. It can end before its
// rollout does, or in a later one. It is zero for maintenance, and if the first plan was refused.
type OwnChange struct {
	// Change and AlsoPending are the one-line summaries of this part and of the rest. Each is empty if there is no such part.
	Change      string `json:"change,omitempty"`
	AlsoPending string `json:"alsoPending,omitempty"`

	// Digest is that of the last manifests that are known to ask for the change.
	Digest string `json:"manifestDigest"`
	// Settings are the manifest fields that the commit has edited. Outstanding are the differences that the last plan still had.
	Settings    []Fingerprint `json:"settings,omitempty"`
	Outstanding []Fingerprint `json:"outstanding,omitempty"`

	// These fields are like those of [Record].
	Instances int       `json:"instances,omitempty"`
	Remaining []string  `json:"remaining,omitempty"`
	State     State     `json:"state"`
	Reason    Reason    `json:"reason,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`
}

func isRefused(plan render.Plan) bool {
	return slices.ContainsFunc(plan.Lines, func(l render.Line) bool { return l.Change.Effect == diff.Forbid })
}

// setOwnChange sets Planned and Own from the first plan. A difference is also pending if it is drift, or if the last rollout
// has planned it and not succeeded.
func (r *Record) setOwnChange(last Record, plan render.Plan, drifted map[topology.Ref][]string) {
	if last.State == Succeeded {
		last.Planned = nil
	}
	if isRefused(plan) {
		r.Planned = last.Planned
		return
	}

	r.Planned = listFingerprints(plan)
	if r.Maintenance || len(plan.Lines) == 0 {
		return
	}

	own, pending := splitChanges(plan, func(d diff.Difference) bool {
		return slices.Contains(drifted[d.Ref], d.Path) || slices.Contains(last.Planned, fingerprintOf(d))
	})

	r.Own = OwnChange{Digest: r.Digest, State: Waiting}
	switch {
	case len(pending) == 0:
		r.Own.Change = r.Change
	case len(own) == 0: // such a commit releases what is pending, for example with a confirmation, so it follows all of that
		r.Own.AlsoPending = r.Change
		own = pending
	default:
		r.Own.Change = shortenText(render.HeadlineOf(own))
		r.Own.AlsoPending = shortenText(render.HeadlineOf(pending))
	}

	for _, change := range own {
		r.Own.add(change)
	}
}

// splitChanges divides the changes of a plan into the commit's own parts and those that were already pending.
func splitChanges(plan render.Plan, isPending func(diff.Difference) bool) (own, pending []diff.Change) {
	for _, line := range plan.Lines {
		pendingPart, ownPart := line.Change.Split(isPending)
		if ownPart.Effect != diff.None {
			own = append(own, ownPart)
		}
		if pendingPart.Effect != diff.None {
			pending = append(pending, pendingPart)
		}
	}
	return own, pending
}

// add notes the settings, the differences and the old instances of one change.
func (o *OwnChange) add(change diff.Change) {
	settings := change.Settings()
	for _, setting := range settings {
		o.Settings = append(o.Settings, newFingerprint(setting.Group, setting.Path, setting.Want))
	}

	// A group grows at once, while the copy of its manifest in the state store may wait for a window.
	editsMoreThanSize := slices.ContainsFunc(settings, func(setting diff.Setting) bool { return !setting.IsGroupSize() })
	if len(settings) > 0 && !editsMoreThanSize {
		return
	}

	for _, difference := range change.Differences() {
		o.Outstanding = append(o.Outstanding, fingerprintOf(difference))
	}
	for _, instance := range change.Old {
		if !instance.IsInWarmPool() {
			o.Remaining = append(o.Remaining, instance.ID)
			o.Instances++
		}
	}
}

// followsOwnChange reports whether the commit's own change has no result yet. After a halt, that is the result.
func (r Record) followsOwnChange() bool {
	isUnfinished := r.Own.State != "" && r.Own.Ended.IsZero()
	endedInHalt := !r.IsOpen() && r.State == Halted
	return isUnfinished && !endedInHalt
}

// follow updates the change after a reconcile. current is the cluster's newest record, which may belong to a later commit.
func (o *OwnChange) follow(target Target, s status.Status, current Record, now time.Time) {
	if current.IsOpen() || current.State == Halted {
		o.State = current.State
		o.Reason = current.Reason
	}

	change := s.Reconcile.Change
	var plan render.Plan
	if change.Render != nil {
		plan = change.Render()
	}

	isComplete := change.Running != nil && !isRefused(plan) && s.Operation.Kind != status.Restore
	if !isComplete && !s.Applied { // what the plan lacks may still have to be done
		return
	}

	planned := listFingerprints(plan)
	if o.isSuperseded(target, plan, change.Wanted, planned) {
		o.end(Superseded, fmt.Sprintf("commit %.10s changed the manifests again", target.Head), now)
		return
	}

	o.Digest = target.Digest
	o.Remaining = slices.DeleteFunc(slices.Clone(o.Remaining), func(id string) bool { return !change.Running[id] })
	o.Outstanding = slices.DeleteFunc(slices.Clone(o.Outstanding), func(f Fingerprint) bool {
		return !slices.ContainsFunc(planned, func(other Fingerprint) bool { return other.Field == f.Field })
	})

	if s.Applied || o.isDoneBeforeRollout(plan) {
		o.Instances -= len(o.Remaining)
		o.Remaining = nil
		o.end(Succeeded, "", now)
	}
}

// isDoneBeforeRollout reports whether the change has succeeded although the rest of its rollout is still pending.
func (o *OwnChange) isDoneBeforeRollout(plan render.Plan) bool {
	switch {
	case o.AlsoPending == "":
		return false // the change is the whole rollout
	case o.Instances != 0:
		return false // new nodes can be rolled back until the rollout ends
	case plan.Rollout.UpgradeStep != nil:
		return false // a step of an upgrade leaves changes for later plans
	}
	return len(o.Outstanding) == 0
}

// isSuperseded reports whether the target has later manifests, which no longer ask for the change.
func (o *OwnChange) isSuperseded(target Target, plan render.Plan, wanted topology.Topology, planned []Fingerprint) bool {
	if target.Digest == o.Digest {
		return false
	}
	return plan.DeletesCluster || !o.isStillWanted(wanted, planned)
}

// isStillWanted reports whether later manifests ask for the change too. If it has edited no setting, their plan must show that.
func (o *OwnChange) isStillWanted(wanted topology.Topology, planned []Fingerprint) bool {
	if len(o.Settings) == 0 {
		return !slices.ContainsFunc(o.Outstanding, func(f Fingerprint) bool { return !slices.Contains(planned, f) })
	}

	values := map[string]string{}
	for _, file := range topology.Of[topology.StoreFile](wanted) {
		for _, s := range (diff.Change{Ref: file.Ref(), Want: file}).Settings() {
			f := newFingerprint(s.Group, s.Path, s.Want)
			values[f.Field] = f.Want
		}
	}
	return !slices.ContainsFunc(o.Settings, func(f Fingerprint) bool { return values[f.Field] != f.Want })
}

func (o *OwnChange) end(result State, message string, now time.Time) {
	o.State = result
	o.Reason = Reason{Message: message}
	o.Ended = now
	o.Settings = nil
	o.Outstanding = nil
}

// OfOwnChange returns the record with the description, progress and result of its commit's own change.
func (r Record) OfOwnChange() Record {
	own := r.Own
	isWholeRollout := own.AlsoPending == "" && !r.wasHandedOver()
	if own.State == "" || isWholeRollout {
		return r
	}

	// The quorum and the rollbacks are known only for a rollout as a whole.
	outlivesRollout := r.wasHandedOver() && own.State != Superseded
	if own.Instances == 0 || outlivesRollout {
		r.LowestQuorum = Quorum{}
		r.Rollbacks = nil
	}

	r.Change = own.Change
	r.Instances = own.Instances
	r.Replaced = own.Instances - len(own.Remaining)
	if r.wasHandedOver() || !own.Ended.IsZero() {
		r.State = own.State
		r.Reason = own.Reason
		r.Ended = own.Ended
	}

	// Workers grow without waiting for the rules, so the own change can end before the rest starts.
	if !r.IsOpen() && r.Started.After(r.Ended) {
		r.Started = r.Ended
	}
	return r
}
