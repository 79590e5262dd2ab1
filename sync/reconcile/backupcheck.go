package reconcile

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/topology"
)

// checkBackups finds the missing, stale and corrupt backups that block a change which cannot be undone. It makes no request
// for any other plan, and opens no backup.
func (p Planner) checkBackups(ctx context.Context, c desired.Cluster, planned Planned) (problems []preflight.Finding) {
	// The accepted settings come first: a commit neither skips the check by removing the annotation, nor chooses what is listed.
	settings := planned.accepted
	if settings.Name == "" {
		settings = c.Settings()
	}
	if p.Backups == nil || !planned.needsBackup(c) || settings.VerifyBackups+c.Policy.VerifyBackups == 0 {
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
		if why := s.Problem(p.Now(), settings.Stopped); why.Code != "" && why.Code != condition.BackupUnverified {
			block(why)
		}
	}
	if n := len(problems); n > 0 {
		problems[n-1].Reason = problems[n-1].Reason.Suffix(". A change that cannot be undone needs a good backup")
	}
	return problems
}

// needsBackup reports whether the cluster has data, and the plan has a change that cannot be undone and has not begun.
func (p Planned) needsBackup(c desired.Cluster) bool {
	irreversible := slices.DeleteFunc(slices.Clone(p.Plan.Changes), func(c diff.Change) bool { return !disruption.IsIrreversible(c) })
	if len(irreversible) == 0 || p.Plan.EndsCluster() || c.Policy.Restoring || len(topology.EtcdVolumes(p.State.Topology)) == 0 {
		return false
	}
	return p.accepted.Digest != c.Digest && !slices.ContainsFunc(irreversible, p.hasBegun)
}

// hasBegun reports whether some API server, or its group, already has the minor version that a change leads to. That is how
// a later commit, such as a fix, finds an upgrade.
func (p Planned) hasBegun(c diff.Change) bool {
	want, _ := c.Want.(topology.AutoScalingGroup)
	wanted, known := topology.Minor(want.KubernetesVersion)
	upgraded := func(role topology.Role, version string) bool {
		minor, _ := topology.Minor(version)
		return known && minor >= wanted && (role == topology.ControlPlane || role == topology.APIServer)
	}
	return slices.ContainsFunc(p.State.Instances, func(m topology.Instance) bool { return upgraded(m.Role, m.KubernetesVersion) }) ||
		slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](p.State.Topology), func(g topology.AutoScalingGroup) bool { return upgraded(g.Role, g.KubernetesVersion) })
}
