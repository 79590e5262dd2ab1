package state

import (
	"context"

	"github.com/quorate/quorate/internal/format"
)

// settingsFile has the cluster's settings, and the [PauseCopy]. Every role that may read the pause may read it too.
const settingsFile = "settings.json"

// A PauseCopy is the part of settings.json that keeps a pause from ending with its record.
//
// Say on call pauses a rollout, and a lifecycle rule of the bucket deletes pause.json. Without a second record, that looks like a
// cluster that was never paused. On call may write only pause.json, so whoever changes the cluster makes the copy.
type PauseCopy struct {
	// SeenPause is the newest pause that was seen, until its resume is.
	SeenPause *Pause `json:"seenPause,omitempty"`
}

// Pauses are the two records of a cluster's pause.
type Pauses struct {
	PauseState
	PauseCopy
}

// ReadPauses reads both records in two requests. After an error, the caller must not start a step that disrupts the cluster.
func (s *Store) ReadPauses(ctx context.Context) (Pauses, error) {
	// The copy comes first. Otherwise a pause that is made and copied between the two reads would seem to be lost.
	copied, err := s.readPauseCopy(ctx)
	if err != nil {
		return Pauses{}, err
	}

	doc, err := s.PauseState(ctx)
	return copied.Join(doc, err)
}

// readPauseCopy returns no copy if the settings are damaged. That stops every plan, and must not also keep an operator from resuming.
func (s *Store) readPauseCopy(ctx context.Context) (PauseCopy, error) {
	copied, _, err := Get[PauseCopy](ctx, s, settingsFile)
	if format.IsDamaged(err) {
		return PauseCopy{}, nil
	}
	return copied, err
}

// Join adds the results of [Store.PauseState] to the copy. A damaged document is no error if the copy says what it held.
func (c PauseCopy) Join(doc PauseState, readErr error) (Pauses, error) {
	isLost := format.IsDamaged(readErr) && c.SeenPause != nil
	if readErr != nil && !isLost {
		return Pauses{}, readErr
	}
	return Pauses{PauseState: doc, PauseCopy: c}, nil
}

// Current returns the pause that holds, or nil. One that was seen holds until pause.json shows a later resume.
func (p Pauses) Current() *Pause {
	if p.Pause != nil {
		return p.Pause
	}

	seen := p.NextCopy().SeenPause
	if seen == nil {
		return nil
	}
	return &Pause{Reason: "its record was lost: " + seen.Reason, By: seen.By, Since: seen.Since, IsLost: true}
}

// NextCopy returns what the copy must be. It keeps its pointer unless it has to be written.
func (p Pauses) NextCopy() PauseCopy {
	// An older pause.json that is put back does not replace the copy of a newer pause.
	newest := p.SeenPause
	if p.Pause != nil && (newest == nil || p.Pause.Since.After(newest.Since)) {
		newest = p.Pause
	}

	if newest == nil || !newest.Since.After(p.lastResume()) {
		return PauseCopy{}
	}
	return PauseCopy{SeenPause: newest}
}
