package apply

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/monitor"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/internal/kube"
)

// A Checkpoint is the health of a cluster for which a run had nothing to do. [Watcher.Recheck] compares the cluster with it,
// without a request to AWS. It never changes.
type Checkpoint struct {
	// status is nil if the control plane was not observed.
	status      *controlplane.Status
	maintenance controlplane.MaintenancePolicy
	// nodesUnknown is set if Kubernetes did not answer.
	nodesUnknown bool
	// input and record are what summary was computed from. record is JSON, because a tracker modifies it.
	input   validation.Input
	record  []byte
	summary validation.Summary
}

// Checkpoint takes the input and the report of a run. The error says why the cluster needs a full reconcile at every check.
func (w Watcher) Checkpoint(ctx context.Context, in Input, report Report, nodesUnknown bool) (*Checkpoint, error) {
	c := &Checkpoint{maintenance: in.Maintenance, nodesUnknown: nodesUnknown, summary: report.Health}
	c.maintenance.Compacted = nil
	if s := report.Status; s != nil {
		if c.status = new(s.Compact()); !s.Ready() && s.Reached() || in.Maintenance.IsDue(*s) {
			return nil, errors.New("its control plane is not healthy, or etcd needs maintenance")
		}
	}
	if report.Health.Problem.Code != "" {
		return nil, errors.New("its nodes, pods or checks are not healthy")
	}
	if !report.Health.Observed {
		return c, nil
	}
	record, err := w.cfg.Records.Load(ctx)
	if err != nil {
		return nil, err
	}
	if record.Active {
		return nil, errors.New("a rollout is in progress")
	}
	c.input = w.newScope(in).ValidationInput()
	c.input.Proceeds = in.Paused.Code == "" // the checks count
	c.input.WantedAddons = nil
	c.input.StoredAddons = nil // the plan is empty, so they are the same
	c.record, err = json.Marshal(record)
	return c, err
}

// ErrUnreachable is what [Watcher.Recheck] wraps if Kubernetes has stopped answering.
var ErrUnreachable = errors.New("the Kubernetes API is unreachable")

// Recheck probes Kubernetes, etcd and the checks. The error says what is no longer as in the checkpoint; the report is then empty.
func (w Watcher) Recheck(ctx context.Context, c *Checkpoint, checks validation.Checks) (Report, error) {
	var nodes map[string]kube.Node
	var nodesErr error
	if w.cfg.Nodes != nil {
		nodes, nodesErr = w.cfg.Nodes.Nodes(ctx)
	}
	switch {
	case nodesErr != nil && !c.nodesUnknown:
		return Report{}, errors.Join(ErrUnreachable, nodesErr)
	case nodesErr == nil && c.nodesUnknown:
		return Report{}, errors.New("the Kubernetes API answers again")
	}
	for _, n := range nodes {
		if n.Marked || n.Tainted || n.SetAside || !n.Draining.IsZero() {
			return Report{}, errors.New("node " + n.Name + " is marked for replacement")
		}
	}
	if err := w.recheckWorkloads(ctx, c, nodes, checks); err != nil {
		return Report{}, err
	}
	if c.status == nil {
		return Report{Health: c.summary}, nil
	}
	s := controlplane.Observer{Etcd: w.etcd, Now: w.cfg.Now}.Refresh(ctx, *c.status, nodes, nodesErr).Compact()
	switch {
	case s.Ready() != c.status.Ready(), s.Reached() != c.status.Reached():
		return Report{}, errors.New("the health of the control plane has changed")
	case s.ClusterID("main") != c.status.ClusterID("main"):
		return Report{}, errors.New("the cluster ID of etcd has changed")
	case c.maintenance.IsDue(s):
		return Report{}, errors.New("etcd needs maintenance")
	}
	return Report{Status: &s, Etcd: s.Quorum(), Health: c.summary}, nil
}

func (w Watcher) recheckWorkloads(ctx context.Context, c *Checkpoint, nodes map[string]kube.Node, checks validation.Checks) error {
	if !c.summary.Observed {
		return nil
	}
	var record validation.Record
	if err := json.Unmarshal(c.record, &record); err != nil {
		return err
	}
	if w.cfg.Nodes == nil {
		return errors.New("there is no access to Kubernetes any more")
	}
	ctx, cancel := context.WithTimeout(ctx, monitor.Timeout)
	defer cancel()
	in := c.input
	in.At = w.cfg.Now()
	in.Nodes = nodes
	(&monitor.Monitor{Kubernetes: w.cfg.Nodes, Checks: checks}).ReadWorkloads(ctx, &in, record)
	if now := validation.Observe(record, in).Summarize(); now.Problem.Code != "" || !slices.Equal(now.Warnings, c.summary.Warnings) {
		return errors.New("the health of nodes, pods or checks has changed")
	}
	return nil
}
