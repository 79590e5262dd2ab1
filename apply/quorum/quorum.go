// Package quorum decides whether a set of etcd members may be down at the same time.
//
// Start with [Decide], which applies the rules in rules.go in order. kops runs two etcd clusters on the same instances, so
// callers get a verdict for each, and combine the verdicts with [Strictest].
//
// [CheckRemoval] applies the rules to a control-plane node. A [Gate] asks it with a fresh observation, and issues the permits.
// Everything but the Gate is pure.
//
// During a patch release of etcd, versions differ until the last node is replaced. Ignoring that would be unsafe: etcd-manager
// restarts each member to record the version, and no probe shows whether it has. But only the etcd-manager with the lowest name
// does so, and only if it has the release, so its node goes last. If it is replaced earlier, the gate waits as for a minor
// version.
//
// Without quorum the rules allow nothing. A remedy then offers a termination as a last resort, but not of a node that is better
// off than most, or that a booting node may need.
package quorum

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// Answer is what a Verdict allows. Stricter answers are smaller. The zero value is the strictest, so an unset verdict never
// lets anything proceed.
type Answer int

// The answers, the strictest first.
const (
	Refuse  Answer = iota // waiting does not help: the member list has to change
	Wait                  // not safe now: check again later
	Proceed               // safe now
)

// String returns the word that messages use for the answer.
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
	HealthyAfter int // healthy voters that would remain
	Majority     int // voters needed for quorum
}

// Verdict is the answer about one cluster, with a reason that names cluster, members and zones.
type Verdict struct {
	Answer  Answer
	Cluster string
	Reason  condition.Condition
	Margin  Margin
}

// Decide returns whether the members that out selects may be down together now. If out selects no member, the verdict says
// whether the cluster has quorum as it is.
func Decide(cluster topology.EtcdCluster, out func(topology.EtcdMember) bool) Verdict {
	req := newRequest(cluster, out)
	if objection := firstMatchingRule(rules, req); objection != nil {
		return Verdict{Answer: objection.answer, Cluster: cluster.Name, Margin: req.margin, Reason: objection.reason(req)}
	}
	return Verdict{Answer: Proceed, Cluster: cluster.Name, Margin: req.margin, Reason: req.proceedReason()}
}

// Strictest returns the strictest verdict, or the first of several that are equally strict. An instance with members of several
// etcd clusters may only be removed if all clusters agree. With no verdicts, Strictest refuses.
func Strictest(verdicts ...Verdict) Verdict {
	if len(verdicts) == 0 {
		return Verdict{Answer: Refuse, Reason: condition.Of(condition.EtcdNotChecked)}
	}
	return slices.MinFunc(verdicts, func(a, b Verdict) int { return cmp.Compare(a.Answer, b.Answer) })
}
