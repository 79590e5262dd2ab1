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
	// EventRecovered means that the problem of the last event about the same dimension, health or sync, is over.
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
	progressDelay = 5 * time.Minute
)

// Incidents tracks the open problems of one cluster: one for its health, and one for its sync, meaning whether its manifests are
// applied. The zero value has none.
type Incidents struct {
	Health incident `json:"health,omitzero"`
	Sync   incident `json:"sync,omitzero"`
}

// An incident tracks one period in which a cluster's health, or its sync, is not normal.
type incident struct {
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
	// Sent has a key for each cause that has been reported, so that none is reported twice.
	Sent []string `json:"sent,omitempty"`
}

// IsZero reports whether no incident is open.
func (i Incidents) IsZero() bool { return i.Health.Began.IsZero() && i.Sync.Began.IsZero() }

// Observe updates the incidents with the cluster's status, and returns the events that are due. Call it with every new status,
// and periodically with an unchanged one.
func (i *Incidents) Observe(s Status, now time.Time) []Event {
	events := i.Health.observeHealth(s.Health, now)
	isStillUnhealthy := !i.Health.Began.IsZero()
	return append(events, i.Sync.observeSync(s, isStillUnhealthy, now)...)
}

var healthEvents = map[health.State]EventKind{health.Down: EventDown, health.Degraded: EventDegraded, health.Unknown: EventUnknown}

// observeHealth updates the health incident with a report, and returns the events that are due.
func (i *incident) observeHealth(report health.Report, now time.Time) []Event {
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
		return i.resolveAfter(recoveryDelay, now)
	case report.Expected:
		i.suspendRecovery() // a restore or a stop does not end an outage
		return nil
	}
	kind := healthEvents[report.State]
	isConfirmed := i.setHealthState(kind, report, now)
	since := i.KindSince
	if i.Last.Kind == "" || kind == EventDown {
		since = i.Began // a cluster that alternates between two bad states is not flapping
	}
	if kind == i.Last.Kind {
		return i.emitNewFinding(kind, report)
	}
	switch {
	case kind == EventUnknown && i.Last.Kind == EventDown:
		return nil
	case now.Sub(since) < healthDelay(report.State, report.Findings...):
		return nil
	case !isConfirmed && kind != EventUnknown && i.KindSince.Equal(i.Began):
		return nil
	}
	var events []Event
	if i.Last.Kind == EventDown {
		events = append(events, i.describeRecovery()) // the outage is over, although the incident is not
	}
	i.markFindingsSent(report.Findings...)
	return append(events, i.emitEvent(kind, report.WorstFinding())...)
}

// setHealthState sets the current state, and reports whether a second health report has confirmed it.
func (i *incident) setHealthState(kind EventKind, report health.Report, now time.Time) (isConfirmed bool) {
	if i.Kind != kind || i.KindSince.IsZero() {
		i.FirstObserved = report.ObservedAt
	}
	i.setState(kind, now)
	return !report.ObservedAt.Equal(i.FirstObserved)
}

// suspendRecovery keeps a reported incident open, and stops the time from counting towards its recovery. It discards an
// incident that has not been reported.
func (i *incident) suspendRecovery() {
	if i.Last.Kind == "" {
		*i = incident{}
	}
	i.Kind = ""
	i.KindSince = time.Time{}
}

// isStillPending reports whether the node of the last event is being replaced, and its replacement is not ready yet.
func (i *incident) isStillPending(report health.Report) bool {
	return i.Last.Kind != "" && hasCode(report.Pending, i.Last.Code)
}

// emitNewFinding returns an event for an additional problem of a cluster whose state has already been reported. If the cluster is
// down or unknown, only its worst finding (problem in the health report) is considered.
func (i *incident) emitNewFinding(kind EventKind, report health.Report) []Event {
	findings := report.Findings
	if kind != EventDegraded {
		findings = []condition.Condition{report.WorstFinding()}
	}
	for _, c := range findings {
		isNew := !slices.Contains(i.Sent, findingKey(c)) && !health.IsAboutAccess(c)
		if isNew && report.ObservedAt.Sub(c.Since) >= healthDelay(report.State, c) {
			i.markFindingsSent(c)
			return i.emitEvent(kind, c)
		}
	}
	return nil
}

func (i *incident) markFindingsSent(findings ...condition.Condition) {
	for _, c := range findings {
		if !slices.Contains(i.Sent, findingKey(c)) {
			i.Sent = append(i.Sent, findingKey(c))
		}
	}
}

// findingKey returns the key that deduplicates a finding. All failed workers share one key, because a cluster can lose
// hundreds for one reason.
func findingKey(c condition.Condition) string {
	if c.Code == condition.WorkerDown {
		return string(c.Code)
	}
	return string(c.Code) + " " + c.About
}

