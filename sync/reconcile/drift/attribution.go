package drift

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// An Event is a call to AWS that may have made something drift.
type Event struct {
	Call string    `json:"call"`
	By   string    `json:"by"`
	At   time.Time `json:"at"`
}

// Events are the calls by others that changed the resource with an id since a moment, the newest first.
type Events func(ctx context.Context, id string, since time.Time) ([]Event, error)

const (
	// maxLookups bounds the requests of one check: CloudTrail answers two a second for the whole account.
	maxLookups = 8
	// maxAttempts is how often it is asked who made a finding, with lookupInterval between: calls show up in
	// CloudTrail some minutes late (https://docs.aws.amazon.com/awscloudtrail/latest/userguide/how-cloudtrail-works.html).
	maxAttempts    = 4
	lookupInterval = 5 * time.Minute
	// lookupTimeout bounds the time of one check for all of them.
	lookupTimeout = 20 * time.Second
	// lookback is how long before a finding was first seen it may have been made: checks may be rare, and the
	// service may have been away.
	lookback = 48 * time.Hour
)

// A Trace is the search for who made a finding. It outlives the finding, which may be corrected before
// CloudTrail tells.
type Trace struct {
	// Sort is what sort of finding it is, which tells the calls that can have made it.
	Sort sort `json:"category"`
	// Since is when the finding was first seen.
	Since time.Time `json:"since"`
	// IDs are what AWS calls the resource and, where that is gone or has no history, what it belongs to.
	IDs     []string  `json:"ids"`
	Lookups int       `json:"lookups,omitempty"`
	Last    time.Time `json:"last,omitzero"`
	Event   *Event    `json:"event,omitempty"`
}

// A sort of findings.
type sort string

const (
	ofTag   sort = "tag"
	ofField sort = "field"
	ofLoss  sort = "loss"  // the whole resource is gone
	ofGuest sort = "guest" // the whole resource is too many
)

func sortOf(f Finding) sort {
	switch {
	case strings.HasPrefix(f.Path, "tags["):
		return ofTag
	case f.Path != "":
		return ofField
	case f.Have == missing:
		return ofLoss
	}
	return ofGuest
}

// ending and beginning are how AWS's calls are called that take something away and that make something.
var (
	ending    = []string{"Delete", "Revoke", "Remove", "Release", "Terminate"}
	beginning = []string{"Create", "Authorize", "Put", "Import", "Allocate", "Run"}
)

// makes reports whether a call can make such a finding.
func (s sort) makes(call string) bool {
	begins := func(word string) bool { return strings.HasPrefix(call, word) }
	switch about := strings.Contains(call, "Tag"); s {
	case ofTag:
		return about
	case ofLoss:
		return !about && slices.ContainsFunc(ending, begins)
	case ofGuest:
		return !about && slices.ContainsFunc(beginning, begins)
	default:
		return !about && !slices.Contains(passing, call)
	}
}

func (t Trace) open() bool { return t.Event == nil && t.Lookups < maxAttempts && len(t.IDs) > 0 }

func (t Trace) due(now time.Time) bool { return t.open() && now.Sub(t.Last) >= lookupInterval }

// attribute sets who caused each finding, as far as CloudTrail knows, and returns the history with the searches. It
// searches only while there is a finding of unknown cause, or was one a moment ago. A failure is logged once.
func (t *Tracker) attribute(ctx context.Context, cluster string, history History, plan diff.Plan, ids topology.Bindings, findings []Finding, now time.Time) History {
	history.Traces = history.traced(findings, plan, ids)
	events, err := t.fetchEvents(ctx, history.Traces, now)
	if err != nil && history.LookupError == "" {
		t.Log.Info("cannot attribute drift", "cluster", cluster, "error", err)
	}
	if err != nil {
		history.LookupError = err.Error()
	} else if len(events) > 0 {
		history.LookupError = ""
	}
	for finding, trace := range history.Traces {
		if !trace.due(now) || !slices.ContainsFunc(trace.IDs, func(id string) bool { _, asked := events[id]; return asked }) && err == nil {
			continue
		}
		trace.Lookups = trace.Lookups + 1
		trace.Last = now
		if trace.Event = trace.pick(events); trace.Event != nil {
			t.Log.Warn("drift was made", "cluster", cluster, "what", finding, "by", trace.Event.By, "with", trace.Event.Call, "at", trace.Event.At.UTC().Format(time.RFC3339))
		}
		history.Traces[finding] = trace
	}
	for i := range findings {
		findings[i].Event = history.Traces[findings[i].key()].Event
	}
	return history
}

