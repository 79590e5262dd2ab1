package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
)

// An EventKind says how a status has changed.
type EventKind string

// The kinds.
const (
	EventDown     EventKind = "down"
	EventDegraded EventKind = "degraded"
	EventUnknown  EventKind = "unknown"
	EventBlocked  EventKind = "blocked"
	EventFailed   EventKind = "failed"
	EventHalted   EventKind = "halted"
	// EventRecovered means that the problem of the last event on the same axis is over.
	EventRecovered EventKind = "recovered"
)

// An Event is a change of a status that operators should know of. It is notified, logged and audited.
type Event struct {
	Kind   EventKind      `json:"kind"`
	Code   condition.Code `json:"code,omitempty"`
	Cause  string         `json:"cause"`
	Remedy string         `json:"remedy,omitempty"`
	// Since is when the problem was first seen. Resolved is zero except for [EventRecovered].
	Since    time.Time `json:"since"`
	Resolved time.Time `json:"resolved,omitzero"`
}

// How long a state must last before it is an event. Shorter ones are flaps.
const (
	// downDelay takes a second observation, and outlasts an election of etcd's leader.
	downDelay = 15 * time.Second
	// problemDelay is for all other problems.
	problemDelay = time.Minute
	// workerDelay is for single workers. After a spot interruption, Auto Scaling needs about two minutes to notice.
	workerDelay = 5 * time.Minute
	// recoveryDelay takes a second probe: a pod in a crash loop is ready now and then.
	recoveryDelay = 25 * time.Second
	// progressDelay is how long a change that was blocked or failing must go on before that counts as a recovery.
	progressDelay = 5 * time.Minute
)

// Incidents are the open problems of one cluster, one for each axis. The zero value has none.
type Incidents struct {
	Health incident `json:"health,omitzero"`
	Sync   incident `json:"sync,omitzero"`
}

type incident struct {
	// Began is when the axis left its normal state; zero if it has not.
	Began time.Time `json:"began"`
	// Kind is the state now, or empty while it is normal again. KindSince is when that began.
	Kind      EventKind `json:"kind,omitempty"`
	KindSince time.Time `json:"kindSince"`
	// FirstObserved is the time of the first observation of health in that state, by the clock of the observations.
	FirstObserved time.Time `json:"firstObserved,omitzero"`
	// Last is the latest event; zero if there was none. Sent identifies all of them.
	Last Event    `json:"last,omitzero"`
	Sent []string `json:"sent,omitempty"`
}

// IsZero reports that no problem is open.
func (i Incidents) IsZero() bool { return i.Health.Began.IsZero() && i.Sync.Began.IsZero() }

// Observe takes the cluster's status at a time, and returns the events that are due. Call it with every new status, and
// regularly with the same one.
func (i *Incidents) Observe(s Status, now time.Time) []Event {
	events := i.Health.observeHealth(s.Health, now)
	isStillUnhealthy := !i.Health.Began.IsZero()
	return append(events, i.Sync.observeSync(s, isStillUnhealthy, now)...)
}

var healthEvents = map[health.State]EventKind{health.Down: EventDown, health.Degraded: EventDegraded, health.Unknown: EventUnknown}

