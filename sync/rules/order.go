package rules

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// These gates make one cluster wait for another. The waits cannot form a circle, because each points to one of these:
//
//   - a cluster of an earlier environment;
//   - a peer that has failed or has begun its change, from a cluster that has not;
//   - a cluster that holds a slot, which it gives up if it has to wait for another cluster;
//   - a cluster that is not observed yet, which its next reconcile ends whatever the verdict.

// checkEnvironmentOrder blocks a change until every cluster of the earlier environments is well, and has been healthy with its own edits
// of the same settings for the configured time, the soak. It reports a soak only if no cluster is behind or unhealthy, and then reports
// the soak that ends last.
func (e evaluation) checkEnvironmentOrder() Verdict {
	soak := proceed
	for _, earlier := range e.env.After {
		for _, other := range e.clustersIn(earlier) {
			if e.isPromotedFrom(other) {
				continue
			}
			since, verdict := e.findSoakStart(earlier, other)
			if verdict.Answer != Proceed {
				verdict.WaitsFor = []string{other.Cluster}
				return verdict
			}

			ready := since.Add(e.env.Soak)
			if e.Now.Before(ready) && ready.After(soak.Until) {
				soak = Verdict{
					Answer:   Wait,
					Until:    ready,
					WaitsFor: []string{other.Cluster},
					Reason: condition.Of(condition.ChangeSoaks,
						"environment", e.env.Name,
						"soak", e.env.Soak,
						"earlier", earlier,
						"ready", FormatTime(ready.In(e.env.zone())),
						"cluster", other.Cluster,
						"since", FormatTime(since.In(e.env.zone())),
					),
				}
			}
		}
	}
	return e.withLaterWait(soak)
}

// withLaterWait gives a soak the reason of the freeze or the closed window in which it ends. Its own would promise a start.
func (e evaluation) withLaterWait(soak Verdict) Verdict {
	if soak.Answer == Proceed {
		return soak
	}

	e.Now = soak.Until
	soak.Reason = condition.First(e.checkFreezes().Reason, e.checkWindows().Reason, soak.Reason)
	return soak
}

// isPromotedFrom reports whether the change was admitted, and a cluster of an earlier environment has not failed since. Newer commits
// for that cluster are then of no concern.
func (e evaluation) isPromotedFrom(earlier ClusterState) bool {
	isAdmitted := e.Begun && !e.AdmittedAt.IsZero()
	hasFailed := earlier.UnhealthyReason != "" || earlier.FailedAt.After(e.AdmittedAt)
	return isAdmitted && !hasFailed
}

