package web

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/view/rollouts"
	"github.com/quorate/quorate/topology"
)

// A Warning is a condition of a repository that stops no reconcile.
type Warning struct {
	Code    condition.Code `json:"code"`
	Message string         `json:"message"`
	Remedy  string         `json:"remedy"`
}

// A Worker is one instance of a worker group.
type Worker struct {
	Instance string `json:"instance"`
	Zone     string `json:"zone"`
	Type     string `json:"type,omitempty"`
	// Kubernetes is the version in its launch template; empty if that is unknown.
	Kubernetes string    `json:"kubernetes,omitempty"`
	Launched   time.Time `json:"launched,omitzero"`
	// State is Auto Scaling's lifecycle state, such as InService, or Detached while a replacement starts beside it.
	State string `json:"state"`
	// Outdated instances are to be replaced.
	Outdated bool `json:"outdated"`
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
	if len(c.Rollouts) > 0 && (c.Rollouts[0].Open() || c.Rollouts[0].State == rollouts.Halted && c.State != condition.Ready) {
		return &c.Rollouts[0]
	}
	return nil
}

// listWorkers lists the instances of a group, without those in its warm pool.
func listWorkers(group topology.Ref, instances []topology.Instance, outdated []render.Going) (workers []Worker) {
	for _, m := range instances {
		if m.Group != group && m.Detached != group || m.Warm() {
			continue
		}
		w := Worker{Instance: m.ID, Zone: m.Zone, Type: m.InstanceType, Kubernetes: strings.TrimPrefix(m.KubernetesVersion, "v"), Launched: m.Launched, State: cmp.Or(m.Lifecycle, m.State)}
		if m.Detached == group {
			w.State = "Detached"
		}
		w.Outdated = slices.ContainsFunc(outdated, func(g render.Going) bool { return g.ID == m.ID })
		workers = append(workers, w)
	}
	return workers
}
