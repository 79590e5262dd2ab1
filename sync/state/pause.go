package state

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/printable"
)

const (
	pauseFile = "pause.json"
	// maxEvents bounds the pauses and resumes that wait to be copied to the audit log, in case no service runs to copy them.
	// Without a bound the document would outgrow its limit, and an operator could no longer pause. The newest are kept, and the
	// audit log says how many were dropped.
	maxEvents = 200
	// maxReason is the maximum length of a reason in characters. The audit log has the same limit.
	maxReason = 300
)

// A Pause stops new changes to a cluster until an operator resumes it. It is independent of the annotation
// quorate.dev/paused: either one pauses the cluster.
type Pause struct {
	Reason string `json:"reason"`
	// By is an AWS caller ARN or a signed-in user of the UI.
	By    string    `json:"by"`
	Since time.Time `json:"since"`
	// IsLost is set if only the [PauseCopy] still has the pause. Reason then says so.
	IsLost bool `json:"-"`
}

// String returns the reason and the user who gave it, as one printable line.
func (p Pause) String() string { return printable.Line(fmt.Sprintf("%s (by %s)", p.Reason, p.By)) }

// A Request asks to pause or resume a cluster.
type Request struct {
	// Reason is empty for a resume.
	Reason string `json:"reason,omitempty"`
	By     string `json:"by"`
	// Source is "cli" or "ui".
	Source string `json:"source"`
}

// An Event is a pause or a resume that took effect.
type Event struct {
	ID string `json:"id"`
	// Action is "pause" or "resume".
	Action string    `json:"action"`
	Time   time.Time `json:"time"`
	// DroppedBefore counts the events just before this one that were dropped unaudited.
	DroppedBefore int `json:"droppedBefore,omitempty"`
	Request
}

// PauseState is the document pause.json. The pause and its event are one write, so neither exists without the other.
//
// S3 has no transaction over two objects. With a document for each, a command that is killed between the writes would either stop a
// cluster without a trace in the audit log, or record a pause that never took effect.
type PauseState struct {
	// Pause is nil after a resume, and if the document was lost. [Pauses.Current] tells the two apart.
	Pause *Pause `json:"pause,omitempty"`
	// Resumed says that every pause which began up to this time has ended. The operators' clocks may differ, so a resume is never
	// dated before its pause, nor a pause before the last resume.
	Resumed time.Time `json:"resumed,omitzero"`
	// Unaudited are the events that are not in the audit log yet, oldest first.
	Unaudited []Event `json:"unaudited,omitempty"`
	// NewestRecord is the ID of the last audit record that a command has left, until [CollectRecords] has collected them all.
	NewestRecord string `json:"newestRecord,omitempty"`
}

// Pause reads the cluster's pause from S3. It returns nil if the cluster is not paused. After an error, the caller must not start
// a step that disrupts the cluster.
func (s *Store) Pause(ctx context.Context) (*Pause, error) {
	pauses, err := s.ReadPauses(ctx)
	return pauses.Current(), err
}

// PauseState reads pause.json in one request. That alone does not say whether the cluster is paused; see [Store.ReadPauses].
func (s *Store) PauseState(ctx context.Context) (PauseState, error) {
	doc, _, err := Get[PauseState](ctx, s, pauseFile)
	return doc, err
}

// ListPauses returns the joined ETags of each cluster's [Pauses], by cluster name. It takes one request for each 1,000 documents of
// any kind.
func ListPauses(ctx context.Context, notes kopsstore.Notes) (map[string]string, error) {
	objects, err := notes.List(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list the pauses: %w", err)
	}

	etags := map[string]string{}
	for _, object := range objects {
		if cluster, name, _ := strings.Cut(object.Key, "/"); name == pauseFile || name == settingsFile {
			etags[cluster] += object.Digest
		}
	}
	return etags, nil
}

