package rules

import (
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
)

// A Request is the input of [Rules.Decide]: the facts about one change to one cluster.
type Request struct {
	Now time.Time
	// ClusterState is that of the cluster which asks.
	ClusterState

	// NeededSlot is the slot that the change needs.
	NeededSlot Slot
	// Overridden is true if the change need not wait for a window, a freeze or the order of environments.
	Overridden bool
	// Reverts is true if the change only undoes an unfinished rollout.
	Reverts bool
	// Edits are those that the change has yet to apply.
	Edits Edits
	// ImageWait has a reason if new nodes would launch with an AMI or an edit that the nodes of the earlier environments have not
	// soaked; see [Earlier.FindImage] and [Earlier.CheckEdits].
	ImageWait Verdict

	// Others are the other clusters of the repository.
	Others []ClusterState
	// DestroyCount is how many resources the change removes, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the change deletes the whole cluster by annotation.
	DeletesCluster bool
}

// A Slot says which limits on concurrent changes a change counts against. Its value is stored.
type Slot string

// The slots.
const (
	// NoSlot is for a cluster that is not at work, and for a plan that no rule blocks.
	NoSlot Slot = ""
	// OrdinarySlot counts against atOnce.
	OrdinarySlot Slot = "ordinary"
	// QuorumSlot counts against atOnce and quorumAtOnce.
	QuorumSlot Slot = "quorum"
)

// ClusterState is what the rules on order and concurrency know of a cluster.
type ClusterState struct {
	Cluster string
	// Path is the path of the cluster's manifest.
	Path string
	// Unmanaged is true if the cluster is outside the service's folder. Unobserved is true if the service has no record of it yet.
	// The other fields are then unknown.
	Unmanaged, Unobserved bool

	// UpToDate is true if the cluster has applied its manifests as of the commit being decided.
	UpToDate bool
	// Begun is true while a change to those manifests is in progress. AdmittedAt is when the rules let it begin, or zero if that is
	// not known.
	Begun      bool
	AdmittedAt time.Time
	// Slot is the one that the cluster holds.
	Slot Slot
	// RolloutTime is how long its change is expected to replace nodes, or zero if that is unknown. Only [Rules.Forecast] reads it.
	RolloutTime time.Duration

	// NeedsPerson is true if the cluster's last reconcile could not continue its work.
	NeedsPerson bool
	// Blocker explains that, or whatever else but its health keeps the cluster from proving a change.
	Blocker string
	// Paused is true if that obstacle is only a pause.
	Paused bool
	// Failed is true if the last change that has begun could not finish. Unlike NeedsPerson, it outlasts a pause and commits that
	// do not begin.
	Failed bool

	// UnhealthyReason explains why the cluster is not healthy. It leaves out what a change in progress has caused.
	UnhealthyReason string
	// Healthy is when the cluster's soak began, or zero. FailedAt is when a problem last ended a soak.
	Healthy, FailedAt time.Time

	// Proof says which single edits the cluster has proved. IsPartlyApplied is true if it has applied some of its edits, and others wait.
	Proof           Proof
	IsPartlyApplied bool

	// ImageUses are those of the cluster's manifests, unless those are Unreadable. Images are the AMIs that it has chosen.
	ImageUses  []desired.ImageUse
	Unreadable bool
	Images     []Image

	// Launches has what the groups launch with the manifests of the commit being decided, if KnowsLaunches is set.
	Launches      []Launch
	KnowsLaunches bool
}

// Answer is the outcome of a [Verdict]. The zero value is the strictest.
type Answer int

// The answers, from the strictest to the most permissive.
const (
	// Refuse blocks the change until a user acts. Waiting does not help.
	Refuse Answer = iota
	// Wait blocks the change until a certain time, or until other clusters are done.
	Wait
	// Proceed allows the change now.
	Proceed
)

var answerNames = map[Answer]string{
	Refuse:  "refuse",
	Wait:    "wait",
	Proceed: "proceed",
}

// String returns the answer's name.
func (a Answer) String() string { return answerNames[a] }

// A Verdict answers a Request.
type Verdict struct {
	Answer Answer
	// Reason explains the answer. It is zero for Proceed.
	Reason condition.Condition
	// Until is when to decide again. It is zero if that time is unknown.
	Until time.Time
	// Overridable is true if [Request.Overridden] would skip the rule that blocks the change.
	Overridable bool
	// WaitsFor names the clusters whose progress the change waits for.
	WaitsFor []string
	// Outlook has all that the change waits for. Package promotion adds it from [Rules.Forecast] if the answer is Wait.
	Outlook Outlook
}

// EqualForPath reports whether r and other have the same rules for the manifest at path.
func (r Rules) EqualForPath(path string, other Rules) bool {
	global := diffSummaries(r.summarizeGlobalRules(), other.summarizeGlobalRules())
	environment := diffSummaries(r.EnvironmentFor(path).summarizeRules(), other.EnvironmentFor(path).summarizeRules())
	return len(global) == 0 && len(environment) == 0
}

