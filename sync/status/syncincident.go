package status

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// maxSubjects is how many further resources one event names. It keeps a message short enough for a chat.
const maxSubjects = 5

// A syncIncident tracks the problems of a cluster's sync. Each problem causes one event, after its own delay.
type syncIncident struct {
	// Open has the problems that are not over, by [problem.key].
	Open map[string]*openProblem `json:"open,omitempty"`
	// UnreportedSince is since when the sync has been Failed or Blocked for reasons that have caused no event. Without it, a
	// reason that changes with each reconcile would never last for its delay.
	UnreportedSince time.Time `json:"unreportedSince,omitzero"`
	// Recovery is the event for the problem that has ended last, until it is sent.
	Recovery Event `json:"recovery,omitzero"`
	// Ended has the kinds of the problems that have ended since the last recovery was sent.
	Ended []EventKind `json:"ended,omitempty"`
}

// An openProblem is what is remembered of a [problem].
type openProblem struct {
	Source source    `json:"source"`
	Since  time.Time `json:"since"`
	// AbsentSince is when the problem left the status. It is zero while the problem is there, or may be hidden.
	AbsentSince time.Time `json:"absentSince,omitzero"`
	// Sent describes the problem as it was reported. It is zero until then.
	Sent Event `json:"sent,omitzero"`
}

func (o *openProblem) isReported() bool { return o.Sent.Kind != "" }

// hasStayedAway reports whether the problem has been absent for so long that it is not flapping.
func (o *openProblem) hasStayedAway(now time.Time) bool {
	return !o.AbsentSince.IsZero() && now.Sub(o.AbsentSince) >= progressDelay
}

// IsZero reports whether there is nothing to remember.
func (i syncIncident) IsZero() bool { return len(i.Open) == 0 && i.Recovery.Kind == "" }

// observe updates the incident with a status, and returns the events that are due.
func (i *syncIncident) observe(s Status, isUnhealthy bool, now time.Time) []Event {
	problems := s.listProblems()
	i.openProblems(problems, now)
	if !s.isInconclusive() {
		i.closeProblems(s, problems, now)
		i.backdateMainProblem(problems, now)
	}

	var events []Event
	for _, p := range problems {
		open := i.Open[p.key()]
		if !open.isReported() && now.Sub(open.Since) >= syncDelay(p.kind, s, isUnhealthy) {
			events = append(events, i.report(p, problems))
		}
	}

	// While the cluster is unhealthy, "recovered" would be read as the end of the outage.
	if !isUnhealthy && i.isRecoveryDue(s, now) {
		events = slices.Insert(events, 0, i.Recovery.alsoEnding(slices.DeleteFunc(i.Ended, i.hasReported)))
		i.Recovery = Event{}
		i.Ended = nil
	}
	return events
}

// hasReported reports whether a problem of the kind has been reported, and is not over.
func (i *syncIncident) hasReported(kind EventKind) bool {
	for _, open := range i.Open {
		if open.Sent.Kind == kind {
			return true
		}
	}
	return false
}

// syncDelay returns how long a problem must last before it causes an event.
func syncDelay(kind EventKind, s Status, isUnhealthy bool) time.Duration {
	switch {
	case kind == EventHalted:
		return 0
	case kind == EventFailed, s.Operation.InFlight:
		return problemDelay
	case s.Applied && isUnhealthy:
		return problemDelay // "down" must arrive before the repairs that it calls for
	case s.Applied, s.Sync == Blocked:
		return 0 // no reconcile follows that could end the problem
	}
	return problemDelay
}

// openProblems starts the clock of each problem that is new, or that is back after it was over.
func (i *syncIncident) openProblems(problems []problem, now time.Time) {
	if i.Open == nil {
		i.Open = map[string]*openProblem{}
	}

	for _, p := range problems {
		open := i.Open[p.key()]
		if open == nil || open.hasStayedAway(now) {
			i.Open[p.key()] = &openProblem{Source: p.source, Since: now}
			continue
		}
		open.AbsentSince = time.Time{}
	}
}

