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
	"github.com/quorate/quorate/internal/topology"
)

// An Event is an AWS API call, from CloudTrail, that may have caused drift: a change that no commit asked for.
type Event struct {
	Call string    `json:"call"`
	By   string    `json:"by"`
	At   time.Time `json:"at"`
}

// String returns the actor, the call and the time.
func (e Event) String() string {
	return fmt.Sprintf("by %s with %s at %s", e.By, e.Call, e.At.UTC().Format(time.RFC3339))
}

// Events returns the calls by other actors that changed the resource with the given ID since a time, newest first. kind is
// that of the drifted resource, whose parent may have the ID.
type Events func(ctx context.Context, kind topology.Kind, id string, since time.Time) ([]Event, error)

const (
	// maxLookups limits the CloudTrail requests per drift check. CloudTrail allows two per second for the whole account.
	maxLookups = 8
	// maxIDsPerTrace keeps a resource with many parents from using up those requests.
	maxIDsPerTrace = 2
	// maxAttempts is how often the cause of a finding (one drifted field or resource) is searched for, lookupInterval apart.
	// Calls appear in CloudTrail several minutes late
	// (https://docs.aws.amazon.com/awscloudtrail/latest/userguide/how-cloudtrail-works.html).
	maxAttempts    = 4
	lookupInterval = 5 * time.Minute
	// lookupTimeout limits the total time of all lookups in one check.
	lookupTimeout = 20 * time.Second
	// lookback is how far the search reaches back from when a finding was first seen. Checks may be infrequent, and the service
	// may have been down.
	lookback = 48 * time.Hour
)

// A Trace is the state of the CloudTrail search for a finding's cause. It outlives the finding, which may be corrected before
// CloudTrail has the event.
type Trace struct {
	// Category is the category of the finding. It determines which calls can have caused it.
	Category category `json:"category"`
	// Since is when the finding was first seen.
	Since time.Time `json:"since"`
	// IDs are the AWS identifiers to search for: the resource's own and, if it is gone or has no events of its own, its parents'.
	IDs     []string  `json:"ids"`
	Lookups int       `json:"lookups,omitempty"`
	Last    time.Time `json:"last,omitzero"`
	Event   *Event    `json:"event,omitempty"`
}

// isOpen reports whether the cause is still unknown, and more lookups may be made.
func (t Trace) isOpen() bool { return t.Event == nil && t.Lookups < maxAttempts && len(t.IDs) > 0 }

func (t Trace) isDue(now time.Time) bool { return t.isOpen() && now.Sub(t.Last) >= lookupInterval }

// attributeFindings sets each finding's Event from CloudTrail, and returns the history with the updated traces. It queries
// CloudTrail only for current or recent findings with an unknown cause. A repeated failure is logged only once.
func (t *Tracker) attributeFindings(ctx context.Context, in Input, history History, findings []Finding) History {
	cluster := in.Cluster.Name
	now := in.Now
	history.Traces = history.updatedTraces(findings, in.Plan, in.IDs)

	regional, global := t.fetchEvents(ctx, history.Traces, now)
	if err := cmp.Or(regional.err, global.err); err != nil {
		if history.LookupError == "" {
			t.Log.Info("cannot attribute drift", "cluster", cluster, "error", err)
		}
		history.LookupError = err.Error()
	} else if len(regional.events)+len(global.events) > 0 {
		history.LookupError = ""
	}

	for finding, trace := range history.Traces {
		asked := regional
		if kindOfKey(finding).IsIAM() {
			asked = global
		}
		wasAttempted := asked.err != nil || slices.ContainsFunc(trace.IDs, asked.has)
		if !trace.isDue(now) || !wasAttempted {
			continue
		}

		trace.Lookups++
		trace.Last = now
		trace.Event = trace.findCause(asked.events)
		if trace.Event != nil {
			t.Log.Warn("found the cause of drift",
				"cluster", cluster,
				"what", finding,
				"by", trace.Event.By,
				"with", trace.Event.Call,
				"at", trace.Event.At.UTC().Format(time.RFC3339),
			)
		}
		history.Traces[finding] = trace
	}

	for i := range findings {
		findings[i].Event = history.Traces[findings[i].key()].Event
	}
	return history
}

// lookups are the answers of CloudTrail in one region, by resource ID, up to its first error.
type lookups struct {
	events map[string][]Event
	err    error
}

func (l lookups) has(id string) bool {
	_, found := l.events[id]
	return found
}

// kindOfKey returns the kind of the resource in a [Finding.key].
func kindOfKey(key string) topology.Kind {
	kind, _, _ := strings.Cut(key, "/")
	return topology.Kind(kind)
}

