package edits

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// A Record has the last manifests of a cluster that were allowed to proceed. It is stored. The zero value knows no edits, so the head
// waits or proceeds as a whole, and for all that an earlier environment has to prove.
type Record struct {
	desired.Copy
	// Epoch is when the record was begun, in Unix seconds. It is part of each ID, so that none works again after a loss.
	Epoch int64 `json:"epoch,omitempty"`
	// Serial exceeds that of the cluster's settings until those are saved too.
	Serial int64 `json:"serial,omitempty"`
	// Base is a commit whose manifests have no edit that waits or is unfinished.
	Base string `json:"base,omitempty"`

	// IsDone is set once the manifests are fully applied. Until then, Finished has the last ones that were, if they are known, and
	// Pending the settings that have been edited since.
	IsDone   bool         `json:"done,omitempty"`
	Finished desired.Copy `json:"finished,omitzero"`
	Pending  []Setting    `json:"pending,omitempty"`
	// Reverts is set if one of those edits has been taken back.
	Reverts bool `json:"reverts,omitempty"`
	// Edited has, for each setting, the start of the digest of the manifests that have last finished an edit of it.
	Edited map[Setting]string `json:"edited,omitempty"`

	// IsPart is set if the manifests were admitted as a [Part].
	IsPart   bool     `json:"part,omitempty"`
	Override Override `json:"override,omitzero"`
	// Ahead has the commits that an override has taken past unfinished edits.
	Ahead []string `json:"ahead,omitempty"`
	// Used has the IDs that release nothing any more.
	Used []string `json:"used,omitempty"`
}

// An Override lets admitted edits be applied without waiting for a window, a freeze or an earlier environment.
type Override struct {
	// ID is zero unless there is one. It has commas if several merges were released.
	ID string `json:"id"`
	// IsWhole is set if it is for the whole plan. Otherwise Released has the resources that the edits change, and Held those with
	// unfinished work that goes on waiting. Renewed are the groups whose nodes the edits replace without a new template.
	IsWhole  bool           `json:"whole,omitempty"`
	Released []topology.Ref `json:"released,omitempty"`
	Held     []topology.Ref `json:"held,omitempty"`
	Renewed  []topology.Ref `json:"renewed,omitempty"`
}

// maxUsed is how many IDs are remembered as used.
const maxUsed = 100

// IsKnown reports whether the record can tell one edit from another.
func (r Record) IsKnown() bool { return r.Epoch != 0 }

// For returns the record if it is as new as the cluster's settings, and otherwise the zero value. Say that an earlier copy is put back.
// Edits that have been applied since would seem to wait, and the next override would undo them.
func (r Record) For(accepted desired.Settings) Record {
	if r.SpecDigest != accepted.SpecDigest && r.Serial <= accepted.Confirmations.Serial {
		return Record{}
	}
	return r
}

// IsAtWork reports whether a part is being applied.
func (r Record) IsAtWork() bool { return r.IsPart && (!r.IsDone || r.Override.ID != "") }

// HasFinishedPart reports whether all that has gone ahead of other edits is applied.
func (r Record) HasFinishedPart() bool {
	return r.IsPart && r.Override.ID == "" && (r.IsDone || len(r.Ahead) > 0)
}

// ListUnapplied returns the settings with edits that have yet to be applied, if the cluster is to have these manifests.
func (r Record) ListUnapplied(manifests desired.Cluster) []Setting {
	if r.IsKnown() && manifests.SpecDigest == r.SpecDigest {
		return r.Pending
	}

	admitted, isReadable := r.Cluster()
	if !r.IsKnown() || !isReadable {
		return []Setting{AnySetting}
	}
	return Union(r.Pending, Between(admitted, manifests))
}

// ListFreshIDs returns the overrides in a cluster's annotation that have not been used.
func (r Record) ListFreshIDs(manifests desired.Cluster) []string {
	return slices.DeleteFunc(lists.Subtract(manifests.Policy.Confirm, r.Used), func(id string) bool {
		action, _ := confirm.ActionOf(id)
		return action != confirm.OverrideRules
	})
}

