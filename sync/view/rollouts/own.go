package rollouts

import (
	"crypto/sha256"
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

// A Fingerprint has short hashes of a field's name and of its desired value. Want is empty if the value is.
type Fingerprint struct {
	Field string `json:"f"`
	Want  string `json:"w,omitempty"`
}

func newFingerprint(owner, path, want string) Fingerprint {
	hash := func(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }
	f := Fingerprint{Field: hash(owner + " " + path)}
	if want != "" {
		f.Want = hash(want)
	}
	return f
}

func fingerprintOf(d diff.Difference) Fingerprint {
	return newFingerprint(d.Ref.String(), d.Path, d.Want)
}

func listFingerprints(plan render.Plan) (all []Fingerprint) {
	for _, line := range plan.Lines {
		for _, d := range line.Change.Differences() {
			all = append(all, fingerprintOf(d))
		}
	}
	return all
}

func isRefused(plan render.Plan) bool {
	return slices.ContainsFunc(plan.Lines, func(l render.Line) bool { return l.Change.Effect == diff.Forbid })
}

// findOwnChange sets Planned and Own from the first plan. A difference is also pending if it is drift, or if the last rollout
// has planned it and not succeeded.
func (r *Record) findOwnChange(last Record, plan render.Plan, drifted map[topology.Ref][]string) {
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

	var own, pending []diff.Change
	for _, line := range plan.Lines {
		pendingPart, ownPart := line.Change.Split(func(d diff.Difference) bool {
			return slices.Contains(drifted[d.Ref], d.Path) || slices.Contains(last.Planned, fingerprintOf(d))
		})
		if ownPart.Effect != diff.None {
			own = append(own, ownPart)
		}
		if pendingPart.Effect != diff.None {
			pending = append(pending, pendingPart)
		}
	}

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
	if target.Digest != o.Digest && (plan.DeletesCluster || !o.isStillWanted(change.Wanted, planned)) {
		o.end(Superseded, fmt.Sprintf("commit %.10s changed the manifests again", target.Head), now)
		return
	}

	o.Digest = target.Digest
	o.Remaining = slices.DeleteFunc(slices.Clone(o.Remaining), func(id string) bool { return !change.Running[id] })
	o.Outstanding = slices.DeleteFunc(slices.Clone(o.Outstanding), func(f Fingerprint) bool {
		return !slices.ContainsFunc(planned, func(other Fingerprint) bool { return other.Field == f.Field })
	})

	// New nodes can be rolled back until the rollout ends, and a step of an upgrade leaves changes for later plans.
	mayEndEarly := o.AlsoPending != "" && o.Instances == 0 && plan.Rollout.UpgradeStep == nil
	if s.Applied || (mayEndEarly && len(o.Outstanding) == 0) {
		o.Instances -= len(o.Remaining)
		o.Remaining = nil
		o.end(Succeeded, "", now)
	}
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
	isWholeRollout := own.AlsoPending == "" && r.State != Superseded
	if own.State == "" || isWholeRollout {
		return r
	}

	// The quorum and the rollbacks are known only for a rollout as a whole.
	outlivesRollout := r.State == Superseded && own.State != Superseded
	if own.Instances == 0 || outlivesRollout {
		r.LowestQuorum = Quorum{}
		r.Rollbacks = nil
	}

	r.Change = own.Change
	r.Instances = own.Instances
	r.Replaced = own.Instances - len(own.Remaining)
	if r.State == Superseded || !own.Ended.IsZero() {
		r.State = own.State
		r.Reason = own.Reason
		r.Ended = own.Ended
	}
	return r
}
