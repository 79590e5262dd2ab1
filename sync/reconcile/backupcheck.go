package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkBackups returns a finding for each missing, stale or corrupt etcd backup if the plan has an irreversible change. For any
// other plan it makes no request. It never downloads a backup.
func (p Planner) checkBackups(ctx context.Context, c desired.Cluster, planned Planned) (problems []preflight.Finding) {
	// Prefer the settings of the last manifests that were allowed to proceed. Otherwise a commit could skip the check by removing
	// the annotation, or choose which backup stores are listed.
	settings := planned.accepted
	if settings.Name == "" {
		settings = c.Settings()
	}
	verificationEnabled := settings.VerifyBackups+c.Policy.VerifyBackups != 0
	if p.Backups == nil || !planned.needsBackup(c) || !verificationEnabled {
		return nil
	}

	block := func(why condition.Condition) {
		problems = append(problems, preflight.Finding{Ref: topology.Ref{Kind: topology.KindStateStore, Name: "backups"}, Reason: why})
	}
	all, err := p.Backups(ctx, settings)
	if err != nil {
		block(condition.Of(condition.BackupsUnknown, "why", awsapi.Explain(err)))
	}
	for _, s := range all {
		if why := s.Problem(p.Now(), settings.Stopped); why.IsSet() && why.Code != condition.BackupUnverified {
			block(why)
		}
	}

	if n := len(problems); n > 0 {
		problems[n-1].Reason = problems[n-1].Reason.Suffix(". A change that cannot be undone needs a good backup")
	}
	return problems
}

// needsBackup reports whether the cluster has etcd data and the plan has an irreversible change that has not started yet.
func (p Planned) needsBackup(c desired.Cluster) bool {
	irreversible := slices.DeleteFunc(slices.Clone(p.Plan.Changes), func(c diff.Change) bool { return !disruption.IsIrreversible(c) })
	hasData := len(topology.EtcdVolumes(p.State.Topology)) > 0
	if len(irreversible) == 0 || !hasData {
		return false
	}
	if p.Plan.IsTeardown() || c.Policy.Restoring {
		return false
	}
	return p.accepted.Digest != c.Digest && !slices.ContainsFunc(irreversible, p.upgradeStarted)
}

// upgradeStarted reports whether any API server instance or group already has the minor version that the change asks for. This
// lets a later commit, such as a fix, recognize an upgrade that is in progress.
func (p Planned) upgradeStarted(c diff.Change) bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	wanted, known := topology.MinorVersion(want.KubernetesVersion)
	upgraded := func(role topology.Role, version string) bool {
		minor, _ := topology.MinorVersion(version)
		servesAPI := role == topology.ControlPlane || role == topology.APIServer
		return known && minor >= wanted && servesAPI
	}

	return slices.ContainsFunc(p.State.Instances, func(m topology.Instance) bool { return upgraded(m.Role, m.KubernetesVersion) }) ||
		slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](p.State.Topology), func(g topology.AutoScalingGroup) bool {
			return upgraded(g.Role, g.KubernetesVersion)
		})
}