// SetPause pauses the cluster, and returns the pause that it replaced, if any. Repeating a request changes nothing.
func (s *Store) SetPause(ctx context.Context, request Request) (previous *Pause, err error) {
	event := newEvent("pause", request)
	err = update(ctx, s, pauseFile, readPauseOrKeepAside, func(doc *PauseState) error {
		if doc.hasEvent(event) {
			return nil
		}

		previous = doc.Pause
		isRepeat := previous != nil && previous.Reason == event.Reason && previous.By == event.By
		if !isRepeat {
			since := later(event.Time, doc.lastResume().Add(time.Millisecond))
			if previous != nil {
				since = later(since, previous.Since.Add(time.Millisecond))
			}
			doc.Pause = &Pause{Reason: event.Reason, By: event.By, Since: since}
			doc.appendEvent(event)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return previous, nil
}

// Resume ends the cluster's pause and returns it, also one whose record was lost. It returns nil if the cluster was not paused.
func (s *Store) Resume(ctx context.Context, request Request) (ended *Pause, err error) {
	copied, copyErr := s.readPauseCopy(ctx)

	event := newEvent("resume", request)
	err = update(ctx, s, pauseFile, readPauseOrKeepAside, func(doc *PauseState) error {
		if doc.hasEvent(event) {
			return nil
		}

		// Only a lost pause needs its copy.
		ended = Pauses{PauseState: *doc, PauseCopy: copied}.Current()
		if ended == nil {
			return copyErr
		}

		doc.Pause = nil
		doc.Resumed = later(event.Time, ended.Since)
		if seen := copied.SeenPause; seen != nil {
			doc.Resumed = later(doc.Resumed, seen.Since)
		}
		doc.appendEvent(event)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return ended, nil
}

// readPauseOrKeepAside takes a damaged document for a pause, as the service does. So an operator can always pause and resume, and
// learns what that has replaced.
func readPauseOrKeepAside(ctx context.Context, s *Store, name string) (PauseState, storedVersion, error) {
	doc, version, err := readOrKeepAside[PauseState](ctx, s, name)
	if version.keptIn != "" {
		doc.Pause = &Pause{Reason: "its record was damaged, and is kept in .quorate/" + version.keptIn, By: "an unknown user"}
	}
	return doc, version, err
}

// MarkAudited removes events that have been written to the audit log.
func (s *Store) MarkAudited(ctx context.Context, events []Event) error {
	return Update(ctx, s, pauseFile, func(doc *PauseState) error {
		doc.Resumed = doc.lastResume()
		doc.Unaudited = slices.DeleteFunc(doc.Unaudited, func(event Event) bool { return containsEvent(events, event) })
		return nil
	})
}

func newEvent(action string, request Request) Event {
	request.Reason = printable.Shorten(request.Reason, maxReason)
	return Event{
		ID:      rand.Text(),
		Action:  action,
		Time:    time.Now().UTC().Truncate(time.Millisecond),
		Request: request,
	}
}

// lastResume is [PauseState.Resumed], also after a command of 0.2.0, which leaves only the event of its resume.
func (doc *PauseState) lastResume() time.Time {
	last := doc.Resumed
	for _, event := range doc.Unaudited {
		if event.Action == "resume" {
			last = later(last, event.Time)
		}
	}
	return last
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// containsEvent reports whether events has one with the same ID.
func containsEvent(events []Event, event Event) bool {
	return slices.ContainsFunc(events, func(other Event) bool { return other.ID == event.ID })
}

// hasEvent reports whether the document already has the event. That happens when a write is retried after its response was lost.
func (doc *PauseState) hasEvent(event Event) bool { return containsEvent(doc.Unaudited, event) }

// appendEvent adds an unaudited event, and drops the oldest ones beyond maxEvents. The oldest that stays counts them.
func (doc *PauseState) appendEvent(event Event) {
	doc.Unaudited = append(doc.Unaudited, event)
	for len(doc.Unaudited) > maxEvents {
		doc.Unaudited[1].DroppedBefore += doc.Unaudited[0].DroppedBefore + 1
		doc.Unaudited = doc.Unaudited[1:]
	}
}