// fetchEvents reads the events for all traces that are due. Those of IAM are kept apart, because they come from another region, and a
// role may have the name of a group. It stops asking a region at its first error, because later requests would probably fail too.
func (t *Tracker) fetchEvents(ctx context.Context, traces map[string]Trace, now time.Time) (regional, global lookups) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	regional.events = map[string][]Event{}
	global.events = map[string][]Event{}
	for _, finding := range slices.Sorted(maps.Keys(traces)) {
		trace := traces[finding]
		if !trace.isDue(now) {
			continue
		}

		kind := kindOfKey(finding)
		asked := &regional
		if kind.IsIAM() {
			asked = &global
		}

		for _, id := range trace.IDs {
			if asked.err != nil || asked.has(id) || len(regional.events)+len(global.events) >= maxLookups {
				continue
			}

			found, err := t.Events(ctx, kind, id, trace.Since.Add(-lookback))
			if err != nil {
				asked.err = err
				break
			}
			asked.events[id] = found
		}
	}
	return regional, global
}

// updatedTraces returns a trace for each current finding, plus the older traces that are still open.
func (h History) updatedTraces(findings []Finding, plan diff.Plan, ids topology.Bindings) map[string]Trace {
	traces := map[string]Trace{}
	for key, trace := range h.Traces {
		if trace.isOpen() {
			traces[key] = trace
		}
	}

	for _, finding := range findings {
		trace, known := h.Traces[finding.key()]
		if !known || !trace.Since.Equal(finding.Since) {
			trace = Trace{Category: categoryOf(finding), Since: finding.Since, IDs: lookupIDs(finding.Ref, plan, ids)}
		}
		traces[finding.key()] = trace
	}
	return traces
}

// kindsIdentifiedByName are the kinds that API calls identify by the name in their ref. That name is known even after a deletion.
var kindsIdentifiedByName = map[topology.Kind]bool{
	topology.KindAutoScalingGroup: true,
	topology.KindIAMRole:          true,
	topology.KindInstanceProfile:  true,
	topology.KindEventRule:        true,
}

// kindsChangedViaParent are the kinds that API calls change by naming the parent resource.
var kindsChangedViaParent = map[topology.Kind]bool{
	topology.KindSecurityGroupRule: true,
	topology.KindLifecycleHook:     true,
	topology.KindScalingPolicy:     true,
}

// lookupIDs returns the identifiers under which CloudTrail lists changes to a resource: its own if that is known, and its
// parents' if it is gone or is changed through a parent. It returns at most maxIDsPerTrace.
func lookupIDs(ref topology.Ref, plan diff.Plan, ids topology.Bindings) []string {
	var all []string
	id, bound := ids.ID(ref)
	if kindsIdentifiedByName[ref.Kind] {
		id = ref.Name
		bound = true
	}
	if bound {
		all = append(all, id)
	}
	if bound && !kindsChangedViaParent[ref.Kind] {
		return all
	}

	change := plan.Change(ref)
	for _, parent := range topology.Dependencies(cmp.Or(change.Have, change.Want)) {
		if id, known := ids.ID(parent); known && !slices.Contains(all, id) && len(all) < maxIDsPerTrace {
			all = append(all, id)
		}
	}
	return all
}

// findCause returns the last event before the finding was first seen that can have caused it, or nil.
func (t Trace) findCause(events map[string][]Event) *Event {
	var best *Event
	for _, id := range t.IDs {
		for _, event := range events[id] {
			if event.At.After(t.Since) || !t.Category.canBeCausedBy(event.Call) {
				continue
			}
			if best == nil || event.At.After(best.At) {
				best = &event
			}
		}
	}
	return best
}

// A category classifies findings by the kind of API call that can cause them.
type category string

const (
	tagChanged       category = "tag"
	fieldChanged     category = "field"
	resourceMissing  category = "loss"  // the resource is missing
	resourceUnwanted category = "guest" // the resource exists, but is not desired
)

func categoryOf(f Finding) category {
	switch {
	case strings.HasPrefix(f.Path, "tags["):
		return tagChanged
	case f.Path != "":
		return fieldChanged
	case f.Have == Missing:
		return resourceMissing
	}
	return resourceUnwanted
}

// deletePrefixes and createPrefixes are the name prefixes of the AWS calls that delete and create resources.
var (
	deletePrefixes = []string{"Delete", "Revoke", "Remove", "Release", "Terminate"}
	createPrefixes = []string{"Create", "Authorize", "Put", "Import", "Allocate", "Run"}
)

// routineCalls are calls that autoscalers, controllers and AWS make constantly, and that change nothing that a plan compares.
var routineCalls = []string{
	"SetDesiredCapacity", "TerminateInstanceInAutoScalingGroup", "SetInstanceProtection", "SetInstanceHealth", "CompleteLifecycleAction",
	"RecordLifecycleActionHeartbeat", "RegisterTargets", "DeregisterTargets", "AttachVolume", "DetachVolume", "CreateSnapshot",
	"RunInstances", "TerminateInstances", "SharedSnapshotVolumeCreated",
}

// canBeCausedBy reports whether the named API call can cause a finding of this category.
func (c category) canBeCausedBy(call string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(call, prefix) }
	isTagCall := strings.Contains(call, "Tag")
	switch c {
	case tagChanged:
		return isTagCall
	case resourceMissing:
		return !isTagCall && slices.ContainsFunc(deletePrefixes, hasPrefix)
	case resourceUnwanted:
		return !isTagCall && slices.ContainsFunc(createPrefixes, hasPrefix)
	default:
		return !isTagCall && !slices.Contains(routineCalls, call)
	}
}
