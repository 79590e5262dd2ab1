package rollout

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// MayAffectEtcd reports whether a step writes the state store or an etcd volume, and so must wait for [BeforeEtcdChange].
func MayAffectEtcd(in input.Cluster, change diff.Change) bool {
	isStoreFile := change.Ref.Kind == topology.KindStoreFile && !change.ReplacesKarpenterNodes()
	return in.HasControlPlane() && (isStoreFile || change.Ref.Kind == topology.KindVolume)
}

// ChangesEtcd reports whether the plan gives etcd new members or a new version.
func ChangesEtcd(plan diff.Plan) bool { return addsEtcdMembers(plan) || changesEtcdVersion(plan) }

func addsEtcdMembers(plan diff.Plan) bool {
	return slices.ContainsFunc(plan.Changes, disruption.AddsEtcdMembers)
}

func changesEtcdVersion(plan diff.Plan) bool {
	return slices.ContainsFunc(plan.Changes, disruption.ChangesEtcdVersion)
}

// BeforeEtcdChange returns what must happen once before the state store and the etcd volumes are written, after which the commit
// may be impossible to revert. existing is the control plane without its new members, and is needed if [ChangesEtcd] says so.
func BeforeEtcdChange(in input.Cluster, existing health.ControlPlane) action.Decision {
	decision := action.Wait(CheckEmptyGroups(in))
	if addsEtcdMembers(in.Plan) {
		decision = decision.ThenWait(checkEtcdGrowth(existing)).Then(action.Do(action.CheckPause{}))
	}

	upgradesGroup := func(change diff.Change) bool {
		return disruption.IsIrreversible(change) && change.ChangesTemplateVersion()
	}
	if changesEtcdVersion(in.Plan) || slices.ContainsFunc(in.Plan.Changes, upgradesGroup) {
		decision = decision.Then(action.Do(action.ConfirmCommit{}))
	}

	// Later plans no longer show a new etcd version. The tag marks the replacement of each instance as irreversible.
	for _, host := range existing.Hosts {
		isUntagged := host.Instance.ID != "" && host.Instance.EtcdVersions == ""
		if isUntagged && changesEtcdVersion(in.Plan) {
			decision = decision.Then(action.Do(action.TagInstance{
				Instance: host.Instance.ID,
				Key:      topology.TagEtcdVersions,
				Value:    topology.EtcdVersions(in.Have()),
			}))
		}
	}
	return decision.Then(recordSharedBootFiles(in))
}

// checkEtcdGrowth returns a condition unless all existing nodes are healthy. A new member raises the majority before it can vote, so
// adding one to a degraded cluster can cost its quorum.
func checkEtcdGrowth(existing health.ControlPlane) condition.Condition {
	var problems []string
	for _, node := range existing.Nodes {
		if len(node.Problems) > 0 {
			problems = append(problems, node.Zone+": "+node.Problems[0].String())
		}
	}

	if len(problems) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.EtcdGrowthGated, "why", strings.Join(problems, "; "))
}

// CheckEmptyGroups returns a condition if the plan upgrades a control plane that has several empty groups. The
// quorum check would block the upgrade of each of them until the others have an instance.
func CheckEmptyGroups(in input.Cluster) condition.Condition {
	var empty []string
	upgrades := changesEtcdVersion(in.Plan)
	for _, group := range topology.ControlPlaneGroups(in.Have()) {
		if IsEmpty(in, group.Ref()) {
			empty = append(empty, group.Name)
			upgrades = upgrades || disruption.ChangesKubernetesVersion(in.Plan.Change(group.Ref()))
		}
	}

	if !upgrades || len(empty) < 2 {
		return condition.Condition{}
	}
	return condition.Of(condition.UpgradeGated, "groups", strings.Join(empty, ", "))
}

// recordSharedBootFiles tags the instances whose [topology.SharedBootFiles] the plan overwrites. Later plans no longer show that
// difference, and must still replace them. It also archives the files, which are written before any group has its rollback point.
func recordSharedBootFiles(in input.Cluster) action.Decision {
	var decision action.Decision
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		// A correction of drift writes the files without a new template, and replaces no instance.
		if !in.Plan.Change(group.Ref()).RollsOutTemplate() {
			continue
		}

		stored := topology.FindSharedBootFiles(in.Have(), group)
		if !topology.FindSharedBootFiles(in.Want, group).Overwrites(stored) {
			continue
		}

		decision = decision.Then(archiveSharedFiles(in, group, stored))
		for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
			if instance.BootedWith == "" {
				tag := action.TagInstance{Instance: instance.ID, Key: topology.TagBootedWith, Value: stored.Digest()}
				decision = decision.Then(action.Do(tag))
			}
		}
	}
	return decision
}

// archiveSharedFiles saves the stored files for each version of a group's template whose instances have booted from them.
//
// Say that a commit has written a bad file, and that a second one changes it again before this group's turn. The store then has the
// bad file, and the instance's tag keeps that from replacing the good one in the archive.
func archiveSharedFiles(in input.Cluster, group topology.AutoScalingGroup, stored topology.SharedBootFiles) action.Decision {
	hasBooted := map[string]bool{}
	for _, instance := range topology.ActiveInstances(group.Ref(), in.Instances) {
		if instance.BootedWith == "" || instance.BootedWith == stored.Digest() {
			hasBooted[instance.Template] = true
		}
	}

	// A rollback may go to any version with the instance's content.
	var decision action.Decision
	versions := in.Facts.TemplateVersions[group.LaunchTemplate]
	for _, number := range slices.Sorted(maps.Keys(versions)) {
		if version := versions[number]; hasBooted[version.Digest] {
			archive := action.ArchiveSharedFiles{Group: group.Name, Version: number, BootHash: version.BootHash, Files: stored}
			decision = decision.Then(action.Do(archive))
		}
	}
	return decision
}
