package reconcile

import (
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/status"
)

// Result describes one reconcile. Status is its summary, which is built from the other fields.
type Result struct {
	Status status.Status

	Planned planning.Planned
	Health  health.Report
	Report  apply.Report
	// Watch is what the watch has said about the observation.
	Watch watch.Result
	// Requests are all writes to the cluster in AWS, up to a limit. RequestCount counts them.
	Requests     []apply.Request
	RequestCount int
	// Verdict says whether the plan has its confirmations, and the rules allow it. It is nil if that was not evaluated.
	Verdict *rules.Verdict
	// Override is the confirmation ID with which a user overrode the rules, or empty.
	Override string
	// Mode is what the reconcile was allowed to do. Blocker is why it did not apply the plan.
	Mode    input.Mode
	Blocker condition.Condition
	// Err is why there is no plan, or why it could not be started. The cluster may still have been observed and repaired.
	Err error

	// Due is when the edits that wait behind a part must be looked at again, or zero.
	Due time.Time

	// isPlanned is set once Planned has a plan.
	isPlanned bool
	// admitted is the cluster's record of its edits. override is the one that the plan runs under, or zero.
	admitted edits.Record
	override edits.Override
	// inseparable is why the plan of a part cannot be limited to what its override releases. Such a result is never applied.
	inseparable error
	// part is set if Planned is for other manifests than the head. rest is set if the plan leaves something out, and says why that waits.
	part *desired.Cluster
	rest *rules.Verdict
	// waiting has the commits whose edits wait while others go ahead, or have done so. offers lists their overrides.
	waiting []string
	offers  condition.Condition
	// lineage is empty unless the reconcile has a plan that it may apply.
	lineage lineage
	// nodes are the Kubernetes nodes as they were observed.
	nodes actual.Nodes
	// damaged is what the observation could not read of Quorate's own state.
	damaged []condition.Condition
	// postponed is why the manifests wait, if Planned was reduced to a revert or to the cleanup after a restore.
	postponed condition.Condition
	// outlook is all that the manifests wait for.
	outlook status.Outlook
	// growth are the changes that add worker capacity while the manifests wait or are refused.
	growth []diff.Change
	// growthIDs has the IDs that those need, if there is no plan.
	growthIDs topology.Bindings
}

// NotRun returns the result of a reconcile that could not begin, or that has panicked.
func NotRun(err error) Result {
	result := Result{Err: err, Mode: input.ModePlanOnly, Blocker: apply.ReasonOf(err)}
	result.Status = status.Build(result.StatusInput())
	return result
}

// AppliesManifests reports whether the reconcile works towards the manifests, which makes them the accepted ones.
func (r Result) AppliesManifests() bool { return r.Mode.AppliesPlan() && !r.postponed.IsSet() }

// AppliesPart reports whether the manifests that the reconcile works towards are only a part of the head.
func (r Result) AppliesPart() bool { return r.part != nil }

// hasPlan reports whether the operations get a plan, even one that they may not apply.
func (r Result) hasPlan() bool { return r.Mode.AppliesPlan() || (r.Err == nil && r.Planned.Compared) }

// hasStartRecord reports whether the reconcile records its steps before it changes anything.
func (r Result) hasStartRecord() bool {
	planned := r.Planned
	isPlanned := r.Err == nil && (planned.Compared || planned.Plan.IsTeardown())
	hasSteps := len(planned.Steps) > 0 && len(planned.Plan.Forbidden()) == 0
	return isPlanned && (hasSteps || len(r.growth) > 0)
}

// restoresAlone reports whether a restore runs while the plan waits for a window, a freeze or the order of environments.
func (r Result) restoresAlone() bool {
	waits := isGated(r.Verdict) && r.Verdict.Overridable
	return waits && r.Planned.Restore.Log.Last().InProgress() && !r.Planned.Plan.IsTeardown()
}

// addObservation fills in the state that was observed without a plan. It keeps an existing plan and its state.
func (r *Result) addObservation(observed planning.Planned) {
	planned := &r.Planned
	if !planned.Restore.Loaded {
		planned.Restore = observed.Restore
	}

	if planned.State.Topology.Len() == 0 && !planned.Plan.IsTeardown() {
		planned.Cluster = observed.Cluster
		planned.State = observed.State
		planned.At = observed.At
		planned.Accepted.MinSizes = observed.Accepted.MinSizes
	}
}

// withClusterOf returns the result with the health and the repairs of another.
func (r Result) withClusterOf(other Result) Result {
	r.Health = other.Health
	r.nodes = other.nodes
	r.damaged = other.damaged
	r.Report = other.Report
	r.Watch = other.Watch
	return r
}
