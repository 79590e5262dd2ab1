package restoring

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// PlanInput is what a restore is planned from.
type PlanInput struct {
	// Cluster has the request. Want is the topology that the plan leads to.
	Cluster desired.Cluster
	Want    topology.Topology
	// KnownVolumes are the IDs of the cluster's etcd volumes by name, lost ones included.
	KnownVolumes map[string]string
	// Unlaunchable says for each group whose AMI is deregistered why it cannot launch an instance.
	Unlaunchable map[topology.Ref]condition.Condition
}

// AddToPlan takes the changes out of the plan that must wait for an active restore. If the restore has not started, it sets
// state.Next, and makes that the plan's first change. It refuses the plan if the restore cannot run.
func (r Restorer) AddToPlan(ctx context.Context, in PlanInput, state *restore.State, plan *diff.Plan) error {
	refusal := state.FindConflict(*plan, in.Want, in.Cluster.Policy.Stopped)
	plan.Changes = restore.ListCompatibleChanges(*plan)

	if state.Requested && !refusal.IsSet() {
		var err error
		if state.Next, refusal, err = r.buildRestore(ctx, in, *state); err != nil {
			return err
		}
	}

	switch {
	case refusal.IsSet():
		plan.Refuse(restore.Ref(in.Cluster.Name), refusal)
	case state.Requested:
		plan.Changes = slices.Insert(plan.Changes, 0, state.Next.Change(in.Cluster.Name))
	}
	return nil
}

// buildRestore returns the requested restore with a backup for each etcd cluster, or why it is refused.
func (r Restorer) buildRestore(
	ctx context.Context, in PlanInput, state restore.State,
) (next restore.Restore, refusal condition.Condition, err error) {
	next = restore.New(in.Want)
	next.Request = in.Cluster.Policy.Restore.Text
	next.Confirmation = state.Confirmation
	next.OldVolumes = slices.Sorted(maps.Values(in.KnownVolumes))

	for _, etcd := range next.EtcdClusters() {
		backup := state.Main // the confirmation covers this backup, so it must not be chosen again
		if etcd != "main" {
			choice, err := r.chooseBackup(ctx, in.Cluster, etcd)
			if err != nil {
				return restore.Restore{}, condition.Condition{}, err
			}
			if choice.refusal.IsSet() {
				return restore.Restore{}, choice.refusal, nil
			}
			backup = choice.backup
		}

		backup.EtcdVersion = restore.FindEtcdVersion(in.Want, in.Cluster.ConfigBase, backup.Store)
		next.Backups = append(next.Backups, backup)
	}

	// These failures are certain. They are therefore no part of the preflight, which a user can override.
	if image := in.Cluster.CustomEtcdImage(); image != "" {
		return restore.Restore{}, condition.Of(condition.RestoreCustomImage, "image", image), nil
	}
	if why := restore.FindLostMajority(in.Want, in.Unlaunchable); why.IsSet() {
		return restore.Restore{}, why, nil
	}
	return next, condition.Condition{}, nil
}

// Preflight checks that a restore can finish: a majority of the control-plane groups can be stopped and launch with new volumes, and
// etcd-manager can restore the backups. A problem in a minority of the zones is only a warning. The zero restore has no findings.
func (r Restorer) Preflight(
	ctx context.Context, cluster desired.Cluster, observed actual.State, next restore.Restore,
) (preflight.Findings, error) {
	if next.Request == "" {
		return preflight.Findings{}, nil
	}

	var found preflight.Findings
	problems := map[topology.Ref]condition.Condition{}
	for _, group := range topology.ControlPlaneGroups(cluster.Topology) {
		launch, err := r.CheckChanges(ctx, preflight.Input{
			Cluster:   cluster.Name,
			Region:    cluster.Region,
			Changes:   listLaunchChanges(cluster.Topology, group, next.Volumes),
			Want:      cluster.Topology,
			Have:      observed,
			Restarted: group,
		})
		if err != nil {
			return preflight.Findings{}, fmt.Errorf("check whether %s can launch: %w", group.Ref(), err)
		}

		found.Warnings = append(found.Warnings, launch.Warnings...)
		if len(launch.Problems) > 0 {
			why := launch.Problems[0].Reason
			problems[group.Ref()] = why
			found.Warnings = append(found.Warnings, group.Ref().String()+" would not start after the restore: "+why.Cause())
		}
	}

	refusal := restore.FindLostMajority(cluster.Topology, problems)
	for _, backup := range next.Backups {
		refusal = condition.First(refusal, restore.CheckEtcdutl(cluster.Topology, backup))
	}
	if refusal.IsSet() {
		found.Problems = []preflight.Finding{{Ref: restore.Ref(cluster.Name), Reason: refusal}}
	}
	return found, nil
}

// listLaunchChanges returns changes that make the preflight check all that a group needs to start: its launch template, and the
// new volumes in its zone.
func listLaunchChanges(want topology.Topology, group topology.AutoScalingGroup, volumes []topology.Volume) []preflight.Change {
	template, _ := want.Get(group.LaunchTemplate)
	changes := []preflight.Change{{
		Ref:    group.LaunchTemplate,
		Want:   template,
		Have:   template,
		Fields: []string{"image", "instanceType", "blockDevices"},
	}}

	for _, volume := range volumes {
		if slices.Contains(group.Zones, volume.Zone) {
			changes = append(changes, preflight.Change{Ref: volume.Ref(), Want: volume})
		}
	}
	return changes
}

// SeparateInput is the cluster whose plan waits for the rules.
type SeparateInput struct {
	Cluster  desired.Cluster
	Observed actual.State
	// SkipPreflight is set if a user has overridden the preflight of the plan.
	SkipPreflight bool
}

// Separate lets the requested restore start without the rest of the plan, if the control plane can start again as it is. It then
// sets state.Alone. The caller has checked [restore.Restore.CanRunAlone].
func (r Restorer) Separate(ctx context.Context, in SeparateInput, state *restore.State) error {
	if in.Cluster.StoredEtcdImage() != "" {
		return nil // the nodes would boot with the image that the rest of the plan removes
	}

	cluster := in.Cluster
	cluster.Topology = in.Observed.Topology
	asFound := state.Next.AsFound(cluster.Topology, cluster.ConfigBase)

	if !in.SkipPreflight {
		found, err := r.Preflight(ctx, cluster, in.Observed, asFound)
		if err != nil {
			return fmt.Errorf("check the restore without the rest of the plan: %w", err)
		}
		if len(found.Problems) > 0 {
			return nil
		}
	}

	state.Next = asFound
	state.Alone = true
	return nil
}
