package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// An EditLog is what a cluster's [edits.Record] says of its manifests at the head.
type EditLog struct {
	// Pending are the settings whose edits are not applied yet, and Edited is [edits.Record.Edited].
	Pending []edits.Setting
	Edited  map[edits.Setting]string
}

// proof is the stored form of a [rules.Proof].
type proof struct {
	// Of is the digest of the manifests that Pending was found for.
	Of           string                 `json:"of"`
	Pending      []edits.Setting        `json:"pending,omitempty"`
	AwaitsPerson bool                   `json:"awaitsPerson,omitempty"`
	Soaks        map[edits.Setting]soak `json:"soaks,omitempty"`
	Problem      string                 `json:"problem,omitempty"`
	IsTransient  bool                   `json:"transient,omitempty"`
}

// A soak is that of the last edit of one setting.
type soak struct {
	// Edit tells that edit from the one before. Since is when the cluster was first well with it, or zero.
	Edit  string    `json:"edit"`
	Since time.Time `json:"since,omitzero"`
}

// suspectFor is how long after its soak has begun an edit may be the cause of a failure, which then restarts that soak.
const suspectFor = 30 * 24 * time.Hour

// withOutcome returns the proof after a reconcile at a head. progress has the rest of that outcome, and hasFailed is set if it has ended
// the cluster's soak.
func (p proof) withOutcome(outcome Outcome, head string, progress progress, hasFailed bool, now time.Time) proof {
	p.Problem, p.IsTransient = outcome.UnhealthyReason, outcome.Transient
	if outcome.Stopped {
		p.Problem, p.IsTransient = "it is stopped", false
	}

	// A reconcile without a plan says nothing about the edits, but a failure counts.
	p.Soaks = maps.Clone(p.Soaks)
	for setting, old := range p.Soaks {
		if hasFailed && now.Sub(old.Since) < suspectFor {
			p.Soaks[setting] = soak{Edit: old.Edit}
		}
	}
	if outcome.Edits == nil {
		p.Of = ""
		if len(p.Soaks) == 0 {
			return proof{}
		}
		return p
	}

	p.Of, p.Pending, p.AwaitsPerson = head, outcome.Edits.Pending, outcome.AwaitsPerson
	soaks := map[edits.Setting]soak{}
	for setting, edit := range outcome.Edits.Edited {
		next := p.Soaks[setting]
		if next.Edit != edit {
			next = soak{Edit: edit}
		}
		if next.Since.IsZero() && p.Problem == "" && !progress.Failed {
			next.Since = now
		}
		soaks[setting] = next
	}

	p.Soaks = nil
	if len(soaks) > 0 {
		p.Soaks = soaks
	}
	return p
}

// describe returns the proof with regard to a cluster's manifests at the head.
func (p proof) describe(cluster Cluster) rules.Proof {
	if cluster.Digest == "" || p.Of != cluster.Digest {
		return rules.Proof{}
	}

	described := rules.Proof{
		IsKnown:      true,
		Pending:      p.Pending,
		AwaitsPerson: p.AwaitsPerson,
		Soaks:        map[edits.Setting]time.Time{},
		Problem:      p.Problem,
		IsTransient:  p.IsTransient,
	}
	for setting, soak := range p.Soaks {
		described.Soaks[setting] = soak.Since
	}
	return described
}

// isEquivalent reports whether two proofs lead to the same verdicts.
func (p proof) isEquivalent(q proof) bool {
	sameState := p.Of == q.Of && (p.Problem == "") == (q.Problem == "") && p.AwaitsPerson == q.AwaitsPerson
	return sameState && slices.Equal(p.Pending, q.Pending) && maps.Equal(p.Soaks, q.Soaks)
}