func (i *incident) observeHealth(report health.Report, now time.Time) []Event {
	switch {
	case report.ObservedAt.IsZero():
		return nil
	case report.State == health.Healthy && i.isStillPending(report):
		i.pause()
		return nil
	case report.State == health.Healthy, report.Expected && report.OnlyLacksAccess():
		if !i.enterHealth("", report, now) && i.Last.Kind != "" {
			return nil
		}
		return i.resolveAfter(recoveryDelay, now)
	case report.Expected:
		i.pause() // a restore or a stop does not end an outage
		return nil
	}
	kind := healthEvents[report.State]
	isConfirmed := i.enterHealth(kind, report, now)
	since := i.KindSince
	if i.Last.Kind == "" || kind == EventDown {
		since = i.Began // a cluster that alternates between two bad states is not flapping
	}
	if kind == i.Last.Kind {
		return i.sendNewFinding(kind, report)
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
	i.noteFindings(report.Findings...)
	return append(events, i.send(kind, report.Why())...)
}

// enterHealth notes the state, and reports whether it has been observed a second time.
func (i *incident) enterHealth(kind EventKind, report health.Report, now time.Time) (isConfirmed bool) {
	if i.Kind != kind || i.KindSince.IsZero() {
		i.FirstObserved = report.ObservedAt
	}
	i.enter(kind, now)
	return !report.ObservedAt.Equal(i.FirstObserved)
}

// pause keeps an incident that was notified open, without counting the time towards its recovery.
func (i *incident) pause() {
	if i.Last.Kind == "" {
		*i = incident{}
	}
	i.Kind = ""
	i.KindSince = time.Time{}
}

// isStillPending reports that the node of the last event is being replaced, and that its successor is not ready yet.
func (i *incident) isStillPending(report health.Report) bool {
	return i.Last.Kind != "" && hasCode(report.Pending, i.Last.Code)
}

// sendNewFinding reports a second problem of a cluster whose state has been notified. Only the worst finding is a reason
// for being down or unknown.
func (i *incident) sendNewFinding(kind EventKind, report health.Report) []Event {
	findings := report.Findings
	if kind != EventDegraded {
		findings = []condition.Condition{report.Why()}
	}
	for _, c := range findings {
		isNew := !slices.Contains(i.Sent, findingKey(c)) && !health.IsAboutAccess(c)
		if isNew && report.ObservedAt.Sub(c.Since) >= healthDelay(report.State, c) {
			i.noteFindings(c)
			return i.send(kind, c)
		}
	}
	return nil
}

func (i *incident) noteFindings(findings ...condition.Condition) {
	for _, c := range findings {
		if !slices.Contains(i.Sent, findingKey(c)) {
			i.Sent = append(i.Sent, findingKey(c))
		}
	}
}

// findingKey is the same for all workers, because a cluster can lose hundreds for one reason.
func findingKey(c condition.Condition) string {
	if c.Code == condition.WorkerDown {
		return string(c.Code)
	}
	return string(c.Code) + " " + c.About
}

func hasCode(all []condition.Condition, code condition.Code) bool {
	return slices.ContainsFunc(all, func(c condition.Condition) bool { return c.Code == code })
}

func healthDelay(state health.State, findings ...condition.Condition) time.Duration {
	isNotAboutWorkers := func(c condition.Condition) bool {
		return c.Code != condition.WorkerDown && c.Code != condition.WorkersMissing
	}
	switch {
	case state == health.Down:
		return downDelay
	case slices.ContainsFunc(findings, isNotAboutWorkers):
		return problemDelay
	}
	return workerDelay
}

// notReconciledCodes say nothing about the cluster's sync.
var notReconciledCodes = []condition.Code{condition.LeaseHeld, condition.CommitOvertaken, condition.FirstReconcile}

func (i *incident) observeSync(s Status, isStillUnhealthy bool, now time.Time) []Event {
	why := s.SyncReason()
	switch {
	case slices.Contains(notReconciledCodes, why.Code):
		return nil
	case s.Sync == Failed:
		return i.report(EventFailed, why, problemDelay, now)
	case s.Operation.Halted && !slices.Contains(i.Sent, string(EventHalted)):
		return i.reportHalt(s.Operation.Halt, now)
	case s.Operation.Halted && (s.Sync != Blocked || isHalt(why)):
		return nil
	case s.Sync == Blocked && s.Operation.InFlight:
		return i.report(EventBlocked, why, problemDelay, now)
	case s.Sync == Blocked:
		if why.Code == condition.ManifestInvalid {
			why.About = why.Cause() // another mistake is news
		}
		return i.report(EventBlocked, why, 0, now) // no reconcile follows that could end it
	case hasCode(s.Conditions, condition.RepositoryUnreachable):
		return i.report(EventFailed, s.Conditions[len(s.Conditions)-1], problemDelay, now)
	}
	i.enter("", now)
	if s.Applied {
		i.Sent = nil // the same cause is news again, even if "recovered" is not sent yet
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
	return slices.Contains(haltCodes, c.Code) || c.Code == condition.RollHaltedBefore
}

func (i *incident) reportHalt(halt condition.Condition, now time.Time) []Event {
	i.enter(EventHalted, now)
	if halt.Code == "" {
		return nil
	}
	i.Sent = append(i.Sent, string(EventHalted))
	return i.send(EventHalted, halt)
}

// report sends each cause once in an incident.
func (i *incident) report(kind EventKind, why condition.Condition, delay time.Duration, now time.Time) []Event {
	i.enter(kind, now)
	key := string(kind) + " " + string(why.Code) + " " + why.About
	if slices.Contains(i.Sent, key) || now.Sub(i.KindSince) < delay {
		return nil
	}
	i.Sent = append(i.Sent, key)
	return i.send(kind, why)
}

// enter notes the current state. An empty kind opens no incident.
func (i *incident) enter(kind EventKind, now time.Time) {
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

func (i *incident) send(kind EventKind, why condition.Condition) []Event {
	i.Last = Event{Kind: kind, Code: why.Code, Cause: why.Cause(), Remedy: why.Remedy(), Since: i.Began}
	return []Event{i.Last}
}

// resolveAfter closes an incident whose axis has been normal for the delay. One without an event is closed at once.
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
