package planning

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/records"
)

// applyDriftPolicy sets the drift report, and removes from the plan the drift that the cluster's policy says to report rather
// than correct.
func (d *draft) applyDriftPolicy(ctx context.Context, open records.Store) error {
	cluster := d.manifests
	if !d.Compared || cluster.ConfigBase == "" {
		return nil
	}

	tracker := d.opts.Drift
	if tracker == nil {
		store, err := open(ctx, cluster)
		if err != nil {
			return fmt.Errorf("open the state store: %w", err)
		}
		tracker = &drift.Tracker{Role: drift.Preview, Store: drift.NewStateStore(store)}
	}

	cluster.SecretsDigest = d.Cluster.SecretsDigest
	cluster.Topology = d.Cluster.Topology
	in := drift.Input{
		Cluster:       cluster,
		Have:          d.State.Topology,
		IDs:           d.State.Bindings,
		Plan:          d.Plan,
		Capacities:    d.State.Facts.Desired,
		Marks:         d.State.Facts.Marks,
		Replan:        d.replan,
		ImageName:     func(template topology.Ref, ami string) string { return d.Images.NameOf(template, ami, d.State) },
		Requested:     listRequestedResources(d.Planned),
		RolledBack:    d.Input(cluster).ListRolledBack(),
		NeverApplied:  !d.wasApplied(),
		Confirmations: d.Confirmations,
		Now:           d.At,
	}

	// A plan-only service has a separate history, so the service that applies would reject its confirmation IDs.
	if d.opts.PlanOnly {
		in.NeverApplied = true
		in.Confirmations = nil
	}

	plan, report, err := tracker.Evaluate(ctx, in)
	if err != nil {
		return err
	}

	report.KopsEdits = tracker.FindKopsEdits(in, report)
	report.Paused = d.Cluster.Policy.Paused != ""
	report.PausedBy = d.Cluster.Policy.PausedBy
	d.Plan = plan
	d.Drift = &report
	d.Cluster.Topology = withReportedDrift(d.Cluster.Topology, plan, report)
	return nil
}

// listRequestedResources returns the resources whose changes are not drift, because they are needed to restore etcd, to recreate
// resources whose loss a user has confirmed, for quorate.dev/replace-volume, to take up a rotated key, or to finish a change of tags.
// Nor are the files that a rollback has restored.
func listRequestedResources(planned Planned) []topology.Ref {
	var refs []topology.Ref
	var neededByRestore map[topology.Ref]bool
	if planned.Restore.IsActive() {
		refs = restore.ListResources(planned.Cluster.Topology)
		neededByRestore = restore.FindNeededResources(planned.Cluster.Topology)
	}

	mayRebuild := planned.Restore.IsActive() || len(planned.Identity.GivenUp) > 0
	hasLostVPC := len(topology.Of[topology.SecurityGroup](planned.State.Topology)) == 0 // they are deleted with the VPC

	for _, change := range planned.Plan.Changes {
		isLost := hasLostVPC || change.Ref.Kind == topology.KindVolume
		mayCreate := (mayRebuild && isLost) || neededByRestore[change.Ref]
		rebuilds := change.Effect == diff.Create && mayCreate
		replacesVolume := change.Member != nil && change.Has("id")
		recovers := change.RestoresEtcd() || replacesVolume || rebuilds

		if recovers || change.RestoresChannel() {
			refs = append(refs, change.Ref)
		}
	}
	return slices.Concat(refs, planned.Cluster.ChangedSecrets, planned.listRestoredFiles())
}

// noteChangedSecrets explains why the plan creates keysets and secrets that the state store already has.
func (d *draft) noteChangedSecrets() {
	const text = "it has changed in the state store, and is not overwritten; Quorate records its public part, " +
		"and then plans the replacement of the nodes that use it"

	for _, secret := range d.Cluster.ChangedSecrets {
		if d.Plan.Change(secret).Effect == diff.Create {
			d.Plan.Notes = append(d.Plan.Notes, diff.Note{Ref: secret, Text: text})
		}
	}
}

// withReportedDrift returns the desired topology with AWS's current values wherever drift is only reported. Otherwise steps would
// wait for corrections that are never made.
func withReportedDrift(want topology.Topology, plan diff.Plan, report drift.Report) topology.Topology {
	blocked := diff.Plan{Changes: report.Blocked}
	if blocked.Empty() {
		return want
	}

	var resources []topology.Resource
	for ref, resource := range want.All() {
		if change := blocked.Change(ref); change.Want != nil && change.Have != nil {
			resource = change.Have
			if rest := plan.Change(ref); rest.Want != nil {
				resource = rest.Want
			}
		}
		resources = append(resources, resource)
	}

	merged, err := topology.New(resources...)
	if err != nil {
		return want // a drifted resource refers to one that is not desired, so steps have to wait for the correction
	}
	return merged
}

// ReportedDrift describes the drift that waits for a commit or a confirmation, or else the edits made with kops that the plan has yet
// to undo. It returns the zero condition if there is neither.
func (p Planned) ReportedDrift() condition.Condition {
	if p.Drift == nil {
		return condition.Condition{}
	}
	if p.Drift.CountConfirmable() == 0 {
		return p.Drift.DescribeKopsEdits()
	}
	return p.Drift.Condition(p.Cluster.Name).WithSince(p.Drift.Oldest())
}
