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

// A Checkpoint records the health of a cluster after a run that had nothing to do. [Watcher.Recheck] compares the cluster with
// the checkpoint, without calling AWS. A Checkpoint is immutable.
type Checkpoint struct {
	// status is nil if the control plane was not observed.
	status      *controlplane.Status
	maintenance controlplane.MaintenancePolicy
	// nodesUnknown is set if Kubernetes did not answer.
	nodesUnknown bool
	// summary is the health of nodes, pods and the user's checks. It was computed from input and from record, the stored state of
	// the latest rollout. record is kept as JSON, because [validation.Observe] modifies the record it gets.
	input   validation.Input
	record  []byte
	summary validation.Summary
}

// Checkpoint builds a checkpoint from the input and the report of a run. It returns an error if such a comparison cannot replace
// a full reconcile: the cluster is unhealthy, etcd needs maintenance, or a rollout is in progress.
func (w Watcher) Checkpoint(ctx context.Context, in Input, report Report, nodesUnknown bool) (*Checkpoint, error) {
	c := &Checkpoint{maintenance: in.Maintenance, nodesUnknown: nodesUnknown, summary: report.Health}
	c.maintenance.Compacted = nil
	if s := report.Status; s != nil {
		c.status = new(s.Compact())
		isUnhealthy := !s.Ready() && s.HasHealthyMember()
		if isUnhealthy || in.Maintenance.IsDue(*s) {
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
	c.input.AppliesPlan = in.Paused.Code == "" // evaluate the user's checks unless the cluster is paused
	c.input.WantedAddons = nil
	c.input.StoredAddons = nil // the plan is empty, so the stored addons are the wanted ones
	c.record, err = json.Marshal(record)
	return c, err
}

// ErrUnreachable is wrapped by the error of [Watcher.Recheck] if the Kubernetes API has stopped answering.
var ErrUnreachable = errors.New("the Kubernetes API is unreachable")

// Recheck probes Kubernetes, etcd and the user's checks. If anything differs from the checkpoint, it returns an empty report
// and an error that describes the difference.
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
		if isMarkedForReplacement(n) {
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
	case s.Ready() != c.status.Ready(), s.HasHealthyMember() != c.status.HasHealthyMember():
		return Report{}, errors.New("the health of the control plane has changed")
	case s.ClusterID("main") != c.status.ClusterID("main"):
		return Report{}, errors.New("the cluster ID of etcd has changed")
	case c.maintenance.IsDue(s):
		return Report{}, errors.New("etcd needs maintenance")
	}
	return Report{Status: &s, Etcd: s.Quorum(), Health: c.summary}, nil
}

// isMarkedForReplacement reports whether the node is flagged as needing an update, has Quorate's taint, or has a drain that is in
// progress or postponed.
func isMarkedForReplacement(n kube.Node) bool {
	isBeingDrained := n.DrainPostponed || !n.Draining.IsZero()
	return n.NeedsUpdate || n.Tainted || isBeingDrained
}

// recheckWorkloads returns an error if the health of nodes, pods or checks differs from the checkpoint.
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
	current := validation.Observe(record, in).Summarize()
	if current.Problem.Code != "" || !slices.Equal(current.Warnings, c.summary.Warnings) {
		return errors.New("the health of nodes, pods or checks has changed")
	}
	return nil
}
