package restore

import (
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
)

// A Log lists the restores of a cluster, oldest first. All but the last are finished or were superseded.
type Log struct {
	Restores []Restore `json:"restores"`
	// Refusals are the confirmation IDs (the tokens with which operators approve restores) that are permanently invalid. An ID
	// has a reason if a new ID alone would not help.
	Refusals map[string]condition.Condition `json:"refusals,omitempty"`
	Etcd     Etcd                           `json:"etcd,omitzero"`
}

// Last returns the newest restore, or the zero Restore.
func (l Log) Last() Restore {
	if len(l.Restores) == 0 {
		return Restore{}
	}
	return l.Restores[len(l.Restores)-1]
}

// Has reports whether a request was started before. It starts again only with a new confirmation.
func (l Log) Has(request string) bool {
	return slices.ContainsFunc(l.Restores, func(r Restore) bool { return r.Request == request })
}

// Add appends a restore, unless it is there already.
func (l *Log) Add(r Restore) {
	if l.indexOf(r) < 0 {
		l.Restores = append(l.Restores, r)
	}
}

// indexOf returns the index of the restore with the same confirmation ID, or -1.
func (l Log) indexOf(r Restore) int {
	return slices.IndexFunc(l.Restores, func(other Restore) bool { return other.Confirmation == r.Confirmation })
}

// The errors of [Log.Advance].
var (
	ErrCanceled       = errors.New("the restore was canceled")
	ErrAlreadyStarted = errors.New("the restore has begun")
)

// Advance moves the restore with the same confirmation to the phase of r. It never moves a restore to an earlier phase. Within a
// phase it only records the time of the reservation or a fence, and only once.
//
// It returns [ErrCanceled] if the restore is no longer in the log, and
// [ErrAlreadyStarted] if r cancels a restore that has left the queue.
func (l *Log) Advance(r Restore) error {
	if r.Phase == Canceled {
		return l.cancel(r)
	}

	i := l.indexOf(r)
	if i < 0 {
		return ErrCanceled
	}
	stored := &l.Restores[i]

	phases := []Phase{Queued, Stopping, Restoring, Finished}
	switch {
	case slices.Index(phases, r.Phase) > slices.Index(phases, stored.Phase):
		*stored = r
		if r.Phase == Finished {
			l.Etcd = r.resultingEtcd()
		}
	case stored.Phase == Queued && stored.Reserved.IsZero():
		stored.Reserved = r.Reserved
	case stored.Phase == Restoring && stored.Fence.At.IsZero():
		stored.Fence = r.Fence
	}
	return nil
}

// cancel removes a queued restore. It does nothing if the log does not have the restore.
func (l *Log) cancel(r Restore) error {
	i := l.indexOf(r)
	if i < 0 {
		return nil
	}
	if l.Restores[i].Phase != Queued {
		return ErrAlreadyStarted
	}

	l.Restores = slices.Delete(l.Restores, i, i+1)
	if r.Refusal.IsSet() {
		if l.Refusals == nil {
			l.Refusals = map[string]condition.Condition{}
		}
		l.Refusals[r.Confirmation] = r.Refusal
	}
	return nil
}

// MayRepeat reports whether one of the IDs is an unexpired restore ID from after the start of the last restore. Only such an ID
// can confirm the same request again.
func (l Log) MayRepeat(given []string, now time.Time) bool {
	return slices.ContainsFunc(given, func(id string) bool {
		_, at, isRestore := ParseID(id)
		return isRestore && at.After(l.Last().Started) && now.Sub(at) <= ConfirmationTTL
	})
}
