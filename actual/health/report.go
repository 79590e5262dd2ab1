package health

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
)

// A State is the health of a cluster in one word.
type State string

// The states.
const (
	// Down means that the API fails or rejects writes, or that no worker is ready.
	Down State = "Down"
	// Unknown means that the cluster could not be observed, or that the observation is too old.
	Unknown State = "Unknown"
	// Degraded means that the cluster works, with less redundancy or with failing system pods.
	Degraded State = "Degraded"
	// Healthy means that nothing is wrong, apart from [Report.Pending].
	Healthy State = "Healthy"
)

// States lists them, the worst first.
func States() []State { return []State{Down, Unknown, Degraded, Healthy} }

// A Report is the health of one cluster at one moment. The zero value has not been observed.
type Report struct {
	State State `json:"state"`
	// Expected means that the state alarms no one. The cluster is being created, stopped, restored or deleted, its only
	// control-plane node is being replaced, or Quorate was never given credentials for it.
	Expected bool `json:"expected,omitempty"`
	// Findings are why it is not healthy, the worst first.
	Findings []condition.Condition `json:"findings,omitempty"`
	// Pending are the nodes and pods that are starting or being replaced. Each becomes a finding at its time limit.
	Pending []condition.Condition `json:"pending,omitempty"`
	// Etcd has the etcd clusters of which something is known, main first.
	Etcd       []Quorum  `json:"etcd,omitempty"`
	ObservedAt time.Time `json:"observedAt,omitzero"`
	// Starting is set from the creation, start or restore of a cluster until it is first healthy.
	Starting bool `json:"starting,omitempty"`
	// HasNewNodes is set if a node is failing, or has a failing system pod, whose instance the observation lacks.
	HasNewNodes bool `json:"-"`

	// hadAccess is set once the cluster has been observed with credentials for both etcd and Kubernetes.
	hadAccess bool
	// readyInstances are the young instances that have been ready nodes. Such an instance is not booting.
	readyInstances map[string]bool
}

// A Quorum counts the voting members of one etcd cluster.
type Quorum struct {
	Name     string `json:"name"`
	Voters   int    `json:"voters"`
	Healthy  int    `json:"healthy"`
	Majority int    `json:"majority"`
}

// Margin is how many more members may fail. It is negative if too few are known to be healthy.
func (q Quorum) Margin() int { return q.Healthy - q.Majority }

// Unobserved is the report on a cluster of which nothing is known.
func Unobserved(why condition.Condition, at time.Time) Report {
	return Report{State: Unknown, Findings: []condition.Condition{why}, ObservedAt: at}
}

// NeedsAttention reports that the cluster is not healthy, and that this is not expected.
func (r Report) NeedsAttention() bool { return r.State != Healthy && !r.Expected }

// IsSteady reports that the cluster is healthy, and that nothing is starting or being replaced.
func (r Report) IsSteady() bool { return r.State == Healthy && len(r.Pending) == 0 }

// OnlyLacksAccess reports that the only findings are missing credentials.
func (r Report) OnlyLacksAccess() bool {
	return len(r.Findings) > 0 && !slices.ContainsFunc(r.Findings, func(c condition.Condition) bool { return c.Code != condition.HealthNoAccess })
}

// IsAboutAccess reports that a finding is about Quorate's view of the cluster, and not about the cluster.
func IsAboutAccess(c condition.Condition) bool {
	return slices.Contains([]condition.Code{condition.HealthNoAccess, condition.HealthStale, condition.ClusterUnreachable}, c.Code)
}

// Why is the worst finding; zero if there is none.
func (r Report) Why() condition.Condition {
	if len(r.Findings) == 0 {
		return condition.Condition{}
	}
	return r.Findings[0]
}

// HasSameState reports that the state and the counts of etcd members are the same.
func (r Report) HasSameState(other Report) bool {
	return r.State == other.State && slices.Equal(r.Etcd, other.Etcd)
}

// HasSameFindings reports that only the wording and the times differ.
func (r Report) HasSameFindings(other Report) bool {
	return r.HasSameState(other) && slices.EqualFunc(r.Findings, other.Findings, condition.Condition.Same)
}

// Expire returns the report, or an unknown one if it is older than maxAge.
func (r Report) Expire(now time.Time, maxAge time.Duration) Report {
	if age := now.Sub(r.ObservedAt); age > maxAge {
		return Unobserved(condition.Of(condition.HealthStale, "age", age.Truncate(time.Second)).Begun(r.ObservedAt), r.ObservedAt)
	}
	return r
}

// find returns the same finding or pending item of this report; zero if it has none.
func find(list []condition.Condition, c condition.Condition) condition.Condition {
	if i := slices.IndexFunc(list, c.Same); i >= 0 {
		return list[i]
	}
	return condition.Condition{}
}