// checkEarlierCluster blocks a change until a cluster of an earlier environment has it, and is healthy with it. edit says what
// it lacks, if that is known.
func (e evaluation) checkEarlierCluster(environment string, other ClusterState, edit string) Verdict {
	// The order has no short form: a commit status that also shows a confirmation ID has room only for what is wrong.
	order := condition.Long{Whole: e.env.Name + " comes after " + environment + ", and "}
	why := reasonSuffix(other.describeProblem())

	switch {
	case other.Unmanaged:
		return Verdict{
			Answer: Refuse,
			Reason: condition.Of(condition.EarlierUnmanaged, "order", order, "cluster", other.Cluster),
		}
	case !other.UpToDate && other.Paused:
		return Verdict{
			Answer: Wait,
			Reason: condition.Of(condition.OtherPaused, "order", order, "cluster", other.Cluster).Suffix(edit),
		}
	case !other.UpToDate:
		return Verdict{
			Answer: Wait,
			Reason: condition.Of(condition.EarlierLacksChange, "order", order, "cluster", other.Cluster, "why", condition.Long{Whole: why + edit, Short: why}),
		}
	case why != "", other.Healthy.IsZero():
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
	// Nothing spreads to a cluster that has failed with the change already, and its plan may be the repair.
	if e.Begun || e.hasFailedWithChange() || e.env.Name == "" {
		return proceed
	}

	for _, other := range e.clustersIn(e.env.Name) {
		if !other.hasFailedWithChange() {
			continue
		}

		how := "has the change and is not healthy with it"
		if !other.UpToDate && (other.Failed || !other.IsPartlyApplied) {
			how = "is stuck applying the change"
		}
		return Verdict{
			Answer:   Wait,
			WaitsFor: []string{other.Cluster},
			Reason: condition.Of(condition.NeighbourUnhealthy,
				"cluster", other.Cluster,
				"how", how,
				"why", reasonSuffix(other.describeProblem()),
				"environment", e.env.Name,
			),
		}
	}
	return proceed
}

// hasFailedWithChange reports whether the cluster is unhealthy with its current manifests, or could not finish its last change.
func (c ClusterState) hasFailedWithChange() bool {
	isUnhealthy := (c.UpToDate || c.IsPartlyApplied) && c.UnhealthyReason != ""
	return isUnhealthy || c.Failed
}

// isIdle reports whether the cluster's work is halted, paused, frozen or outside its window.
func (c ClusterState) isIdle() bool { return c.NeedsPerson || c.Blocker != "" }

func (c ClusterState) describeProblem() string { return cmp.Or(c.UnhealthyReason, c.Blocker) }

// checkPeersObserved blocks a new change until [evaluation.checkPeerHealth] knows all peers.
func (e evaluation) checkPeersObserved() Verdict {
	if e.Begun || e.env.Name == "" {
		return proceed
	}

	for _, other := range e.clustersIn(e.env.Name) {
		if other.Unobserved {
			return unobservedVerdict(other)
		}
	}
	return proceed
}

// unobservedVerdict makes a change wait for a cluster that may have failed or be at work, for all that the service knows. That cluster
// need not make progress, so it is not in [Verdict.WaitsFor].
func unobservedVerdict(other ClusterState) Verdict {
	return Verdict{Answer: Wait, Reason: condition.Of(condition.OtherUnobserved, "cluster", other.Cluster)}
}

// clustersIn returns the other clusters that belong to the named environment.
func (e evaluation) clustersIn(environment string) []ClusterState {
	return slices.DeleteFunc(slices.Clone(e.Others), func(o ClusterState) bool {
		return e.rules.EnvironmentFor(o.Path).Name != environment
	})
}

// checkConcurrency enforces the limits on how many clusters may change at the same time. A change that has begun and holds a slot
// can be blocked only by the quorum limit, which counts changes to etcd members, and only if it has newly become one.
func (e evaluation) checkConcurrency() Verdict {
	for _, limit := range e.concurrencyLimits() {
		if verdict := limit.check(); verdict.Answer != Proceed {
			return verdict
		}
	}
	return proceed
}

// A concurrencyLimit says how many clusters among some may change at the same time.
type concurrencyLimit struct {
	// most is zero if there is no limit.
	most  int
	among []ClusterState
	// counts reports whether a cluster counts against the limit.
	counts func(ClusterState) bool
	// description is the limit in a message, such as "2 clusters of prod".
	description string
}

// check blocks a change if the limit is reached, or may be.
func (l concurrencyLimit) check() Verdict {
	if l.most == 0 {
		return proceed
	}

	var busy []string
	var idle []ClusterState
	for _, other := range l.among {
		if other.Unobserved {
			return unobservedVerdict(other)
		}
		if !l.counts(other) {
			continue
		}

		busy = append(busy, other.Cluster)
		if other.isIdle() {
			idle = append(idle, other)
		}
	}
	if len(busy) < l.most {
		return proceed
	}

	names := strings.Join(busy, ", ")
	interrupted := slices.IndexFunc(idle, func(other ClusterState) bool { return !other.NeedsPerson && !other.Paused })
	paused := slices.IndexFunc(idle, func(other ClusterState) bool { return other.Paused })

	// A person must act only if no slot becomes free by itself.
	var reason condition.Condition
	switch {
	case len(idle) < len(busy):
		reason = condition.Of(condition.ClustersAtWork, "most", l.description, "busy", names)
	case interrupted >= 0:
		other := idle[interrupted]
		reason = condition.Of(condition.ClusterInterrupted, "most", l.description, "cluster", other.Cluster, "why", other.Blocker)
	case paused >= 0:
		order := condition.Long{Whole: "quorate.yaml allows " + l.description + " at a time, and "}
		reason = condition.Of(condition.OtherPaused, "order", order, "cluster", idle[paused].Cluster)
	default:
		reason = condition.Of(condition.ClustersStuck, "most", l.description, "busy", names, "cluster", busy[0])
	}
	return Verdict{Answer: Wait, WaitsFor: busy, Reason: reason}
}

// concurrencyLimits returns the limits under which the change still needs a slot.
func (e evaluation) concurrencyLimits() []concurrencyLimit {
	var limits []concurrencyLimit

	// A revert spreads no change, so it waits only for clusters that are at work.
	holdsSlot := func(other ClusterState) bool {
		letsRevertPass := e.Reverts && other.isIdle()
		return other.Slot != NoSlot && !letsRevertPass
	}

	// A peer that was interrupted continues first. Otherwise more clusters than the limit would be half changed.
	goesLast := !e.Begun && !e.Overridden && e.Slot == NoSlot
	goesFirst := func(peer ClusterState) bool { return holdsSlot(peer) || (peer.Begun && goesLast) }

	// A new change is checked even if its cluster has a slot, because a revert may have taken that beyond the limit.
	if e.Slot == NoSlot || !e.Begun {
		limits = append(limits,
			concurrencyLimit{
				most:        e.rules.MaxConcurrent,
				among:       e.Others,
				counts:      holdsSlot,
				description: formatCount(e.rules.MaxConcurrent, "cluster"),
			},
			concurrencyLimit{
				most:        e.env.MaxConcurrent,
				among:       e.clustersIn(e.env.Name),
				counts:      goesFirst,
				description: formatCount(e.env.MaxConcurrent, "cluster") + " of " + e.env.Name,
			},
		)
	}

	if e.NeededSlot == QuorumSlot && e.Slot != QuorumSlot {
		limits = append(limits, concurrencyLimit{
			most:        e.rules.MaxConcurrentQuorum,
			among:       e.Others,
			counts:      func(other ClusterState) bool { return other.Slot == QuorumSlot },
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
