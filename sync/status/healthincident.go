package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
)

// stateNormal is the Kind of a [healthIncident] while the cluster has no unexpected problem.
const stateNormal = ""

// A healthIncident tracks one period in which a cluster's health is not normal.
type healthIncident struct {
	// Began is when the state stopped being normal. It is zero if no incident is open.
	Began time.Time `json:"began"`
	// Kind is the current state, or empty while the state is normal again. KindSince is when the current state began.
	Kind      EventKind `json:"kind,omitempty"`
	KindSince time.Time `json:"kindSince"`
	// FirstObserved is the timestamp of the first health report in the current state. A different timestamp confirms the
	// state.
	FirstObserved time.Time `json:"firstObserved,omitzero"`
	// Last is the latest event, or zero if there was none.
	Last Event `json:"last,omitzero"`
	// Reported has the key of each finding that has been reported, so that none is reported twice. The value is when the finding
	// left the health report, or zero while it is there.
	Reported map[string]time.Time `json:"reported,omitempty"`
}

func (i *healthIncident) hasSentEvent() bool { return i.Last.Kind != "" }

var healthEvents = map[health.State]EventKind{
	health.Down:     EventDown,
	health.Degraded: EventDegraded,
	health.Unknown:  EventUnknown,
}

// observe updates the health incident with a report, and returns the events that are due.
func (i *healthIncident) observe(report health.Report, now time.Time) []Event {
	switch {
	case report.ObservedAt.IsZero():
		return nil
	case report.State == health.Healthy && i.isStillPending(report):
		i.suspendRecovery()
		return nil
	case report.State == health.Healthy, report.IsUnmonitored():
		i.setState(stateNormal, report, now)
		if !i.isConfirmedBy(report) && i.hasSentEvent() {
			return nil
		}
		return i.resolve(now)
	case report.Expected:
		i.suspendRecovery() // a restore or a stop does not end an outage
		return nil
	}
	return i.observeProblem(report, now)
}

// observeProblem is [healthIncident.observe] for a cluster that is unexpectedly down, degraded or unknown.
func (i *healthIncident) observeProblem(report health.Report, now time.Time) []Event {
	kind := healthEvents[report.State]
	i.setState(kind, report, now)

	if kind == EventDegraded { // any other state can hide findings
		i.forgetEndedFindings(report, now)
	}
	if kind == i.Last.Kind {
		return i.emitNewFinding(kind, report)
	}
	if !i.isEventDue(report, now) {
		return nil
	}

	var events []Event
	if i.Last.Kind == EventDown {
		events = append(events, i.Last.recoveryAt(i.KindSince)) // the outage is over, although the incident is not
	}
	i.markFindingsSent(report.Findings...)
	return append(events, i.emitEvent(kind, report.WorstFinding())...)
}

// isEventDue reports whether the current state, which differs from that of the last event, must be reported now.
func (i *healthIncident) isEventDue(report health.Report, now time.Time) bool {
	if i.Kind == EventUnknown && i.Last.Kind == EventDown {
		return false // as far as is known, the outage continues
	}

	since := i.KindSince
	if !i.hasSentEvent() || i.Kind == EventDown {
		since = i.Began // a cluster that alternates between two bad states is not flapping
	}
	if now.Sub(since) < healthDelay(report.State, report.Findings...) {
		return false
	}

	// A single health report does not open an incident, unless it says that the cluster cannot be observed.
	isFirstState := i.KindSince.Equal(i.Began)
	return i.isConfirmedBy(report) || !isFirstState || i.Kind == EventUnknown
}

// isConfirmedBy reports whether the report is another one than that which first showed the current state.
func (i *healthIncident) isConfirmedBy(report health.Report) bool {
	return !report.ObservedAt.Equal(i.FirstObserved)
}

// suspendRecovery keeps a reported incident open, and stops the time from counting towards its recovery. It discards an
// incident that has not been reported.
func (i *healthIncident) suspendRecovery() {
	if !i.hasSentEvent() {
		*i = healthIncident{}
	}
	i.Kind = stateNormal
	i.KindSince = time.Time{}
}

