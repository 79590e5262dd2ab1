package status

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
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
	// EventWarning means that something will fail unless a person acts. It blocks nothing.
	EventWarning EventKind = "warning"
	// EventRecovered means that the problem of an earlier event is over. It repeats the code and, unless that was a wait for a
	// confirmation, the cause.
	EventRecovered EventKind = "recovered"
)

// An Event is a status change that operators should know about. It is sent as a notification, logged and audited.
type Event struct {
	Kind      EventKind           `json:"kind"`
	Code      condition.Code      `json:"code,omitempty"`
	Cause     string              `json:"cause"`
	Remedy    string              `json:"remedy,omitempty"`
	MessageID condition.MessageID `json:"messageID,omitempty"`
	Who       condition.Actor     `json:"who,omitempty"`
	// Since is when the problem was first seen.
	Since time.Time `json:"since"`
	// Resolved is when the problem ended. It is set only for [EventRecovered].
	Resolved time.Time `json:"resolved,omitzero"`
	// Ends has the kinds of the problems that an [EventRecovered] ends. The first is that of the problem that it repeats.
	Ends []EventKind `json:"ends,omitempty"`
}

// An Occurrence is an [Event] of one cluster, as the audit log records it.
type Occurrence struct {
	// ID is that of the audit record.
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"`
	Commit  string    `json:"commit"`
	At      time.Time `json:"at"`
	Event   Event     `json:"event"`
}

func newEvent(kind EventKind, why condition.Condition, since time.Time) Event {
	return Event{
		Kind:      kind,
		Code:      why.Code,
		Cause:     why.Cause(),
		Remedy:    why.Remedy(),
		MessageID: why.MessageID,
		Who:       why.Who,
		Since:     since,
	}
}

// confirmationWaits say only that a step waits for its confirmation.
var confirmationWaits = []condition.MessageID{
	condition.PlanUnconfirmed, condition.RestoreUnconfirmed, condition.RotationLeftOpen, condition.RotationUnconfirmed,
}

// recoveryAt returns the event which says that the problem of e has ended at the given time.
func (e Event) recoveryAt(resolved time.Time) Event {
	e.Ends = []EventKind{e.Kind}
	e.Kind = EventRecovered
	e.Remedy = ""
	e.Who = ""
	e.Resolved = resolved

	// The recovery may follow the confirmation by a whole rollout. "The key rotation waits" would then send someone to confirm again.
	if slices.Contains(confirmationWaits, e.MessageID) {
		e.Cause = "the wait for a confirmation has ended"
		e.MessageID = ""
	}
	return e
}

// alsoEnding returns a recovery that ends problems of further kinds, which get no recovery of their own.
func (e Event) alsoEnding(kinds []EventKind) Event {
	for _, kind := range kinds {
		e.Ends = withKind(e.Ends, kind)
	}
	return e
}

func withKind(kinds []EventKind, kind EventKind) []EventKind {
	if slices.Contains(kinds, kind) {
		return kinds
	}
	return append(slices.Clip(kinds), kind)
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

// IsZero reports whether no incident is open.
func (i Incidents) IsZero() bool { return i.Health.Began.IsZero() && i.Sync.IsZero() }

// Observe updates the incidents with the cluster's status, and returns the events that are due. Call it with every new status,
// and periodically with an unchanged one.
func (i *Incidents) Observe(s Status, now time.Time) []Event {
	events := i.Health.observe(s.Health, now)
	isStillUnhealthy := !i.Health.Began.IsZero() && !i.Health.isChurn(now)
	return append(events, i.Sync.observe(s, isStillUnhealthy, now)...)
}

// ResolveRemoval closes the reported problem that a cluster's manifests are gone, and returns its recovery. It is for a cluster that
// has been handed back, which gets no further status. Its other problems are not known to be over.
func (i *Incidents) ResolveRemoval(now time.Time) (Event, bool) {
	for key, open := range i.Sync.Open {
		if open.Sent.Code == condition.CodeManifestGone {
			delete(i.Sync.Open, key)

			recovery := open.Sent.recoveryAt(now)
			recovery.Cause = "its manifest is gone from the branch, and the cluster has been handed back"
			recovery.MessageID = ""
			return recovery, true
		}
	}
	return Event{}, false
}

// ResolveFailures closes the reported failures of reconciles, and returns their recoveries. It is for a caller that knows that
// their cause is gone, and will see no further status.
func (i *Incidents) ResolveFailures(now time.Time) []Event {
	var events []Event
	for _, key := range slices.Sorted(maps.Keys(i.Sync.Open)) {
		open := i.Sync.Open[key]
		if open.Source == sourceReconcile && open.Sent.Kind == EventFailed {
			events = append(events, open.Sent.recoveryAt(now))
			delete(i.Sync.Open, key)
		}
	}
	return events
}
