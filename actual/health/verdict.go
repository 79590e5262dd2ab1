package health

import "github.com/quorate/quorate/internal/condition"

// A Verdict answers the question of quorate check: does the cluster work, with everything that it should have? Its values complete
// the sentence "The cluster is …".
type Verdict string

// The verdicts.
const (
	VerdictHealthy Verdict = "healthy"
	// VerdictStopped means that the cluster is scaled to zero, as its manifests ask.
	VerdictStopped Verdict = "stopped"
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
	case r.State == Degraded:
		return VerdictDegraded
	case r.State == Down:
		return VerdictDown
	}
	return VerdictUnknown
}

// IsGood reports whether the cluster is as it should be: healthy, or stopped on purpose.
func (v Verdict) IsGood() bool { return v == VerdictHealthy || v == VerdictStopped }
