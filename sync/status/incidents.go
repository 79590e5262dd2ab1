package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
)

// An EventKind says how a status has changed.
type EventKind string

// The kinds of events.
const (
	EventDown     EventKind = "down"
	EventDegraded EventKind = "degraded"
	EventUnknown  EventKind = "unknown"
	EventBlocked  EventKind = "blocked"
	EventFailed   EventKind = "failed"
	EventHalted   EventKind = "halted"
	// EventRecovered means that the problem of an earlier event is over. It repeats the code and the cause.
	EventRecovered EventKind = "recovered"
)

// An Event is a status change that operators should know about. It is sent as a notification, logged and audited.
type Event struct {
	Kind   EventKind      `json:"kind"`
	Code   condition.Code `json:"code,omitempty"`
	Cause  string         `json:"cause"`
	Remedy string         `json:"remedy,omitempty"`
	// Since is when the problem was first seen.
	Since time.Time `json:"since"`
	// Resolved is when the problem ended. It is set only for [EventRecovered].
	Resolved time.Time `json:"resolved,omitzero"`
}

func newEvent(kind EventKind, why condition.Condition, since time.Time) Event {
	return Event{
		Kind:   kind,
		Code:   why.Code,
		Cause:  why.Cause(),
		Remedy: why.Remedy(),
		Since:  since,
	}
}

// recoveryAt returns the event which says that the problem of e has ended at the given time.
func (e Event) recoveryAt(resolved time.Time) Event {
	e.Kind = EventRecovered
	e.Remedy = ""
	e.Resolved = resolved
	return e
}

// How long a state must last before it causes an event. A shorter state is treated as flapping.
const (
	// downDelay allows for a second observation, and is longer than an etcd leader election.
	downDelay = 15 * time.Second
	// problemDelay applies to problems that have no delay of their own.
	problemDelay = time.Minute
	// workerDelay applies if only workers are affected. After a spot interruption, Auto Scaling needs about two minutes to
	// notice.
	workerDelay = 5 * time.Minute
	// recoveryDelay allows for a second health check, because a pod in a crash loop is ready now and then.
	recoveryDelay = 25 * time.Second
	// progressDelay is how long a change that was blocked or failing must make progress before that counts as a recovery.
	// A problem that returns sooner is still the same problem.
	progressDelay = 5 * time.Minute
)

// Incidents tracks the open problems of one cluster: those of its health, and those of its sync, meaning whether its manifests
// are applied. The zero value has none.
type Incidents struct {
	Health healthIncident `json:"health,omitzero"`
	Sync   syncIncident   `json:"sync,omitzero"`
}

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

// IsZero reports whether no incident is open.
func (i Incidents) IsZero() bool { return i.Health.Began.IsZero() && i.Sync.IsZero() }

// Observe updates the incidents with the cluster's status, and returns the events that are due. Call it with every new status,
// and periodically with an unchanged one.
func (i *Incidents) Observe(s Status, now time.Time) []Event {
	events := i.Health.observe(s.Health, now)
	isStillUnhealthy := !i.Health.Began.IsZero()
	return append(events, i.Sync.observe(s, isStillUnhealthy, now)...)
}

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
		isConfirmed := i.setHealthState("", report, now)
		if !isConfirmed && i.Last.Kind != "" {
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
	isConfirmed := i.setHealthState(kind, report, now)

	if kind == EventDegraded { // any other state can hide findings
		i.forgetEndedFindings(report, now)
	}
	if kind == i.Last.Kind {
		return i.emitNewFinding(kind, report)
	}
	if !i.isEventDue(report, isConfirmed, now) {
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
func (i *healthIncident) isEventDue(report health.Report, isConfirmed bool, now time.Time) bool {
	if i.Kind == EventUnknown && i.Last.Kind == EventDown {
		return false // as far as is known, the outage continues
	}

	since := i.KindSince
	if i.Last.Kind == "" || i.Kind == EventDown {
		since = i.Began // a cluster that alternates between two bad states is not flapping
	}
	if now.Sub(since) < healthDelay(report.State, report.Findings...) {
		return false
	}

	// A single health report does not open an incident, unless it says that the cluster cannot be observed.
	isFirstState := i.KindSince.Equal(i.Began)
	return isConfirmed || !isFirstState || i.Kind == EventUnknown
}

// setHealthState sets the current state, and reports whether a second health report has confirmed it.
func (i *healthIncident) setHealthState(kind EventKind, report health.Report, now time.Time) (isConfirmed bool) {
	if i.Kind != kind || i.KindSince.IsZero() {
		i.FirstObserved = report.ObservedAt
	}
	i.setState(kind, now)
	return !report.ObservedAt.Equal(i.FirstObserved)
}

// suspendRecovery keeps a reported incident open, and stops the time from counting towards its recovery. It discards an
// incident that has not been reported.
func (i *healthIncident) suspendRecovery() {
	if i.Last.Kind == "" {
		*i = healthIncident{}
	}
	i.Kind = ""
	i.KindSince = time.Time{}
}

// isStillPending reports whether the node of the last event is being replaced, and its replacement is not ready yet.
func (i *healthIncident) isStillPending(report health.Report) bool {
	hasLastCode := func(c condition.Condition) bool { return c.Code == i.Last.Code }
	return i.Last.Kind != "" && slices.ContainsFunc(report.Pending, hasLastCode)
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

// findingKey returns the key that deduplicates a finding. All failed workers share one key, because a cluster can lose
// hundreds for one reason.
func findingKey(c condition.Condition) string {
	if c.Is(condition.WorkerDown) {
		return string(c.MessageID)
	}
	return string(c.MessageID) + " " + c.About
}

// healthDelay returns how long a state with these findings must last before it causes an event.
func healthDelay(state health.State, findings ...condition.Condition) time.Duration {
	switch {
	case state == health.Down:
		return downDelay
	case !health.AreAboutWorkers(findings):
		return problemDelay
	}
	return workerDelay
}

// setState sets the current state, and opens an incident if none is open. An empty kind means normal, and opens no incident.
func (i *healthIncident) setState(kind EventKind, now time.Time) {
	if i.Began.IsZero() && kind == "" {
		return
	}

	if i.Began.IsZero() {
		i.Began = now
	}
	if i.Kind != kind || i.KindSince.IsZero() {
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
	if i.Last.Kind == "" {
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
