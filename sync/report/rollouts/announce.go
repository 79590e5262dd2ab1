package rollouts

import (
	"slices"
	"time"
)

// Each commit begins a record, also one that only pauses or resumes. To those who are notified, records that continue each other
// are one rollout. This file says when that starts and ends.

// Earlier sums up the records that have started, and that a record continues.
type Earlier struct {
	// IDs are ordered from old to new.
	IDs []string `json:"ids,omitempty"`
	// These fields are like those of [Record].
	Change   string    `json:"change,omitempty"`
	Started  time.Time `json:"started,omitzero"`
	Replaced int       `json:"replaced,omitempty"`
	// HasAllChanges is set if the commits since then have added no change of their own.
	HasAllChanges bool `json:"hasAllChanges,omitempty"`
}

// continueFrom sets Earlier and BeganInHalt from the record before.
func (r *Record) continueFrom(last Record) {
	r.BeganInHalt = last.State == Halted || last.BeganInHalt
	if last.State != Continued {
		return
	}

	r.Earlier = last.Earlier
	if last.Started.IsZero() {
		r.Earlier.Replaced += last.Replaced // during a pause
	}
	if last.hasBegun() {
		whole := last.WithEarlier()
		r.Earlier = Earlier{
			IDs:           append(slices.Clip(last.Earlier.IDs), last.ID),
			Change:        whole.Change,
			Started:       whole.Started,
			Replaced:      whole.Replaced,
			HasAllChanges: true,
		}
	}
	if r.SpecDigest != last.SpecDigest {
		r.Earlier.HasAllChanges = false
	} else if len(r.Earlier.IDs) > 0 {
		r.Remaining = last.Remaining // the next plan may no longer list an instance that is leaving
	}
}

// hasBegun reports whether the plan is being applied, and not just those parts of it that a halt lets pass.
func (r Record) hasBegun() bool { return !r.Started.IsZero() && !r.BeganInHalt }

// AnnouncesStart reports whether the record has begun to apply a change whose start no earlier record has announced.
func (r Record) AnnouncesStart() bool { return r.hasBegun() && !r.Earlier.HasAllChanges }

// AnnouncesEnd reports whether the record ends a rollout whose start was announced. A halt is announced when it happens, before the
// rollback.
func (r Record) AnnouncesEnd() bool {
	hasResult := r.State == Succeeded || r.State == Superseded
	return hasResult && (r.hasBegun() || len(r.Earlier.IDs) > 0)
}

// WithEarlier returns the record with the start and the progress of the whole rollout that it continues.
func (r Record) WithEarlier() Record {
	if len(r.Earlier.IDs) == 0 {
		return r
	}

	if r.Earlier.HasAllChanges || r.Started.IsZero() {
		r.Change = r.Earlier.Change
	}
	r.Started = r.Earlier.Started
	r.Instances += r.Earlier.Replaced
	r.Replaced += r.Earlier.Replaced
	return r
}

func withEarlier(records []Record) []Record {
	whole := make([]Record, len(records))
	for i, record := range records {
		whole[i] = record.WithEarlier()
	}
	return whole
}
