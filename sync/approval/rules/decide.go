package rules

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
)

// A Question is whether one change of one cluster may be carried out now.
type Question struct {
	Now     time.Time
	Cluster string
	// Path of its manifest.
	Path string
	// Risk is that of the riskiest part of the change, and Risks are those of all parts: each needs its approvals.
	Risk  diff.Risk
	Risks []diff.Risk
	// Begun says that part of the change has been carried out.
	Begun bool
	// Place is the risk of what is in progress on the cluster already: this change, or one that it takes the place of.
	Place diff.Risk
	// Author of the change, and those who approved of just this commit.
	Author    string
	Approvals []Person
	// Owners are whom CODEOWNERS names for what the change touches.
	Owners []string
	// Unknown says why there may be approvals that are not known; zero if all are.
	Unknown condition.Condition
	// Override is the trailer's reason, and who wrote it; empty if there is none.
	Override, OverriddenBy string
	// Vouched says that the Git host, and not only the commit itself, says who wrote it: an author can write any name
	// into a commit.
	Vouched bool
	// Others are the other clusters of the repository.
	Others []Other
	// Destroys is how many of Resources the change takes away.
	Destroys, Resources int
	// Ends says that the change is the end of the cluster, by annotation.
	Ends bool
}

// A Person and the teams that they are in.
type Person struct {
	Name  string
	Teams []string
}

// Other is another cluster.
type Other struct {
	Cluster string
	Path    string
	// Busy says that a change of it is being carried out, and Risk what it can do.
	Busy bool
	Risk diff.Risk
	// Halted says that its change is neither in progress nor done: it failed, or it needs action.
	Halted bool
	// Current says that it is as the commit in question wants it.
	Current bool
	// Healthy is since when it has been as wanted and worked; zero if it does not.
	Healthy time.Time
	// Trouble says why it is not healthy.
	Trouble string
}

// Answer is what a Verdict says. The zero value is the strictest.
type Answer int

// The answers, the strictest first.
const (
	// Refuse needs action: time does not change it.
	Refuse Answer = iota
	// Wait is until a time, or until others are done.
	Wait
	// Proceed is now.
	Proceed
)

func (a Answer) String() string { return [...]string{"refuse", "wait", "proceed"}[a] }

// A Verdict answers a Question.
type Verdict struct {
	Answer Answer
	// Reason is there for all but a plain Proceed.
	Reason condition.Condition
	// Until is when it is worth asking again; zero if that is unknown.
	Until time.Time
}

// NeedsApproval reports whether a change with these risks needs approvals at all.
func (r Rules) NeedsApproval(path string, risks ...diff.Risk) bool {
	return slices.ContainsFunc(r.Of(path).Approvals, func(a Approval) bool { return slices.ContainsFunc(risks, a.appliesTo) })
}

func (a Approval) appliesTo(risk diff.Risk) bool { return slices.Contains(a.Risks, risk) }

// Named are the users and teams whose approval counts for a change with one of the risks: those that the rules name,
// and the owners where the rules ask for owners. Where any reviewer may approve there are none.
func (r Rules) Named(path string, owners []string, risks ...diff.Risk) []string {
	var names []string
	for _, a := range r.Of(path).Approvals {
		if slices.ContainsFunc(risks, a.appliesTo) {
			names = append(names, a.approvers(owners)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AskOwners reports whether some changes of the manifest need an approval of those whom CODEOWNERS names.
func (r Rules) AskOwners(path string) bool {
	return slices.ContainsFunc(r.Of(path).Approvals, func(a Approval) bool { return slices.Contains(a.From, CodeOwners) })
}

// Alike reports whether these rules treat a manifest at one path as other rules treat it at another.
func (r Rules) Alike(path string, other Rules, at string) bool {
	return len(differences(r.whole(), other.whole()))+len(differences(r.Of(path).lines(), other.Of(at).lines())) == 0
}

// Ahead are the clusters, given with the paths of their manifests, that must have a change before the manifest at path.
func (r Rules) Ahead(path string, clusters map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(clusters)), func(name string) bool {
		return !slices.Contains(r.Of(path).After, r.Of(clusters[name]).Name)
	})
}

// DecideOnPlan asks only the rules that [Rules.DecideOnChange] cannot, since they go by a plan and by the other clusters.
func (r Rules) DecideOnPlan(q Question) Verdict {
	h := r.hear(q)
	all := []Verdict{h.destruction(), h.others()}
	if !h.overridden {
		all = append(all, h.order(), h.neighbours())
	}
	return slices.MinFunc(all, func(a, b Verdict) int { return cmp.Compare(a.Answer, b.Answer) })
}

// DecideOrder asks only whether the earlier environments are ready.
func (r Rules) DecideOrder(q Question) Verdict { return r.hear(q).order() }

// DecideOnTime asks only the freezes and windows of the manifest at path.
func (r Rules) DecideOnTime(path string, now time.Time) Verdict {
	h := r.hear(Question{Now: now, Path: path})
	if frozen := h.freeze(); frozen.Answer != Proceed {
		return frozen
	}
	return h.window()
}

// DecideOnChange decides whether these rules may be changed for a cluster now: if whatever they rule might be done.
func (r Rules) DecideOnChange(q Question) Verdict {
	for _, q.Risk = range diff.Risks() {
		if v := r.Decide(q); v.Answer != Proceed {
			return v
		}
	}
	return Verdict{Answer: Proceed}
}

// Decide asks every objection, in order; the first that holds decides. A plan that changes nothing is always allowed.
func (r Rules) Decide(q Question) Verdict {
	if q.Risk == diff.RiskNothing {
		return Verdict{Answer: Proceed}
	}
	c := r.hear(q)
	for _, o := range objections {
		if c.overridden && o.yields {
			continue
		}
		if v := o.judge(c); v.Answer != Proceed {
			return v
		}
	}
	if c.overridden {
		return Verdict{Answer: Proceed, Reason: condition.Of(condition.RulesOverridden, "who", q.OverriddenBy, "why", q.Override)}
	}
	return Verdict{Answer: Proceed}
}