// DecideOnTime checks only whether the manifest at path may change at the time now: outside every no-change period, and inside a
// weekly window if it has any.
func (r Rules) DecideOnTime(path string, now time.Time) Verdict {
	e := r.newEvaluation(Request{Now: now, ClusterState: ClusterState{Path: path}})
	if frozen := e.checkFreezes(); frozen.Answer != Proceed {
		return frozen
	}
	return e.checkWindows()
}

// Decide checks the rules in a fixed order, and returns the verdict of the first one that blocks the change. A plan that changes
// nothing is always allowed.
//
// It is the only function that says which cluster goes next. order.go explains why its waits cannot form a circle.
func (r Rules) Decide(request Request) Verdict {
	if request.NeededSlot == NoSlot {
		return proceed
	}

	e := r.newEvaluation(request)
	for _, g := range gates {
		if request.Overridden && g.overridable {
			continue
		}
		if verdict := g.check(e); verdict.Answer != Proceed {
			verdict.Overridable = g.overridable
			return verdict
		}
	}
	return proceed
}

// SlotFor returns the slot that a plan needs under the limits on concurrent changes.
func SlotFor(plan diff.Plan) Slot {
	switch {
	case plan.AffectsQuorum():
		return QuorumSlot
	case plan.ImmediateRisk() != diff.RiskNothing:
		return OrdinarySlot
	}
	return NoSlot
}

// A gate checks one rule that can block a change.
type gate struct {
	// overridable is true if a user can skip this gate with a confirmation.
	overridable bool
	check       func(evaluation) Verdict
}

// gates run in this order. Those that need action from a user come first, so that an author does not wait for a window only to
// learn that the change is refused.
var gates = []gate{
	{check: evaluation.checkDestroyLimit},
	{check: evaluation.checkEnvironmentOrder, overridable: true},
	{check: evaluation.checkImages, overridable: true},
	{check: evaluation.checkPeerHealth, overridable: true},
	{check: evaluation.checkFreezes, overridable: true},
	{check: evaluation.checkWindows, overridable: true},
	{check: evaluation.checkPeersObserved, overridable: true},
	{check: evaluation.checkConcurrency},
}

// An evaluation is a [Request] together with the rules that apply to it. All gates share it.
type evaluation struct {
	Request
	rules Rules
	env   Environment
}

func (r Rules) newEvaluation(request Request) evaluation {
	return evaluation{Request: request, rules: r, env: r.EnvironmentFor(request.Path)}
}

var proceed = Verdict{Answer: Proceed}

// checkDestroyLimit refuses a change that removes a larger share of the cluster's resources than the environment allows.
func (e evaluation) checkDestroyLimit() Verdict {
	maxPercent := e.env.Destroy
	if maxPercent == 0 || e.DeletesCluster {
		return proceed
	}
	if e.DestroyCount*100 <= maxPercent*e.Resources {
		return proceed
	}

	return Verdict{
		Answer: Refuse,
		Reason: condition.Of(condition.DestroysTooMuch,
			"destroys", e.DestroyCount,
			"resources", e.Resources,
			"environment", e.env.Name,
			"most", maxPercent,
		),
	}
}

// reasonSuffix returns ": reason", or an empty string if there is no reason.
func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// checkFreezes blocks a change during a period in which the environment allows none.
func (e evaluation) checkFreezes() Verdict {
	freeze, isFrozen := e.env.FreezeAt(e.Now)
	if !isFrozen {
		return proceed
	}

	return Verdict{
		Answer: Wait,
		Until:  freeze.To,
		Reason: condition.Of(condition.EnvironmentFrozen,
			"environment", e.env.Name,
			"until", FormatTime(freeze.To),
			"why", reasonSuffix(freeze.Reason),
		),
	}
}

// checkWindows blocks a change outside the environment's weekly time windows, unless the change has begun and the environment
// lets such changes finish.
func (e evaluation) checkWindows() Verdict {
	if e.Begun && e.env.Overrun == Finish {
		return proceed
	}
	if isAnyOpen(e.env.Windows, e.Now) {
		return proceed
	}

	next := nextOpening(e.env.Windows, e.Now)
	how := condition.Long{Whole: "outside the windows of " + e.env.Name, Short: "no window is open"}
	if e.Begun {
		how.Whole = "the window of " + e.env.Name + " closed while the change was in progress"
	}
	return Verdict{
		Answer: Wait,
		Until:  next,
		Reason: condition.Of(condition.OutsideWindows, "how", how, "next", FormatTime(next)),
	}
}

// FormatTime formats t for a status message. It includes the time zone, because readers may be in another one.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return "an unknown time"
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}
