package promotion

import (
	"time"

	"github.com/quorate/quorate/diff"
)

// progress records how far a cluster has got with applying its manifests.
type progress struct {
	// Digest identifies the manifests that were last applied completely.
	Digest string `json:"digest,omitempty"`

	// Healthy is when the cluster became healthy with its applied manifests. It starts the soak, the time that later environments
	// must wait before they get the change.
	Healthy time.Time `json:"healthySince,omitzero"`
	// UnhealthyReason explains why the cluster is unhealthy. UnhealthySince is when it became unhealthy.
	UnhealthyReason string    `json:"unhealthyReason,omitempty"`
	UnhealthySince  time.Time `json:"unhealthySince,omitzero"`

	// Busy is the digest of the manifests that are being applied. It is empty once nothing is left to do.
	Busy string `json:"applyingDigest,omitempty"`
	// Risk is the highest risk of any plan since the cluster became busy.
	Risk diff.Risk `json:"risk,omitempty"`
	// Halted is true if the change in progress is stuck.
	Halted bool `json:"halted,omitempty"`
}

// An Outcome is the result of one reconcile of a cluster.
type Outcome struct {
	Cluster, Digest string
	// Applied is true if nothing is left to change. Converged is true if the cluster also works.
	Applied, Converged bool
	// Halted is true if the change cannot continue without intervention.
	Halted bool
	// UnhealthyReason explains why the cluster does not count as healthy. It is empty for a healthy cluster.
	UnhealthyReason string
	// Transient is true if UnhealthyReason is expected to clear by itself, such as booting instances or an unreachable AWS API.
	Transient bool
}

// Record stores the outcome of a reconcile. It returns the blocked clusters that may be able to proceed now, which the caller
// must reconcile again.
func (p *Promotion) Record(outcome Outcome) []string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.isCurrent(outcome.Cluster, outcome.Digest) {
		return nil // the manifests have changed since this reconcile began
	}

	before := p.progress[outcome.Cluster]
	updated := before.withOutcome(outcome, time.Now().UTC().Round(0))
	p.setProgress(outcome.Cluster, updated)

	if updated.isEquivalentForOthers(before) {
		return nil
	}
	return p.unblockAllExcept(outcome.Cluster)
}

// isEquivalentForOthers reports whether p and q lead to the same verdicts for all other clusters.
func (p progress) isEquivalentForOthers(q progress) bool {
	sameHealth := (p.UnhealthyReason == "") == (q.UnhealthyReason == "") && p.Healthy.Equal(q.Healthy)
	sameActivity := (p.Busy == "") == (q.Busy == "") && p.Halted == q.Halted
	return p.Digest == q.Digest && sameHealth && sameActivity
}

// maxTransientDuration is how long a transient problem may last before the soak restarts. It is twice the time that kops allows
// an instance to boot.
const maxTransientDuration = 30 * time.Minute

// withOutcome returns the progress after a reconcile that ended with outcome at the time now.
func (p progress) withOutcome(outcome Outcome, now time.Time) progress {
	if outcome.Applied {
		if p.Digest != outcome.Digest {
			p.Healthy = time.Time{} // new manifests restart the soak
		}
		p.Digest = outcome.Digest
		p.Busy = ""
		p.Risk = diff.RiskNothing
	}
	p.Halted = p.Busy != "" && outcome.Halted

	unhealthyReason := outcome.UnhealthyReason
	if p.Digest != outcome.Digest && !p.Halted {
		unhealthyReason = "" // disruption is expected while a change is in progress
	}
	if unhealthyReason != "" && p.UnhealthyReason == "" {
		p.UnhealthySince = now
	}

	// A short and transient problem does not restart the soak.
	lastedTooLong := !p.UnhealthySince.IsZero() && now.Sub(p.UnhealthySince) > maxTransientDuration
	if lastedTooLong || (unhealthyReason != "" && !outcome.Transient) {
		p.Healthy = time.Time{}
	}

	p.UnhealthyReason = unhealthyReason
	if unhealthyReason == "" {
		p.UnhealthySince = time.Time{}
	}
	if outcome.Converged && unhealthyReason == "" && p.Healthy.IsZero() {
		p.Healthy = now
	}
	return p
}
