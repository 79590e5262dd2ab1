package rules

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
)

// A Request is the input of [Rules.Decide]: the facts about one change to one cluster.
type Request struct {
	Now     time.Time
	Cluster string
	// Path is the path of the cluster's manifest.
	Path string

	// Risk is the most dangerous class of effect in the change, such as rolling or destructive.
	Risk diff.Risk
	// PartlyApplied is true if part of the change has already been applied.
	PartlyApplied bool
	// RiskInProgress is the risk of the change that is already in progress on the cluster: this change, or one that it
	// supersedes. A cluster with a change in progress already counts against the limits on concurrent changes.
	RiskInProgress diff.Risk
	// Overridden is true if the change need not wait for a window, a freeze or the order of environments.
	Overridden bool

	// Others are the other clusters of the repository.
	Others []OtherCluster
	// DestroyCount is how many resources the change removes, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the change deletes the whole cluster by annotation.
	DeletesCluster bool
}

// OtherCluster describes another cluster of the repository, for the rules on order and concurrency.
type OtherCluster struct {
	Cluster string
	Path    string
	// Unmanaged is true if the cluster is outside the service's folder, so that its state is unknown.
	Unmanaged bool

	// Busy is true while a change is being applied to the cluster. Risk is the risk of that change.
	Busy bool
	Risk diff.Risk
	// Halted is true if the cluster's change is stuck: it has failed, or it needs action from a user.
	Halted bool

	// UpToDate is true if the cluster has applied its manifests as of the commit being decided.
	UpToDate bool
	// Healthy is the time since which the cluster has been current and healthy. It is zero otherwise.
	Healthy time.Time
	// UnhealthyReason explains why the cluster is not healthy.
	UnhealthyReason string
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
}

// EqualForPath reports whether the rules in r for the manifest at path equal the rules in other for the manifest at otherPath.
func (r Rules) EqualForPath(path string, other Rules, otherPath string) bool {
	global := diffSummaries(r.summarizeGlobalRules(), other.summarizeGlobalRules())
	environment := diffSummaries(r.EnvironmentFor(path).summarizeRules(), other.EnvironmentFor(otherPath).summarizeRules())
	return len(global) == 0 && len(environment) == 0
}

// DecideOnTime checks only whether the manifest at path may change at the time now: outside every no-change period, and inside a
// weekly window if it has any.
func (r Rules) DecideOnTime(path string, now time.Time) Verdict {
	e := r.newEvaluation(Request{Now: now, Path: path})
	if frozen := e.checkFreezes(); frozen.Answer != Proceed {
		return frozen
	}
	return e.checkWindows()
}

// Decide checks the rules in a fixed order, and returns the verdict of the first one that blocks the change. A plan that changes
// nothing is always allowed.
func (r Rules) Decide(request Request) Verdict {
	if request.Risk == diff.RiskNothing {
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
