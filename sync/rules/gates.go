package rules

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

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
	{check: evaluation.checkPeerHealth, overridable: true},
	{check: evaluation.checkFreezes, overridable: true},
	{check: evaluation.checkWindows, overridable: true},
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

// checkEnvironmentOrder blocks a change until every cluster of the earlier environments has it and has been healthy with it for
// the configured time, the soak. It reports a soak only if no cluster is behind or unhealthy, and then reports the soak that ends
// last.
func (e evaluation) checkEnvironmentOrder() Verdict {
	soak := proceed
	for _, earlier := range e.env.After {
		for _, other := range e.clustersIn(earlier) {
			if verdict := e.checkEarlierCluster(earlier, other); verdict.Answer != Proceed {
				return verdict
			}

			ready := other.Healthy.Add(e.env.Soak)
			if e.Now.Before(ready) && ready.After(soak.Until) {
				soak = Verdict{
					Answer: Wait,
					Until:  ready,
					Reason: condition.Of(condition.ChangeSoaks,
						"environment", e.env.Name,
						"soak", e.env.Soak,
						"earlier", earlier,
						"ready", formatTime(ready),
						"cluster", other.Cluster,
						"since", formatTime(other.Healthy),
					),
				}
			}
		}
	}
	return soak
}

// checkEarlierCluster blocks a change until a cluster of an earlier environment has it, and is healthy with it.
func (e evaluation) checkEarlierCluster(environment string, other OtherCluster) Verdict {
	// The order has no short form: a commit status that also shows a confirmation ID has room only for what is wrong.
	order := condition.Long{Whole: e.env.Name + " comes after " + environment + ", and "}
	why := reasonSuffix(other.UnhealthyReason)

	switch {
	case other.Unmanaged:
		return Verdict{
			Answer: Refuse,
			Reason: condition.Of(condition.EarlierUnmanaged, "order", order, "cluster", other.Cluster),
		}
	case !other.UpToDate:
		return Verdict{
			Answer: Wait,
			Reason: condition.Of(condition.EarlierLacksChange, "order", order, "cluster", other.Cluster, "why", why),
		}
	case other.Healthy.IsZero():
		return Verdict{
			Answer: Wait,
			Reason: condition.Of(condition.EarlierUnhealthy, "order", order, "cluster", other.Cluster, "why", why),
		}
	}
	return proceed
}

// checkPeerHealth stops a change from spreading within an environment once another cluster there is stuck or unhealthy with it.
// It does not stop a change that has begun on this cluster.
func (e evaluation) checkPeerHealth() Verdict {
	if e.PartlyApplied || e.env.Name == "" {
		return proceed
	}

	for _, other := range e.clustersIn(e.env.Name) {
		finishedChange := other.UpToDate && !other.Busy
		hasTriedChange := finishedChange || other.Halted
		if !hasTriedChange || !other.Healthy.IsZero() {
			continue
		}

		how := "has the change and is not healthy with it"
		if !other.UpToDate {
			how = "is stuck applying the change"
		}
		return Verdict{
			Answer: Wait,
			Reason: condition.Of(condition.NeighbourUnhealthy,
				"cluster", other.Cluster,
				"how", how,
				"why", reasonSuffix(other.UnhealthyReason),
				"environment", e.env.Name,
			),
		}
	}
	return proceed
}

// clustersIn returns the other clusters that belong to the named environment.
func (e evaluation) clustersIn(environment string) []OtherCluster {
	return slices.DeleteFunc(slices.Clone(e.Others), func(o OtherCluster) bool {
		return e.rules.EnvironmentFor(o.Path).Name != environment
	})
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
	for _, freeze := range e.env.Freezes {
		if freeze.isActive(e.Now) {
			return Verdict{
				Answer: Wait,
				Until:  freeze.To,
				Reason: condition.Of(condition.EnvironmentFrozen,
					"environment", e.env.Name,
					"until", formatTime(freeze.To),
					"why", reasonSuffix(freeze.Reason),
				),
			}
		}
	}
	return proceed
}

// checkWindows blocks a change outside the environment's weekly time windows, unless the change has begun and the environment
// lets such changes finish.
func (e evaluation) checkWindows() Verdict {
	if e.PartlyApplied && e.env.Overrun == Finish {
		return proceed
	}
	if isAnyOpen(e.env.Windows, e.Now) {
		return proceed
	}

	next := nextOpening(e.env.Windows, e.Now)
	how := condition.Long{Whole: "outside the windows of " + e.env.Name, Short: "no window is open"}
	if e.PartlyApplied {
		how.Whole = "the window of " + e.env.Name + " closed while the change was in progress"
	}
	return Verdict{
		Answer: Wait,
		Until:  next,
		Reason: condition.Of(condition.OutsideWindows, "how", how, "next", formatTime(next)),
	}
}

// checkConcurrency enforces the limits on how many clusters may change at the same time. A cluster whose change is in progress
// keeps its slot. It can be blocked only by the quorum limit, which counts changes to etcd members, and only if its change has
// newly become one.
func (e evaluation) checkConcurrency() Verdict {
	for _, limit := range e.concurrencyLimits() {
		var busy []string
		for _, other := range limit.among {
			if other.Busy {
				busy = append(busy, other.Cluster)
			}
		}

		if limit.most > 0 && len(busy) >= limit.most {
			return Verdict{
				Answer: Wait,
				Reason: condition.Of(condition.ClustersAtWork, "most", limit.description, "busy", strings.Join(busy, ", ")),
			}
		}
	}
	return proceed
}

// A concurrencyLimit says how many clusters among some may change at the same time.
type concurrencyLimit struct {
	// most is zero if there is no limit.
	most  int
	among []OtherCluster
	// description is the limit in a message, such as "2 clusters of prod".
	description string
}

// concurrencyLimits returns the limits under which the change still needs a slot.
func (e evaluation) concurrencyLimits() []concurrencyLimit {
	var limits []concurrencyLimit

	if e.RiskInProgress == diff.RiskNothing {
		limits = append(limits,
			concurrencyLimit{
				most:        e.rules.MaxConcurrent,
				among:       e.Others,
				description: formatCount(e.rules.MaxConcurrent, "cluster"),
			},
			concurrencyLimit{
				most:        e.env.MaxConcurrent,
				among:       e.clustersIn(e.env.Name),
				description: formatCount(e.env.MaxConcurrent, "cluster") + " of " + e.env.Name,
			},
		)
	}

	if e.Risk >= diff.RiskQuorum && e.RiskInProgress < diff.RiskQuorum {
		limits = append(limits, concurrencyLimit{
			most:        e.rules.MaxConcurrentQuorum,
			among:       slices.DeleteFunc(slices.Clone(e.Others), func(o OtherCluster) bool { return o.Risk < diff.RiskQuorum }),
			description: formatCount(e.rules.MaxConcurrentQuorum, "quorum-affecting change"),
		})
	}
	return limits
}

// formatCount returns a phrase such as "one cluster" or "3 clusters".
func formatCount(n int, noun string) string {
	if n == 1 {
		return "one " + noun
	}
	return printable.Count(n, noun)
}

// formatTime formats t for a status message. It includes the time zone, because readers may be in another one.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return "an unknown time"
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}
