package planning

import (
	"context"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkBackups returns a finding for each missing, stale or corrupt etcd backup if the plan has an irreversible change. For any
// other plan it makes no request. It never downloads a backup.
func (p Planner) checkBackups(ctx context.Context, manifests desired.Cluster, planned Planned) []preflight.Finding {
	// Prefer the settings of the last manifests that were allowed to proceed. Otherwise a commit could skip the check by removing
	// the annotation, or choose which backup stores are listed.
	settings := planned.Accepted
	if settings.Name == "" {
		settings = manifests.Settings()
	}

	isEnabled := settings.VerifyBackups != 0 || manifests.Policy.VerifyBackups != 0
	if p.Backups == nil || !isEnabled || !needsBackup(manifests, planned) {
		return nil
	}

	// The stores that could be listed are judged even if another could not.
	var reasons []condition.Condition
	statuses, err := p.Backups(ctx, settings)
	if err != nil {
		reasons = append(reasons, condition.Of(condition.BackupsUnknown, "why", awscall.Explain(err)))
	}
	for _, status := range statuses {
		if why := status.Problem(p.Now(), settings.Stopped); why.IsSet() && !why.Is(condition.BackupUnverified) {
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
	isAccepted := planned.Accepted.Digest == manifests.Digest
	if !hasData || givesUpData || isAccepted {
		return false
	}

	isIrreversible := false
	for _, change := range planned.Plan.Changes {
		if !disruption.IsIrreversible(change) {
			continue
		}
		if hasUpgradeStarted(change, planned.State) {
			return false
		}
		isIrreversible = true
	}
	return isIrreversible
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