func hasCode(all []condition.Condition, code condition.Code) bool {
	return slices.ContainsFunc(all, func(c condition.Condition) bool { return c.Code == code })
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

// notReconciledCodes are the reasons for a reconcile that did not run, and so says nothing about the cluster's sync.
var notReconciledCodes = []condition.Code{condition.LeaseHeld, condition.CommitOvertaken, condition.FirstReconcile}

// observeSync updates the sync incident with a status, and returns the events that are due.
func (i *incident) observeSync(s Status, isStillUnhealthy bool, now time.Time) []Event {
	why := s.SyncReason()
	switch {
	case slices.Contains(notReconciledCodes, why.Code):
		return nil
	case s.Sync == Failed:
		return i.reportOnce(EventFailed, why, problemDelay, now)
	case s.Operation.Halted && !slices.Contains(i.Sent, string(EventHalted)):
		return i.reportHalt(s.Operation.Halt, now)
	case s.Operation.Halted && (s.Sync != Blocked || isHalt(why)):
		return nil
	case s.Sync == Blocked && s.Operation.InFlight:
		return i.reportOnce(EventBlocked, why, problemDelay, now)
	case s.Sync == Blocked && s.Applied && isStillUnhealthy: // "down" must arrive before the repairs that it calls for
		return i.reportOnce(EventBlocked, why, problemDelay, now)
	case s.Sync == Blocked:
		if why.Code == condition.ManifestInvalid {
			why.About = why.Cause() // a different mistake in the manifests gets its own event
		}
		return i.reportOnce(EventBlocked, why, 0, now) // no delay: no reconcile follows that could end the problem
	case hasCode(s.Conditions, condition.RepositoryUnreachable):
		return i.reportOnce(EventFailed, s.Conditions[len(s.Conditions)-1], problemDelay, now)
	}
	i.setState("", now)
	if s.Applied {
		i.Sent = nil // report the same cause again if it recurs, even before "recovered" is sent
	}
	i.Sent = slices.DeleteFunc(i.Sent, func(key string) bool { return key == string(EventHalted) }) // a retry can halt again
	switch {
	case isStillUnhealthy && i.Last.Kind != "":
		return nil // "recovered" would be read as the end of the outage
	case s.Applied:
		return i.resolveAfter(0, now)
	case i.Last.Kind == EventHalted, s.Sync == Paused && i.Last.Kind != "":
		return nil // only the end of the rollout shows that the cause is gone
	}
	return i.resolveAfter(progressDelay, now)
}

func isHalt(c condition.Condition) bool {
	return slices.Contains(haltCodes, c.Code) || c.Code == condition.RollStillHalted
}

// reportHalt returns the event for a rollout that stopped after a health failure. It returns none until the cause is known.
func (i *incident) reportHalt(halt condition.Condition, now time.Time) []Event {
	i.setState(EventHalted, now)
	if halt.Code == "" {
		return nil
	}
	i.Sent = append(i.Sent, string(EventHalted))
	return i.emitEvent(EventHalted, halt)
}

// reportOnce returns an event once the state has lasted for the delay. Each cause is reported only once per incident.
func (i *incident) reportOnce(kind EventKind, why condition.Condition, delay time.Duration, now time.Time) []Event {
	i.setState(kind, now)
	key := string(kind) + " " + string(why.Code) + " " + why.About
	if slices.Contains(i.Sent, key) || now.Sub(i.KindSince) < delay {
		return nil
	}
	i.Sent = append(i.Sent, key)
	return i.emitEvent(kind, why)
}

// setState sets the current state, and opens an incident if none is open. An empty kind means normal, and opens no incident.
func (i *incident) setState(kind EventKind, now time.Time) {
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
func (i *incident) emitEvent(kind EventKind, why condition.Condition) []Event {
	i.Last = Event{Kind: kind, Code: why.Code, Cause: why.Cause(), Remedy: why.Remedy(), Since: i.Began}
	return []Event{i.Last}
}

// resolveAfter closes the incident once the state has been normal for the delay, and returns the recovery event. An incident
// that was never reported is closed at once, without an event.
func (i *incident) resolveAfter(delay time.Duration, now time.Time) []Event {
	if i.Last.Kind == "" {
		*i = incident{}
		return nil
	}
	if now.Sub(i.KindSince) < delay {
		return nil
	}
	recovery := i.describeRecovery()
	*i = incident{}
	return []Event{recovery}
}

func (i *incident) describeRecovery() Event {
	return Event{Kind: EventRecovered, Code: i.Last.Code, Cause: i.Last.Cause, Since: i.Last.Since, Resolved: i.KindSince}
}
