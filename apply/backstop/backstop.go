// Package backstop limits the cost of a fault without knowing its cause.
//
//   - A write must take effect (writes.go).
//   - Disruption is bounded: one change replaces a node once (replacements.go). A failed launch
//     does not shrink a group (capacities.go).
//     No node is drained again and again for a call that AWS refuses (refusal.go).
//   - Progress has a deadline (progress.go).
//
// Only a commit to the group, a confirmation or a day at rest resets a limit.
//
// A reconcile calls [Record.Observe] and [Record.Enforce] before its operations, and [Record.Conclude] after them. The operations
// see only the resulting [input.Limits]. The package does no I/O. See docs/development/design.md#backstops.
//
// A launch template version never changes, so one read of it is proof. Any other value is written twice, because a user may have
// undone the first write, and then gets the five minutes that AWS's reads may lag. A stopped step is skipped and not dropped, so
// that whatever cannot be undone keeps waiting for it. A time limit belongs to a group and the content of its template, until a
// node of it has worked. The same reason for a replacement gets two rounds, because a user who marks a new node cannot be told
// from a loop until it happens again.
//
// The counts have no copy: without them an attempt is halted. The tag quorate.dev/limits shows that there are some. It exists
// only during a round or a stop, because kops would show it as a change.
//
// Two limits elsewhere count something else: drift that returns after a correction, and repairs whose replacements fail too.
// Drift that is corrected in place counts once in a rollout, because controllers react to each new node.
package backstop

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/availability"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// ResetAfter is how long a count is kept after the last thing that it has counted.
const ResetAfter = 24 * time.Hour

// A Record has the clocks and the counts of the backstops. They belong to a resource or a group, so they survive a restart, an
// unrelated commit and a replaced instance. It is stored as JSON, and is zero for a cluster that has been at rest for a day.
type Record struct {
	Writes       map[topology.Ref]Write       `json:"writes,omitempty"`
	Replacements map[topology.Ref]Replacement `json:"replacements,omitempty"`
	Progress     Progress                     `json:"progress,omitzero"`
	Refusal      Refusal                      `json:"refusal,omitzero"`
	// Capacities has the number of workers that each group in a rollout must keep.
	Capacities map[topology.Ref]int `json:"capacities,omitempty"`
	// Owed is all that the worker gate needs of the past. No commit resets it.
	Owed availability.Owed `json:"owed,omitempty"`
}

// Observe updates the record with the observation and the plan of a reconcile.
func (r *Record) Observe(in Input) {
	if in.HasUsablePlan() {
		r.forgetEffectiveWrites(in.Cluster)
		r.observeReplacements(in)
	}

	for _, stop := range r.ListStops(in.Cluster) {
		if stop.Retry.Confirmed && in.Mode.AppliesPlan() {
			delete(r.Writes, stop.Ref)
			delete(r.Replacements, stop.Ref)
			r.Progress = Progress{}
		}
	}

	// A commit that waits for a freeze has taken no node out yet.
	if in.Mode.AppliesPlan() || len(r.Owed) > 0 {
		r.Owed = availability.UpdateOwed(r.Owed, availability.Observe(in.Cluster))
	}

	r.observeCapacities(in.Cluster)
	r.observeProgress(in)
}

// IsEmpty reports whether the record knows of no work.
func (r Record) IsEmpty() bool { return r.Progress.Since.IsZero() && len(r.Replacements) == 0 }

// Enforce returns the input with its limits. Its steps no longer wait for a stopped one, unless they depend on it.
func (r Record) Enforce(in input.Cluster) input.Cluster {
	in.Limits = input.Limits{
		Stopped:       map[topology.Ref]condition.Condition{},
		Groups:        map[topology.Ref]input.GroupLimits{},
		Stalled:       r.Progress.isStalled(in),
		Owed:          r.Owed,
		DrainAdvanced: r.Progress.listDrainAdvances(),
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		ref := group.Ref()
		in.Limits.Groups[ref] = input.GroupLimits{
			CanaryLost: r.IsCanaryLost(in, ref),
			Capacity:   r.Capacities[ref],
			NoRollback: condition.First(limitRollback(in, group), r.Refusal.checkRetryDelay(in)),
		}
	}

	for _, stop := range r.ListStops(in) {
		in.Limits.Stopped[stop.Ref] = stop.Reason
	}
	if len(in.Limits.Stopped) > 0 {
		in.Steps = order.SkipStopped(in.Steps, slices.Collect(maps.Keys(in.Limits.Stopped)))
	}
	return in
}

