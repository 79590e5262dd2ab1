package backstop

import (
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
)

// The delay after a refusal doubles from firstRefusalDelay up to maxRefusalDelay. IAM needs about a minute to apply a new policy.
const (
	firstRefusalDelay = time.Minute
	maxRefusalDelay   = time.Hour
)

// A Refusal records that AWS has refused a call for a node that was out of service.
//
// Auto Scaling has no dry run, so only another drain can show whether the cause is gone. Without a delay, a role that may not terminate
// instances would drain a node, return it, and drain it again at once, until an operator repairs the policy.
type Refusal struct {
	Reason condition.Condition `json:"reason"`
	// Manifests is the digest of the manifests at the time. A commit is tried at once, because it may be a revert.
	Manifests string        `json:"manifests"`
	At        time.Time     `json:"at"`
	Delay     time.Duration `json:"delay"`
}

// withAnother returns the record after another refusal.
func (r Refusal) withAnother(in input.Cluster, reason condition.Condition) Refusal {
	delay := min(max(2*r.Delay, firstRefusalDelay), maxRefusalDelay)
	return Refusal{Reason: reason, Manifests: in.Digest, At: in.At, Delay: delay}
}

// checkRetryDelay returns why no node may be taken out of service now, or zero.
func (r Refusal) checkRetryDelay(in input.Cluster) condition.Condition {
	retryAt := r.At.Add(r.Delay)
	if r.Manifests != in.Digest || !in.At.Before(retryAt) {
		return condition.Condition{}
	}
	return r.Reason.Suffix("; the node serves again, and Quorate retries at " + retryAt.UTC().Format("15:04 MST") + " or after a commit")
}
