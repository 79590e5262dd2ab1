package rules

import (
	"cmp"
	"maps"
	"slices"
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
	// Risk is the most dangerous class of effect in the change, such as rolling or destructive. Risks lists the risks of all its
	// parts, and each needs its own approvals.
	Risk  diff.Risk
	Risks []diff.Risk
	// PartlyApplied is true if part of the change has already been applied.
	PartlyApplied bool
	// RiskInProgress is the risk of the change that is already in progress on the cluster: this change, or one that it
	// supersedes. A cluster with a change in progress already counts against the limits on concurrent changes.
	RiskInProgress diff.Risk
	// Author wrote the change. Approvals are the reviewers who approved exactly this commit.
	Author    string
	Approvals []Person
	// Owners are the users and teams that CODEOWNERS names for the changed files.
	Owners []string
	// ApprovalsUnknown explains why Approvals may be incomplete. It is zero if Approvals is complete.
	ApprovalsUnknown condition.Condition
	// Override is the reason in the commit's Quorate-Override trailer, which asks to bypass rules, or empty without one.
	// OverriddenBy is the user who wrote it.
	Override, OverriddenBy string
	// OverrideVerified is true if the Git host confirms OverriddenBy. The commit alone proves nothing, because it can carry any author
	// name.
	OverrideVerified bool
	// Others are the other clusters of the repository.
	Others []OtherCluster
	// DestroyCount is how many resources the change removes, and Resources is how many the cluster has.
	DestroyCount, Resources int
	// DeletesCluster is true if the change deletes the whole cluster by annotation.
	DeletesCluster bool
}

// A Person is a reviewer and the teams that they belong to.
type Person struct {
	Name  string
	Teams []string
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

func (a Answer) String() string { return [...]string{"refuse", "wait", "proceed"}[a] }

// A Verdict answers a Request.
type Verdict struct {
	Answer Answer
	// Reason explains the answer. It is zero for Proceed, unless the rules were overridden.
	Reason condition.Condition
	// Until is when to decide again. It is zero if that time is unknown.
	Until time.Time
}

// NeedsApproval reports whether a change with these risks needs approvals at all.
func (r Rules) NeedsApproval(path string, risks ...diff.Risk) bool {
	return slices.ContainsFunc(r.EnvironmentFor(path).Approvals, func(a Approval) bool { return slices.ContainsFunc(risks, a.appliesTo) })
}

func (a Approval) appliesTo(risk diff.Risk) bool { return slices.Contains(a.Risks, risk) }

// EligibleApprovers returns the users and teams whose approval counts for a change with one of the risks, sorted. It includes owners if a
// rule asks for [CodeOwners]. A rule that accepts any reviewer adds no names.
func (r Rules) EligibleApprovers(path string, owners []string, risks ...diff.Risk) []string {
	var names []string
	for _, a := range r.EnvironmentFor(path).Approvals {
		if slices.ContainsFunc(risks, a.appliesTo) {
			names = append(names, a.resolveApprovers(owners)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// RequiresCodeOwners reports whether any approval rule for the manifest at path asks for [CodeOwners].
func (r Rules) RequiresCodeOwners(path string) bool {
	return slices.ContainsFunc(r.EnvironmentFor(path).Approvals, func(a Approval) bool { return slices.Contains(a.From, CodeOwners) })
}

// EqualForPath reports whether the rules in r for the manifest at path equal the rules in other for the manifest at otherPath.
func (r Rules) EqualForPath(path string, other Rules, otherPath string) bool {
	global := diffSummaries(r.summarizeGlobalRules(), other.summarizeGlobalRules())
	environment := diffSummaries(r.EnvironmentFor(path).summarizeRules(), other.EnvironmentFor(otherPath).summarizeRules())
	return len(global) == 0 && len(environment) == 0
}

// EarlierClusters returns the sorted names of the clusters that must get a change before the manifest at path does. clusters maps each
// cluster name to the path of its manifest.
func (r Rules) EarlierClusters(path string, clusters map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(clusters)), func(name string) bool {
		return !slices.Contains(r.EnvironmentFor(path).After, r.EnvironmentFor(clusters[name]).Name)
	})
}

// DecideOnPlan checks only the rules that depend on a plan or on other clusters: the limits on removed resources and on
// concurrent changes, the order of environments, and the health of the environment's other clusters. [Rules.DecideOnRuleChange]
// cannot check those. It returns the strictest verdict.
func (r Rules) DecideOnPlan(q Request) Verdict {
	e := r.newEvaluation(q)
	verdicts := []Verdict{e.checkDestroyLimit(), e.checkConcurrency()}
	if !e.overridden {
		verdicts = append(verdicts, e.checkEnvironmentOrder(), e.checkPeerHealth())
	}
	return slices.MinFunc(verdicts, func(a, b Verdict) int { return cmp.Compare(a.Answer, b.Answer) })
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

// DecideOnRuleChange decides whether the rules themselves may be changed for a cluster now. That is allowed only if they would allow
// a change of every risk class.
func (r Rules) DecideOnRuleChange(q Request) Verdict {
	for _, q.Risk = range diff.Risks() {
		if v := r.Decide(q); v.Answer != Proceed {
			return v
		}
	}
	return Verdict{Answer: Proceed}
}

// Decide checks the rules in a fixed order, from approvals to concurrency limits, and returns the verdict of the first one that
// blocks the change. A plan that changes nothing is always allowed.
func (r Rules) Decide(q Request) Verdict {
	if q.Risk == diff.RiskNothing {
		return Verdict{Answer: Proceed}
	}
	e := r.newEvaluation(q)
	for _, g := range gates {
		if e.overridden && g.overridable {
			continue
		}
		if v := g.check(e); v.Answer != Proceed {
			return v
		}
	}
	if e.overridden {
		return Verdict{Answer: Proceed, Reason: condition.Of(condition.RulesOverridden, "who", q.OverriddenBy, "why", q.Override)}
	}
	return Verdict{Answer: Proceed}
}