// A Stop is a resource that Quorate no longer changes, because it has reached a limit.
type Stop struct {
	Ref    topology.Ref
	Reason condition.Condition
	// Retry is the confirmation that starts the limit again. It is zero for a stop that ends by itself.
	Retry confirm.Request
}

// ListStops returns the changes of the plan that have reached a limit. It does not need [Record.Observe] to have run.
func (r Record) ListStops(in input.Cluster) (stops []Stop) {
	for _, change := range in.Proposed.Plan.Changes {
		if stop, found := r.findIneffectiveWrite(in, change); found {
			stops = append(stops, stop)
			continue
		}
		if stop, found := r.findRepeatedReplacement(in, change); found {
			stops = append(stops, stop)
			continue
		}

		removesNodes := len(change.Old) > 0 || change.Member != nil
		if wait := r.Refusal.checkRetryDelay(in); wait.IsSet() && removesNodes {
			stops = append(stops, Stop{Ref: change.Ref, Reason: wait})
		}
	}
	return stops
}

// A Result is what the operations of a reconcile have done.
type Result struct {
	// AtRest is set if nothing is left to do or to wait for. Idle is set if all that is left has reached a limit.
	AtRest, Idle bool
	// Unfinished are the steps that ran, and waited or failed.
	Unfinished []topology.Ref
	// Rolled are the groups whose rollout has acted.
	Rolled []topology.Ref
	// Repaired are the IDs of the instances that a repair has worked on.
	Repaired []string
	Waits    []condition.Condition
	// Refusal is set if a node has returned to service because AWS has refused a call.
	Refusal condition.Condition
}

// Conclude updates the record with the result of a reconcile.
func (r *Record) Conclude(in input.Cluster, result Result) {
	if result.AtRest {
		// A loop can come to rest between its rounds, so the replacements are kept.
		*r = Record{Replacements: r.Replacements}
		for group, replacement := range r.Replacements {
			r.Replacements[group] = replacement.endRound(in)
		}
		return
	}

	if result.Refusal.IsSet() {
		r.Refusal = r.Refusal.withAnother(in, result.Refusal)
	}
	for _, group := range result.Rolled {
		r.beginReplacement(in, group)
	}
	r.concludeProgress(in, result)
}

// hashValues returns a short digest of strings, numbers, and lists or maps of them. It is stored, so it must not be given a struct.
func hashValues(values ...any) string {
	const digestBytes = 8
	sum := sha256.Sum256(fmt.Appendln(nil, values...))
	return hex.EncodeToString(sum[:digestBytes])
}

// hashResource returns a digest of a resource that stays the same in later releases.
func hashResource(resource topology.Resource) string {
	return hashValues(string(topology.StableJSON(resource)))
}

// setEntry sets a key of a map that may be nil, as it is after decoding.
func setEntry[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// Input is what one reconcile has observed and planned.
type Input struct {
	input.Cluster

	// RestorePhase is the phase of the etcd restore in progress, or empty.
	RestorePhase string
}

// listUpToDate returns the active instances of a group that the plan keeps.
func listUpToDate(in input.Cluster, group topology.Ref) []topology.Instance {
	old := in.Proposed.Plan.Change(group).Old
	return slices.DeleteFunc(topology.ActiveInstances(group, in.Instances), func(instance topology.Instance) bool {
		return diff.ContainsInstance(old, instance)
	})
}

// expectsProgress reports whether the reconcile may do the work that its status shows.
func (in Input) expectsProgress() bool {
	// Restores and repairs continue in a pause. With an empty plan, they are all that the status can show.
	onlyRepairs := in.Mode == input.ModeFinishInFlight && in.HasUsablePlan() && in.Proposed.Plan.Empty()
	return in.Mode.AppliesPlan() || in.RestorePhase != "" || onlyRepairs
}

// countWorking counts the validated, Ready nodes of the launch template that the group launches.
func (in Input) countWorking(group topology.AutoScalingGroup) (count int) {
	for _, member := range groupstatus.ListCandidates(in.ListMembers(group.Ref()), group.Template) {
		if member.Readiness == groupstatus.Validated {
			count++
		}
	}
	return count
}