// An Admission is a plan that is about to be applied.
type Admission struct {
	// Part has its manifests. Its Kind is zero if they are the head.
	Part     Part
	Override Override
	// Accepted are the settings before it.
	Accepted desired.Settings
	// Commit is the head of the service's branch, or "" for a command.
	Commit string
	// Unknown are the settings that count as edited if there is no record.
	Unknown []Setting
	Now     time.Time
}

// Admit returns the record to store before a plan is applied.
func (r Record) Admit(in Admission) Record {
	manifests := in.Part.Cluster
	next := r
	next.Copy = manifests.Copy()

	switch {
	case !r.IsKnown():
		next = Record{Copy: next.Copy, Epoch: in.Now.Unix(), Base: in.Commit, Pending: in.Unknown}
	case manifests.SpecDigest != r.SpecDigest:
		next.IsDone, next.Pending, next.Override = false, r.ListUnapplied(manifests), Override{}
		if r.IsDone {
			next.Finished = r.Copy
		}
		next.Reverts = r.Reverts || len(NewQueue(r, manifests, History{}).listReverts()) > 0
	}
	if next.SpecDigest != r.SpecDigest {
		next.Serial = in.Accepted.Confirmations.Serial + 1
	}

	// A correction of drift is no edit, so nothing has gone ahead.
	next.IsPart = in.Part.Kind != "" && (r.IsPart || !next.IsDone)
	if (r.IsPart || r.Base == "") && in.Part.Kind == "" && next.IsDone && in.Commit != "" {
		next.Base = in.Commit
	}
	if in.Override.ID == "" {
		next.Ahead = nil
		return next
	}

	next.Override = in.Override
	next.Used = keepLast(r.Used, in.Part.IDs)
	next.Ahead = r.ListAhead(in.Part, in.Override)
	return next
}

// ListAhead returns [Record.Ahead] once a part is admitted under an override, or under none.
func (r Record) ListAhead(part Part, override Override) []string {
	switch {
	case override.ID == "":
		return nil
	case part.HasEarlier, len(override.Held) > 0, len(r.Ahead) > 0:
		return slices.Concat(r.Ahead, part.Commits)
	}
	return nil
}

// rotationSetting is edited to begin a key rotation.
const rotationSetting Setting = "quorate.dev/rotate-keys"

// stampLength is that of the values of [Record.Edited].
const stampLength = 8

// FinishAllButRotation returns the record once nothing is left of its manifests but a key rotation, which may wait for days.
func (r Record) FinishAllButRotation() Record {
	pending := r.Pending
	r.Pending, r.Edited = nil, maps.Collect(maps.All(r.Edited))
	for _, setting := range pending {
		if setting.Overlaps(rotationSetting) {
			r.Pending = append(r.Pending, setting)
		} else {
			r.Edited[setting] = r.SpecDigest[:stampLength]
		}
	}
	return r
}

// Finish returns the record once its manifests are fully applied. commit is as in [Admission].
func (r Record) Finish(manifests desired.Cluster, commit string) Record {
	r.Edited = maps.Collect(maps.All(r.Edited))
	for _, setting := range r.Pending {
		r.Edited[setting] = r.SpecDigest[:stampLength]
	}

	// Say that a change with an ID is merged inside the window, and needs none. Months later it is reverted, and merged again in a freeze.
	if !r.IsPart && !r.IsDone {
		r.Used = keepLast(r.Used, r.ListFreshIDs(manifests))
	}
	if !r.IsPart && !r.IsDone && commit != "" {
		r.Base = commit
	}

	r.IsDone, r.Finished, r.Pending, r.Reverts = true, desired.Copy{}, nil, false
	r.Override, r.Ahead = Override{}, nil
	return r
}

func keepLast(used, more []string) []string {
	all := slices.Concat(used, more)
	return all[max(0, len(all)-maxUsed):]
}
