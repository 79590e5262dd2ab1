package rollouts

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/git/changelog"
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

// continueFrom sets Earlier, SetAside and BeganInHalt from the record before.
func (r *Record) continueFrom(last Record) {
	r.BeganInHalt = last.State == Halted || last.BeganInHalt
	if last.State == Continued {
		r.Earlier = last.sumUp()
		if r.addsChangeTo(last) {
			r.Earlier.HasAllChanges = false
		} else if len(r.Earlier.IDs) > 0 {
			r.Remaining = last.Remaining // the next plan may no longer list an instance that is leaving
		}
	}

	// The end of an urgent fix is not the end of the rollout that it has overtaken.
	switch aside := last.SetAside; {
	case len(last.Postponed) > 0 && len(aside.IDs) == 0:
		r.SetAside, r.Earlier, r.Remaining = r.Earlier, Earlier{}, nil
	case r.Partial:
		r.SetAside = aside
	case len(aside.IDs) > 0:
		aside.IDs = slices.Concat(aside.IDs, r.Earlier.IDs)
		aside.Replaced += r.Earlier.Replaced
		aside.HasAllChanges = false
		r.Earlier = aside
	}
}

// sumUp returns Earlier for a record that continues this one.
func (r Record) sumUp() Earlier {
	if !r.hasBegun() {
		earlier := r.Earlier
		if r.Started.IsZero() {
			earlier.Replaced += r.Replaced // during a pause
		}
		return earlier
	}

	whole := r.WithEarlier()
	return Earlier{
		IDs:           append(slices.Clip(r.Earlier.IDs), r.ID),
		Change:        whole.Change,
		Started:       whole.Started,
		Replaced:      whole.Replaced,
		HasAllChanges: true,
	}
}

// addsChangeTo reports whether the record is about more, or about less, than the one before.
func (r Record) addsChangeTo(last Record) bool {
	if r.Partial || last.Partial { // the digests are those of the head
		return !lists.Every(r.NewCommits(), changelog.Commit.OnlySteers) || r.Carried < len(last.Commits)
	}
	return r.SpecDigest != last.SpecDigest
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

// ListForDisplay returns one record for each rollout as people count them, each [Record.WithEarlier]. The newest stands for those that
// it continues. A pause or a confirmation beside which nothing was rolled out is no rollout.
func ListForDisplay(records []Record) (shown []Record) {
	for i, record := range records {
		isRepeated := i > 0 && record.State == Halted && records[i-1].State == Halted && record.HaltedBy.Hash == records[i-1].HaltedBy.Hash
		isContinued := i > 0 && record.State == Continued
		onlySteers := len(record.Commits) > 0 && lists.Every(record.Commits, changelog.Commit.OnlySteers) && record.Change == noChange

		if !isRepeated && !isContinued && (!onlySteers || len(record.Earlier.IDs) > 0) {
			shown = append(shown, record.WithEarlier())
		}
	}
	return shown
}
