package web

import (
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// A Warning is a condition of a repository that stops no reconcile.
type Warning struct {
	Code    condition.Code `json:"code"`
	Message string         `json:"message"`
	Remedy  string         `json:"remedy"`
}

// SetRollouts shows the rollouts of a cluster, newest first. The board keeps the slice.
func (b *Board) SetRollouts(cluster string, records []rollouts.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rollouts[cluster] = records
	b.change()
}

// SetAuditFailure shows why the audit log of a repository cannot be pushed; the zero condition clears it. The repository's
// name is empty if the service watches only one.
func (b *Board) SetAuditFailure(repository string, why condition.Condition) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before, failed := b.auditFailures[repository]
	switch now := (Warning{why.Code, why.Cause(), why.Remedy()}); {
	case why.Code == "" && failed:
		delete(b.auditFailures, repository)
	case why.Code != "" && now != before:
		b.auditFailures[repository] = now
	default:
		return
	}
	b.change()
}

// ActiveRollout is nil unless the latest rollout has no result yet, or has halted.
func (c Cluster) ActiveRollout() *rollouts.Record {
	if len(c.Rollouts) > 0 && (c.Rollouts[0].Open() || c.Rollouts[0].State == rollouts.Halted && !c.Applied) {
		return &c.Rollouts[0]
	}
	return nil
}
