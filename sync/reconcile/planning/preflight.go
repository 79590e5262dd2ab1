package planning

import (
	"context"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// runPreflight finds changes that AWS is certain to reject, irreversible changes without a good backup, and problems that would
// keep an etcd restore from finishing. It skips an empty plan, and resources that Quorate has already created.
func (p Planner) runPreflight(ctx context.Context, planned *draft) (preflight.Findings, error) {
	ofRestore, err := p.Restorer().Preflight(ctx, planned.Cluster, planned.State, planned.Restore.Next)
	if err != nil {
		return preflight.Findings{}, err
	}

	changes := slices.DeleteFunc(toPreflightChanges(planned.Plan), func(change preflight.Change) bool {
		return change.Have == nil && planned.Identity.Identity.Created[change.Ref].ID != ""
	})
	if len(changes) == 0 {
		return ofRestore, nil
	}

	ofChanges, err := p.Preflight(ctx, preflight.Input{
		Cluster:    planned.manifests.Name,
		Region:     planned.manifests.Region,
		Changes:    changes,
		Want:       planned.Cluster.Topology,
		Have:       planned.State,
		SlowStarts: listSlowStarts(planned.Planned),
	})
	if err != nil {
		return preflight.Findings{}, err
	}

	ofBackups := p.checkBackups(ctx, planned.manifests, planned.Planned)
	return preflight.Findings{
		Problems:  slices.Concat(ofChanges.Problems, ofRestore.Problems, ofBackups),
		Warnings:  slices.Concat(ofChanges.Warnings, ofRestore.Warnings),
		SurgeRoom: ofChanges.SurgeRoom,
	}, nil
}

// listSlowStarts returns the groups whose surge would grow beyond one instance in all, if there is room for that. It includes those that
// roll only once an addon has marked their nodes.
func listSlowStarts(planned Planned) (groups []topology.Ref) {
	workers := 0
	for _, change := range planned.Plan.WithLaterRolls().Changes {
		if want, _ := change.Want.(topology.AutoScalingGroup); change.Effect == diff.Roll && planned.Cluster.Rolling[change.Ref].SlowStart {
			groups = append(groups, change.Ref)
			workers += max(planned.State.SizeOf(change.Ref), want.Min)
		}
	}

	if workers <= 1 {
		return nil
	}
	return groups
}

// enforcePreflight refuses the changes that have a problem, which blocks the whole plan, unless a user overrides that with
// quorate.dev/confirm.
func (d *draft) enforcePreflight(problems []preflight.Finding) {
	if len(problems) == 0 {
		return
	}

	// An override covers these manifests and these kinds of problems. It does not name resources, because the resource that a
	// problem is reported for changes during a rollout.
	var items []string
	reasons := map[topology.Ref][]condition.Condition{}
	for _, problem := range problems {
		items = append(items, d.SpecDigest+" "+string(problem.Reason.MessageID))
		reasons[problem.Ref] = append(reasons[problem.Ref], problem.Reason)
	}
	slices.Sort(items)
	items = slices.Compact(items)

	override := d.Confirmations.RequestOnce(confirm.Preflight, "apply this plan anyway, if the preflight is wrong", items...)
	if !override.Confirmed {
		for ref, all := range reasons {
			d.Plan.Refuse(ref, condition.Join(all))
		}
		return
	}

	for _, problem := range problems {
		refusal := problem.Ref.String() + ": " + problem.Reason.Cause()
		d.Overridden = append(d.Overridden, refusal)
		d.Warnings = append(d.Warnings, "preflight overridden: "+refusal)
	}
}

// OverrideHint tells the user how to override the preflight. It returns "" unless the preflight has refused the plan.
func (p Planned) OverrideHint() string {
	override, found := p.Confirmations.Find(confirm.Preflight)
	if !found || override.Confirmed {
		return ""
	}
	return "if the preflight is wrong, override it once with " + override.Line()
}

// toPreflightChanges converts a plan's changes for the preflight. A replacement becomes a deletion and a creation. Restores, key
// rotations, node pools and forbidden changes are left out.
func toPreflightChanges(plan diff.Plan) []preflight.Change {
	var changes []preflight.Change
	for _, change := range plan.Changes {
		isApplied := change.Effect != diff.None && change.Effect != diff.Forbid
		if !isApplied || change.RestoresEtcd() || change.RotatesKeys() || change.IsNodePool() {
			continue
		}

		if change.Effect == diff.Replace {
			deletion := preflight.Change{Ref: change.Ref, Have: change.Have}
			creation := preflight.Change{Ref: change.Ref, Want: change.Want}
			changes = append(changes, deletion, creation)
			continue
		}

		converted := preflight.Change{Ref: change.Ref, Want: change.Want, Have: change.Have}
		for _, field := range change.Fields {
			converted.Fields = append(converted.Fields, field.Path)
		}
		changes = append(changes, converted)
	}
	return changes
}

// checkBackups returns a finding for each etcd backup that is missing, stale or corrupt, or whose verification has failed, if the
// plan has an irreversible change. For any other plan it makes no request. It never downloads a backup.
func (p Planner) checkBackups(ctx context.Context, manifests desired.Cluster, planned Planned) []preflight.Finding {
	// Prefer the settings of the last manifests that were allowed to proceed. Otherwise a commit could hide a corrupt backup by
	// removing quorate.dev/verify-backups, or choose which backup stores are listed.
	settings := planned.Accepted
	if settings.Name == "" {
		settings = manifests.Settings()
	}

	if p.Backups == nil || !needsBackup(manifests, planned) {
		return nil
	}

	// The stores that could be listed are judged even if another could not.
	var reasons []condition.Condition
	statuses, err := p.Backups(ctx, settings)
	if err != nil {
		reasons = append(reasons, condition.Of(condition.BackupsUnknown, "why", awscall.Explain(err)))
	}
	for _, status := range statuses {
		if why := status.Problem(p.Now(), settings.Stopped); why.IsSet() {
			reasons = append(reasons, why)
		}
	}

	ref := topology.Ref{Kind: topology.KindStateStore, Name: "backups"}
	var problems []preflight.Finding
	for i, why := range reasons {
		if i == len(reasons)-1 { // the reasons are joined into one message
			why = why.Suffix(". A change that cannot be undone needs a good backup")
		}
		problems = append(problems, preflight.Finding{Ref: ref, Reason: why})
	}
	return problems
}

// needsBackup reports whether the cluster has etcd data and the plan has an irreversible change that has not started yet.
func needsBackup(manifests desired.Cluster, planned Planned) bool {
	hasData := len(topology.EtcdVolumes(planned.State.Topology)) > 0
	givesUpData := planned.Plan.IsTeardown() || manifests.Policy.Restoring
	if !hasData || givesUpData {
		return false
	}

	isAccepted := planned.Accepted.Digest == manifests.Digest
	isDue := false
	for _, change := range planned.Plan.Changes {
		if !disruption.IsIrreversible(change) {
			continue
		}
		if hasUpgradeStarted(change, planned.State) {
			return false
		}

		// Each minor version of accepted manifests is checked, because it may begin days after them. Nothing shows whether their
		// upgrade of etcd has begun, and a refusal could stop it halfway.
		if _, isGroup := change.Want.(topology.AutoScalingGroup); isGroup || !isAccepted {
			isDue = true
		}
	}
	return isDue
}

// hasUpgradeStarted reports whether any API server instance or group already has the minor version that the change asks for. This
// lets a later commit, such as a fix, recognize an upgrade that is in progress.
func hasUpgradeStarted(change diff.Change, observed actual.State) bool {
	want, _ := change.Want.(topology.AutoScalingGroup)
	wanted, known := topology.MinorVersion(want.KubernetesVersion)
	if !known {
		return false
	}

	isUpgraded := func(role topology.Role, version string) bool {
		minor, _ := topology.MinorVersion(version)
		return role.ServesAPI() && minor >= wanted
	}

	for _, instance := range observed.Instances {
		if isUpgraded(instance.Role, instance.KubernetesVersion) {
			return true
		}
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](observed.Topology) {
		if isUpgraded(group.Role, group.KubernetesVersion) {
			return true
		}
	}
	return false
}