// closeProblems forgets the problems that are over, so that they are reported again if they return.
func (i *syncIncident) closeProblems(s Status, present []problem, now time.Time) {
	absent := maps.Clone(i.Open)
	for _, p := range present {
		delete(absent, p.key())
	}

	for _, key := range slices.Sorted(maps.Keys(absent)) {
		open := absent[key]
		if !open.isReported() {
			delete(i.Open, key)
			continue
		}
		if !s.canShow(open.Source) {
			open.AbsentSince = time.Time{}
			continue
		}

		if open.AbsentSince.IsZero() {
			open.AbsentSince = now
		}

		// A refusal is over once the plan runs. If it returns halfway, the last message that the operator has had is "started".
		canFlap := open.Source == sourceStep || (open.Source == sourceReconcile && open.Sent.Kind == EventFailed)
		if s.Applied || !canFlap || open.hasStayedAway(now) {
			delete(i.Open, key)
			i.prepareRecovery(open)
		}
	}
}

// prepareRecovery makes a problem that is over the subject of the next recovery, unless another one has ended later.
func (i *syncIncident) prepareRecovery(ended *openProblem) {
	i.Ended = withKind(i.Ended, ended.Sent.Kind)
	if ended.AbsentSince.After(i.Recovery.Resolved) {
		i.Recovery = ended.Sent.recoveryAt(ended.AbsentSince)
	}
}

// backdateMainProblem lets an unreported main problem continue the clock of the unreported ones that it has replaced.
func (i *syncIncident) backdateMainProblem(problems []problem, now time.Time) {
	at := slices.IndexFunc(problems, func(p problem) bool { return p.isMain && !i.Open[p.key()].isReported() })
	if at < 0 {
		i.UnreportedSince = time.Time{}
		return
	}

	if i.UnreportedSince.IsZero() {
		i.UnreportedSince = now
	}
	if open := i.Open[problems[at].key()]; i.UnreportedSince.Before(open.Since) {
		open.Since = i.UnreportedSince
	}
}

// report returns the event for a problem. The event also covers the other resources that have the same problem and are not
// reported yet, so that one cause does not send a message for each of them.
func (i *syncIncident) report(due problem, all []problem) Event {
	event := i.markReported(due)

	subjects := i.markAlikeReported(due, all)
	if len(subjects) > 0 {
		event.Cause += "; the same goes for " + printable.JoinFirst(subjects, maxSubjects, ", ")
	}

	causes := i.markRelatedReported(due, all)
	if len(causes) > 0 {
		event.Cause += "; also " + printable.JoinFirst(causes, maxSubjects, "; ")
	}

	// A recovery that is still waiting would contradict this event.
	if i.Recovery.Code == event.Code {
		i.Recovery = Event{}
	}
	return event
}

// markAlikeReported marks the unreported problems that differ from due only in their resource, and returns those resources.
func (i *syncIncident) markAlikeReported(due problem, all []problem) []string {
	if due.source == sourceDrift {
		return nil // each field has its own values
	}

	var subjects []string
	for _, p := range all {
		isAlike := p.kind == due.kind && p.why.Is(due.why.MessageID) && p.why.About != ""
		if isAlike && !i.Open[p.key()].isReported() {
			i.markReported(p)
			subjects = append(subjects, p.why.About)
		}
	}
	return subjects
}

// markRelatedReported marks the unreported problems that are resolved together with due, and returns their causes.
func (i *syncIncident) markRelatedReported(due problem, all []problem) []string {
	var causes []string
	for _, p := range all {
		if p.isResolvedWith(due) && !i.Open[p.key()].isReported() {
			causes = append(causes, i.markReported(p).Cause)
		}
	}
	return causes
}

func (i *syncIncident) markReported(p problem) Event {
	if p.isMain {
		i.UnreportedSince = time.Time{}
	}

	open := i.Open[p.key()]
	open.Sent = newEvent(p.kind, p.why, open.Since)
	return open.Sent
}

// isRecoveryDue reports whether a problem has ended, and the manifests are applied or have made progress since.
func (i *syncIncident) isRecoveryDue(s Status, now time.Time) bool {
	wasHalted := slices.Contains(i.Ended, EventHalted) // only applied manifests show that the cause of a halt is gone
	switch {
	case i.Recovery.Kind == "", s.isInconclusive():
		return false
	case s.Applied, s.Reconcile.Change.AdmittedDone && !s.NeedsPerson():
		return true
	case len(i.Open) > 0, wasHalted, s.Operation.Halted, s.Sync == Paused:
		return false
	}
	return now.Sub(i.Recovery.Resolved) >= progressDelay
}
