// Package quorum answers one question: may these members be down at the same time, now?
//
// Start with [Decide]. It asks the rules of the table in rules.go, in their order. kops runs two etcd clusters on the
// same instances, so callers ask about each, and join the verdicts with [All].
//
// Everything here is a pure function. The package imports only condition, so that it can be read and tested alone.
package quorum

import (
	"slices"

	"github.com/quorate/quorate/condition"
)

// Health is what was observed of one member. The zero value is Unknown: not knowing is not healthy.
type Health int

// The healths a member can be observed in.
const (
	Unknown Health = iota
	Healthy
	Unhealthy
)

// String is the word used in messages.
func (h Health) String() string {
	switch h {
	case Healthy:
		return "healthy"
	case Unhealthy:
		return "unhealthy"
	default:
		return "unknown"
	}
}

// Member is one etcd member as it was last observed.
type Member struct {
	Name    string
	Zone    string // the availability zone its instance and its volume live in
	Health  Health
	Learner bool // receives the log but does not vote yet
}

// Cluster is one etcd cluster: all its members, and the zones where work is in progress.
type Cluster struct {
	Name       string // as in the manifest: "main", "events"
	Members    []Member
	InProgress []string // zones whose control plane was taken out and has not recovered yet
}

// Answer is what a Verdict says. Stricter answers are smaller, and the zero value is the strictest, so
// an unset verdict never lets anything proceed.
type Answer int

// The answers, the strictest first.
const (
	Refuse  Answer = iota // time will not change it: the member list has to
	Wait                  // time can change it: ask again later
	Proceed               // now is safe
)

// String is the word used in messages.
func (a Answer) String() string {
	switch a {
	case Wait:
		return "wait"
	case Proceed:
		return "proceed"
	default:
		return "refuse"
	}
}

// Margin holds the numbers behind a verdict. A learner is not a voter and appears in none of them.
type Margin struct {
	Voters       int
	HealthyNow   int // voters observed healthy
	HealthyAfter int // of those, the ones that would stay
	Majority     int // the fewest voters that can agree on anything
}

// Verdict is the answer about one cluster, with a reason that names cluster, members and zones.
type Verdict struct {
	Answer  Answer
	Cluster string
	Reason  condition.Condition
	Margin  Margin
}

// Decide says whether the members that out selects may be down together, now. Selecting no member asks
// whether the cluster stands as it is.
func Decide(c Cluster, out func(Member) bool) Verdict {
	q := ask(c, out)
	if r := firstObjection(rules, q); r != nil {
		return Verdict{Answer: r.answer, Cluster: c.Name, Margin: q.margin, Reason: r.because(q)}
	}
	return Verdict{Answer: Proceed, Cluster: c.Name, Margin: q.margin, Reason: q.proceedReason()}
}

// All is the strictest of the verdicts, the first such one if several are equally strict: instances that
// carry several etcd clusters may go only if every one of them agrees. Without a verdict there is no agreement,
// so it refuses.
func All(vs ...Verdict) Verdict {
	if len(vs) == 0 {
		return Verdict{Answer: Refuse, Reason: condition.Of(condition.EtcdNotAsked)}
	}
	return slices.MinFunc(vs, func(a, b Verdict) int { return int(a.Answer - b.Answer) })
}