// isStillPending reports whether the node of the last event is being replaced, and its replacement is not ready yet.
func (i *healthIncident) isStillPending(report health.Report) bool {
	hasLastCode := func(c condition.Condition) bool { return c.Code == i.Last.Code }
	return i.hasSentEvent() && slices.ContainsFunc(report.Pending, hasLastCode)
}

// emitNewFinding returns an event for an additional problem of a cluster whose state has already been reported. If the cluster is
// down or unknown, only its worst finding (problem in the health report) is considered.
func (i *healthIncident) emitNewFinding(kind EventKind, report health.Report) []Event {
	findings := report.Findings
	if kind != EventDegraded {
		findings = []condition.Condition{report.WorstFinding()}
	}

	for _, finding := range findings {
		_, isReported := i.Reported[findingKey(finding)]
		isNew := !isReported && !health.IsAboutAccess(finding)
		if isNew && report.ObservedAt.Sub(finding.Since) >= healthDelay(report.State, finding) {
			i.markFindingsSent(finding)
			return i.emitEvent(kind, finding)
		}
	}
	return nil
}

func (i *healthIncident) markFindingsSent(findings ...condition.Condition) {
	if i.Reported == nil {
		i.Reported = map[string]time.Time{}
	}
	for _, c := range findings {
		i.Reported[findingKey(c)] = time.Time{}
	}
}

// forgetEndedFindings forgets the findings that have been absent for progressDelay, so that they are reported again if they return.
func (i *healthIncident) forgetEndedFindings(report health.Report, now time.Time) {
	present := map[string]bool{}
	for _, c := range slices.Concat(report.Findings, report.Pending) {
		present[findingKey(c)] = true
	}

	for key, absentSince := range i.Reported {
		switch {
		case present[key]:
			i.Reported[key] = time.Time{}
		case absentSince.IsZero():
			i.Reported[key] = now
		case now.Sub(absentSince) >= progressDelay:
			delete(i.Reported, key)
		}
	}
}

// findingKey returns the key that deduplicates a finding. All failed workers share one key, and so do all evicted workloads,
// because a cluster can lose hundreds for one reason.
func findingKey(c condition.Condition) string {
	if c.Is(condition.WorkerDown, condition.WorkloadNotRecovered) {
		return string(c.MessageID)
	}
	return string(c.MessageID) + " " + c.About
}

// healthDelay returns how long a state with these findings must last before it causes an event.
func healthDelay(state health.State, findings ...condition.Condition) time.Duration {
	switch {
	case state == health.Down:
		return downDelay
	case state == health.Degraded && slices.ContainsFunc(findings, isDamage):
		return 0 // it has lasted for quorate.dev/ready-within already
	case !health.AreAboutWorkers(findings):
		return problemDelay
	}
	return workerDelay
}

func isDamage(finding condition.Condition) bool {
	return finding.Is(condition.WorkloadNotRecovered, condition.NodesNeverJoin)
}

// setState sets the current state, and opens an incident if none is open. stateNormal opens no incident.
func (i *healthIncident) setState(kind EventKind, report health.Report, now time.Time) {
	isNewState := i.Kind != kind || i.KindSince.IsZero()
	if isNewState {
		i.FirstObserved = report.ObservedAt
	}
	if i.Began.IsZero() && kind == stateNormal {
		return
	}

	if i.Began.IsZero() {
		i.Began = now
	}
	if isNewState {
		i.Kind = kind
		i.KindSince = now
	}
}

// emitEvent returns an event for the condition, and remembers it as the latest one.
func (i *healthIncident) emitEvent(kind EventKind, why condition.Condition) []Event {
	i.Last = newEvent(kind, why, i.Began)
	return []Event{i.Last}
}

// resolve closes the incident once the state has been normal for recoveryDelay, and returns the recovery event. An incident
// that was never reported is closed at once, without an event.
func (i *healthIncident) resolve(now time.Time) []Event {
	if !i.hasSentEvent() {
		*i = healthIncident{}
		return nil
	}
	if now.Sub(i.KindSince) < recoveryDelay {
		return nil
	}

	recovery := i.Last.recoveryAt(i.KindSince)
	*i = healthIncident{}
	return []Event{recovery}
}