// fetchEvents reads the events behind all traces that are due, one after another. It ends at the first error, for
// the next request would meet the same.
func (t *Tracker) fetchEvents(ctx context.Context, traces map[string]Trace, now time.Time) (map[string][]Event, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	events := map[string][]Event{}
	for _, finding := range slices.Sorted(maps.Keys(traces)) {
		trace := traces[finding]
		for _, id := range trace.IDs {
			if _, asked := events[id]; asked || !trace.due(now) || len(events) >= maxLookups {
				continue
			}
			found, err := t.Events(ctx, id, trace.Since.Add(-lookback))
			if err != nil {
				return events, err
			}
			events[id] = found
		}
	}
	return events, nil
}

// traced are the traces with those of new findings, and without those that lead nowhere any more.
func (m History) traced(findings []Finding, plan diff.Plan, ids topology.Bindings) map[string]Trace {
	traces := map[string]Trace{}
	for key, t := range m.Traces {
		if t.open() {
			traces[key] = t
		}
	}
	for _, f := range findings {
		t, known := m.Traces[f.key()]
		if !known || !t.Since.Equal(f.Since) {
			t = Trace{Sort: sortOf(f), Since: f.Since, IDs: names(f.Ref, plan, ids)}
		}
		traces[f.key()] = t
	}
	return traces
}

// namesItself are the kinds that calls name by the name that they have here, also when they are gone.
var namesItself = map[topology.Kind]bool{
	topology.KindAutoScalingGroup: true, topology.KindIAMRole: true, topology.KindInstanceProfile: true, topology.KindEventRule: true,
}

// names are what calls that change a resource name: itself, or what it is a setting of; and for one that is
// gone, of which no id is known, what it belonged to.
func names(ref topology.Ref, plan diff.Plan, ids topology.Bindings) []string {
	var all []string
	id, bound := ids.ID(ref)
	if namesItself[ref.Kind] {
		id = ref.Name
		bound = true
	}
	if bound {
		all = append(all, id)
	}
	if c := plan.Change(ref); !bound || partOf[ref.Kind] {
		for _, parent := range topology.Needs(cmp.Or(c.Have, c.Want)) {
			if id, known := ids.ID(parent); known && !slices.Contains(all, id) && len(all) < 2 {
				all = append(all, id)
			}
		}
	}
	return all
}

// partOf are the kinds that calls change by naming what they belong to.
var partOf = map[topology.Kind]bool{
	topology.KindSecurityGroupRule: true, topology.KindLifecycleHook: true, topology.KindScalingPolicy: true, topology.KindScheduledAction: true,
}

// passing are calls that autoscalers, controllers and AWS make all day, and that change nothing that is compared.
var passing = []string{
	"SetDesiredCapacity", "TerminateInstanceInAutoScalingGroup", "SetInstanceProtection", "SetInstanceHealth", "CompleteLifecycleAction",
	"RecordLifecycleActionHeartbeat", "RegisterTargets", "DeregisterTargets", "AttachVolume", "DetachVolume", "CreateSnapshot", "RunInstances",
	"TerminateInstances", "SharedSnapshotVolumeCreated",
}

// pick is the last call before the finding was seen that can have made it.
func (t Trace) pick(events map[string][]Event) *Event {
	var best *Event
	for _, id := range t.IDs {
		for _, d := range events[id] {
			if d.At.After(t.Since) || !t.Sort.makes(d.Call) {
				continue
			}
			if best == nil || d.At.After(best.At) {
				best = &d
			}
		}
	}
	return best
}

// String is who did it, with what, and when.
func (d Event) String() string {
	return fmt.Sprintf("by %s with %s at %s", d.By, d.Call, d.At.UTC().Format(time.RFC3339))
}

// actors are those who made the findings, each once.
func (r Report) actors() []string {
	var all []string
	for _, f := range r.byUrgency() {
		if f.Event != nil && !slices.Contains(all, f.Event.By) {
			all = append(all, f.Event.By)
		}
	}
	return all
}
