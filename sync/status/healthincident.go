package status

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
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
	// Unresolved has the kinds of the events that no recovery has ended.
	Unresolved []EventKind `json:"unresolved,omitempty"`
	// Reported has the [health.ProblemKey] of each finding that has been reported, so that none is reported twice. The value is
	// since when it has had fewer cases than Sizes says, or zero.
	Reported map[string]time.Time `json:"reported,omitempty"`
	// Sizes has the same keys. A missing one stands for a single case.
	Sizes map[string]problemSize `json:"sizes,omitempty"`
	// QuietSince is since when a reported incident has had no lasting finding, or zero.
	QuietSince time.Time `json:"quietSince,omitzero"`
}

func (i *healthIncident) hasSentEvent() bool { return i.Last.Kind != "" }

// isChurn reports whether the cluster has been degraded for longer than any delay, without a failure that lasted.
func (i *healthIncident) isChurn(now time.Time) bool {
	return !i.hasSentEvent() && i.Kind == EventDegraded && now.Sub(i.KindSince) > workerDelay
}

var healthEvents = map[health.State]EventKind{
	health.Down:     EventDown,
	health.Degraded: EventDegraded,
	health.Unknown:  EventUnknown,
}

// observe updates the health incident with a report, and returns the events that are due.
func (i *healthIncident) observe(report health.Report, now time.Time) []Event {
	if report.ObservedAt.IsZero() {
		return nil
	}

	isQuiet := i.isQuiet(report)
	if !isQuiet {
		i.QuietSince = time.Time{}
	} else if i.QuietSince.IsZero() {
		i.QuietSince = report.ObservedAt
	}

	switch {
	case isQuiet && i.isStillPending(report):
		i.trackRecoveries(report, now)
		i.suspendRecovery()
		return nil
	case isQuiet, report.State == health.Healthy, report.IsUnmonitored():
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

// isQuiet reports whether a reported incident has nothing left but nodes and pods that have only just failed. A large cluster
// always has some, so the incident cannot wait for a moment without any.
func (i *healthIncident) isQuiet(report health.Report) bool {
	if !i.hasSentEvent() {
		return false
	}
	if report.State != health.Degraded || report.Expected {
		return report.State == health.Healthy
	}

	isOtherKind := func(c condition.Condition) bool { return len(c.Cases) == 0 }
	return !findLasting(report).IsSet() && !slices.ContainsFunc(report.Findings, isOtherKind)
}

// observeProblem is [healthIncident.observe] for a cluster that is unexpectedly down, degraded or unknown.
func (i *healthIncident) observeProblem(report health.Report, now time.Time) []Event {
	kind := healthEvents[report.State]

	// Churn can keep an unreported incident open for days. That time must not count towards the delay of another state.
	wasChurn := i.isChurn(now)
	if wasChurn && kind != EventDegraded {
		*i = healthIncident{}
	}
	i.setState(kind, report, now)

	if kind == EventDegraded { // any other state can hide findings
		i.trackRecoveries(report, now)
	}
	if kind == i.Last.Kind {
		return i.emitNewFinding(kind, report)
	}

	cause := report.WorstFinding()
	if kind == EventDegraded {
		cause = findLasting(report)
	}
	if !cause.IsSet() || !i.isEventDue(report, now) {
		return nil
	}
	if wasChurn && cause.Since.After(i.Began) {
		i.Began = cause.Since
	}

	var events []Event
	if i.Last.Kind == EventDown {
		events = append(events, i.Last.recoveryAt(i.KindSince)) // the outage is over, although the incident is not
		i.Unresolved = slices.DeleteFunc(slices.Clone(i.Unresolved), func(kind EventKind) bool { return kind == EventDown })
	}

	i.markSent(cause)
	i.markLesserSent(report.Findings, cause)
	return append(events, i.emitEvent(kind, cause)...)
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

// isStillPending reports whether the node of the last event is being replaced, and its replacement is not ready yet, or whether
// a reported problem may have returned.
func (i *healthIncident) isStillPending(report health.Report) bool {
	isReplacement := func(c condition.Condition) bool { return c.Code == i.Last.Code && mayContinue(c, i.QuietSince) }
	isRelapse := func(c condition.Condition) bool {
		return i.countReported(health.ProblemKey(c)) > 0 && mayContinue(c, i.QuietSince)
	}
	return slices.ContainsFunc(report.Pending, isReplacement) || slices.ContainsFunc(report.Findings, isRelapse)
}

// emitNewFinding returns an event for an additional or doubled problem of a cluster whose state has already been reported. If the
// cluster is down or unknown, only its worst finding is considered.
func (i *healthIncident) emitNewFinding(kind EventKind, report health.Report) []Event {
	findings := report.Findings
	if kind != EventDegraded {
		findings = []condition.Condition{report.WorstFinding()}
	}

	for _, finding := range findings {
		if !health.IsAboutAccess(finding) && i.isNews(report, finding) {
			i.markSent(finding)
			return i.emitEvent(kind, finding)
		}
	}
	return nil
}

func (i *healthIncident) trackRecoveries(report health.Report, now time.Time) {
	for key := range i.Reported {
		i.trackRecovery(key, report, now)
	}
}

// healthDelay returns how long a state with these findings must last before it causes an event.
func healthDelay(state health.State, findings ...condition.Condition) time.Duration {
	switch {
	case state == health.Down:
		return downDelay
	case state == health.Degraded && slices.ContainsFunc(findings, isDamage):
		return 0 // such a finding is only made once the damage has lasted
	case !health.AreAboutWorkers(findings):
		return problemDelay
	}
	return workerDelay
}

func isDamage(finding condition.Condition) bool {
	return finding.Is(condition.TargetsMissing, condition.WorkloadNotRecovered, condition.WorkloadDown, condition.NodesNeverJoin)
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
	i.Unresolved = withKind(i.Unresolved, kind)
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

	recovery := i.Last.recoveryAt(i.KindSince).alsoEnding(i.Unresolved)
	*i = healthIncident{}
	return []Event{recovery}
}
