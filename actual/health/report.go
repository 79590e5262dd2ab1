package health

import (
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A State is the health of a cluster in one word.
type State string

// The states.
const (
	// Down means that the API fails or rejects writes, or that no worker is ready.
	Down State = "Down"
	// Unknown means that the cluster could not be observed, or that the observation is too old.
	Unknown State = "Unknown"
	// Degraded means that the cluster works, with less redundancy, failing system pods, or damage from a change.
	Degraded State = "Degraded"
	// Healthy means that nothing is wrong, apart from nodes and pods that are starting or being replaced on schedule.
	Healthy State = "Healthy"
)

// States returns all states, from worst to best.
func States() []State { return []State{Down, Unknown, Degraded, Healthy} }

// A Report is the health of one cluster at one point in time. The zero value means that the cluster has not been observed.
type Report struct {
	State State `json:"state"`
	// Expected is true if an unhealthy state should not raise an alert. That is the case while the cluster is being created,
	// stopped, restored or deleted, while its only control-plane node is being replaced, and if Quorate was never given
	// credentials for it.
	Expected bool `json:"expected,omitempty"`
	// Findings are the reasons why the cluster is not healthy, worst first. One finding counts all cases of a problem.
	Findings []condition.Condition `json:"findings,omitempty"`
	// Pending are the nodes and pods that are starting or being replaced. Each moves to Findings if it takes too long.
	Pending []condition.Condition `json:"pending,omitempty"`
	// Etcd has the member counts of the observed etcd clusters, main first.
	Etcd       []Quorum  `json:"etcd,omitempty"`
	ObservedAt time.Time `json:"observedAt,omitzero"`
	// Starting is set from the creation, start or restore of a cluster until it is first healthy.
	Starting bool `json:"starting,omitempty"`
	// Workers is the number of nodes that the cluster should have outside its control plane.
	Workers int `json:"-"`
	// HasNewNodes is set if a node whose instance is not in the observation is failing, or has a failing system pod.
	HasNewNodes bool `json:"-"`
	// FailedJoins is to be stored, and given back in the previous report after a restart. It is nil until the nodes were read.
	FailedJoins FailedJoinsByGroup `json:"-"`
	// Census is zero unless this process has made the observation.
	Census Census `json:"-"`

	// history has the findings as they were before they were summed up.
	history history
	// hadAccess is set once the cluster has been observed with credentials for both etcd and Kubernetes.
	hadAccess bool
	// readyInstances has the IDs of the recently launched instances that have been ready at some point, and so are no longer
	// booting.
	readyInstances map[string]bool
	// workingCounts has, for each recently launched instance, the number of observations in which its node worked.
	workingCounts map[string]int
	// expectsWorker is set from when a worker is ready until no group wants one.
	expectsWorker bool
	// shortSince has, for each group with fewer working nodes than it wants, since when no new one has become Ready.
	shortSince map[topology.Ref]time.Time
	// joinAttempts has one instance of each group that is waiting for a node.
	joinAttempts map[topology.Ref]joinAttempt
	// downZones are the zones of control-plane nodes for which AWS last reported an outage.
	downZones []string
	// routes are the default routes as AWS last reported them.
	routes actual.DefaultRoutes
}

// A Quorum counts the voting members of one etcd cluster.
type Quorum struct {
	Name     string `json:"name"`
	Voters   int    `json:"voters"`
	Healthy  int    `json:"healthy"`
	Majority int    `json:"majority"`
}

// Margin returns how many more members can fail without losing quorum. It is negative if too few are known to be healthy.
func (q Quorum) Margin() int { return q.Healthy - q.Majority }

// Unobserved returns a report with the state Unknown and the given reason.
func Unobserved(why condition.Condition, at time.Time) Report {
	return Report{State: Unknown, Findings: []condition.Condition{why}, ObservedAt: at}
}

// WithUnknown is like [Unobserved], and keeps what the next assessment must know of this report.
func (r Report) WithUnknown(why condition.Condition, at time.Time) Report {
	r.State = Unknown
	r.Expected = false
	r.Findings = []condition.Condition{why}
	r.Pending = nil
	r.Etcd = nil
	r.Census = Census{}
	r.ObservedAt = at
	return r
}

// NeedsAttention reports whether the cluster is unexpectedly not healthy.
func (r Report) NeedsAttention() bool { return r.State != Healthy && !r.Expected }

// IsSteady reports whether the cluster is healthy and nothing is starting or being replaced.
func (r Report) IsSteady() bool { return r.State == Healthy && len(r.Pending) == 0 }

// OnlyLacksAccess reports whether there are findings and all of them are about missing credentials.
func (r Report) OnlyLacksAccess() bool {
	isOtherProblem := func(c condition.Condition) bool { return !c.Is(condition.HealthNoAccess) }
	return len(r.Findings) > 0 && !slices.ContainsFunc(r.Findings, isOtherProblem)
}

// IsUnmonitored reports whether the health is unknown only because Quorate was never given credentials.
func (r Report) IsUnmonitored() bool { return r.Expected && r.OnlyLacksAccess() }

// IsAboutAccess reports whether a finding is about Quorate's ability to observe the cluster rather than about the cluster
// itself.
func IsAboutAccess(c condition.Condition) bool {
	return c.Is(condition.HealthNoAccess, condition.HealthStale, condition.ClusterUnreachable)
}

// AreAboutWorkers reports whether all findings are about workers, which any cluster loses now and then.
func AreAboutWorkers(findings []condition.Condition) bool {
	return !slices.ContainsFunc(findings, func(c condition.Condition) bool { return !IsAboutWorkers(c) })
}

// IsAboutWorkers reports whether a finding says that workers are down or missing.
func IsAboutWorkers(c condition.Condition) bool {
	return c.Is(condition.WorkerDown, condition.WorkersMissing)
}

// CountFailedWorkers counts the workers that are down or missing, without those that are starting or being replaced on schedule.
func (r Report) CountFailedWorkers() (count int) {
	for _, finding := range r.Findings {
		if IsAboutWorkers(finding) {
			count += finding.Count()
		}
	}
	return count
}

// WorstFinding returns the worst finding, or zero if there is none.
func (r Report) WorstFinding() condition.Condition {
	if len(r.Findings) == 0 {
		return condition.Condition{}
	}
	return r.Findings[0]
}

// HasSameState reports whether both reports have the same state and etcd member counts.
func (r Report) HasSameState(other Report) bool {
	return r.State == other.State && slices.Equal(r.Etcd, other.Etcd)
}

// HasSameFindings reports whether both reports have the same state and findings, ignoring wording and times.
func (r Report) HasSameFindings(other Report) bool {
	isSameCase := func(a, b condition.Case) bool { return a.About == b.About }
	isSame := func(a, b condition.Condition) bool {
		return a.IsSame(b) && slices.EqualFunc(a.Cases, b.Cases, isSameCase)
	}
	return r.HasSameState(other) && slices.EqualFunc(r.Findings, other.Findings, isSame)
}

// Expire returns the report, or an unknown one if it is older than maxAge.
func (r Report) Expire(now time.Time, maxAge time.Duration) Report {
	age := now.Sub(r.ObservedAt)
	if age <= maxAge {
		return r
	}

	stale := condition.Of(condition.HealthStale, "age", age.Truncate(time.Second))
	return Unobserved(stale.WithSince(r.ObservedAt), r.ObservedAt)
}

// A Verdict answers the question of quorate check: does the cluster work, with everything that it should have? Its values complete
// the sentence "The cluster is …".
type Verdict string

// The verdicts.
const (
	VerdictHealthy Verdict = "healthy"
	// VerdictStopped means that the cluster is scaled to zero, as its manifests ask.
	VerdictStopped Verdict = "stopped"
	// VerdictDeleted means that the deletion which its manifests ask for has finished.
	VerdictDeleted Verdict = "deleted"
	// VerdictNotReady means that nothing is wrong, but nodes or pods are still starting or being replaced.
	VerdictNotReady Verdict = "not ready"
	VerdictDegraded Verdict = "degraded"
	VerdictDown     Verdict = "down"
	VerdictUnknown  Verdict = "not known to be healthy"
)

// Verdict sums the report up. Unlike [Report.NeedsAttention], it does not excuse a cluster that is being created, restored or
// rolled: those who wait for a cluster need to know when that is over.
func (r Report) Verdict() Verdict {
	switch {
	case r.IsSteady():
		return VerdictHealthy
	case r.State == Healthy:
		return VerdictNotReady
	case r.WorstFinding().Is(condition.ClusterStopped):
		return VerdictStopped
	case r.WorstFinding().Is(condition.ClusterDeleted):
		return VerdictDeleted
	case r.State == Degraded:
		return VerdictDegraded
	case r.State == Down:
		return VerdictDown
	}
	return VerdictUnknown
}

// IsGood reports whether the cluster is as it should be: healthy, or stopped on purpose.
func (v Verdict) IsGood() bool { return v == VerdictHealthy || v == VerdictStopped }
