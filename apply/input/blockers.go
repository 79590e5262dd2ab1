package input

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/apply/admission"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// Admit returns what an action on a group must wait for, or the zero condition.
func (in Cluster) Admit(action admission.Action, group topology.Ref) condition.Condition {
	change := in.Plan.Change(group)
	change.Ref = group // the plan may have no change for it
	return in.ListBlockers(change).Admit(action)
}

// ListBlockers returns all that stands in the way of a change.
func (in Cluster) ListBlockers(change diff.Change) admission.Blockers {
	blockers := in.listHalts(change)
	blockers[admission.Limit] = in.Limits.Stopped[change.Ref]
	blockers[admission.Skew] = checkSkew(in, change)

	if in.Paused.Is(condition.Paused) {
		blockers[admission.Pause] = in.Paused
	} else {
		blockers[admission.Window] = in.Paused
	}

	if !in.RestoreStep.IsZero() && len(topology.ActiveInstances(change.Ref, in.Instances)) > 0 {
		blockers[admission.Restore] = condition.Of(condition.BehindStep, "step", in.RestoreStep)
	}
	return blockers
}

func (in Cluster) listHalts(change diff.Change) (halts admission.Blockers) {
	for _, group := range in.ListHalted() {
		halt := in.HaltOf(group)
		halts[admission.ClusterHalt] = condition.First(halts[admission.ClusterHalt], halt)

		halted, _ := in.Have().Get(group)
		areAlike := diff.HostsEtcdMember(halted) && diff.HostsEtcdMember(change.Want)
		switch {
		case group != change.Ref && !areAlike:
			continue
		case halt.Is(condition.RecordLost):
			halts[admission.LostRecord] = halt
		default:
			halts[admission.GroupHalt] = halt
		}
	}
	return halts
}

// ClassifyRoll returns the first action that the rollout of a group needs now. For workers whose template is written, that is to finish
// the drains in progress.
func (in Cluster) ClassifyRoll(group topology.AutoScalingGroup, from groupstatus.RollbackPoint) admission.Action {
	ref := group.Ref()
	isControlPlane := group.Role == topology.ControlPlane
	if in.Plan.Change(ref).ChangesTemplateVersion() && (isControlPlane || !from.IsSet()) {
		return admission.WriteTemplate
	}

	// Replacing the new instance would be a later commit's rollout.
	old, _ := in.OutdatedInstance(ref)
	hasBegun := from.IsSet() && !old.Launched.After(from.At)
	isInService := in.Health != nil && in.Health.Node(ref).Ready()
	if isControlPlane && (!hasBegun || isInService) {
		return admission.TakeOut
	}
	return admission.Finish
}

// isAboutToRoll reports whether the plan replaces the group's instances, and nothing blocks that.
func (in Cluster) isAboutToRoll(group topology.AutoScalingGroup, marks groupstatus.Marks) bool {
	ref := group.Ref()
	if in.IsSkipped(ref) || in.Admit(in.ClassifyRoll(group, marks.RolledFrom), ref).IsSet() {
		return false
	}

	// Whatever keeps a stalled rollout from beginning must not keep a repair waiting too.
	hasYetToBegin := len(in.StepOf(ref).Prerequisites) > 0 || in.Plan.Change(ref).ChangesTemplateVersion()
	if in.Limits.Stalled && hasYetToBegin {
		return false
	}

	return in.Plan.Change(ref).Effect == diff.Roll || in.Plan.ReplacesMembersOf(ref)
}

// checkSkew is the only check that keeps a worker group or a node pool from getting a version of Kubernetes, or a new CA, before
// all API servers have it. It holds for urgent changes too.
func checkSkew(in Cluster, change diff.Change) condition.Condition {
	boot, found := findWorkerBootChange(change)
	if !found {
		return condition.Condition{}
	}

	// Once the whole control plane signs with the new CA, no node of the old template joins, so a wait would protect nothing.
	awaitsCA := boot.hasNewCA && !in.MustRejoin(change)

	isOlder := func(version string) bool { return isOlderVersion(version, boot.newVersion) }
	for _, server := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		outdated := listOutdatedVersions(in, server)

		var what string
		switch {
		case len(outdated) > 0 && awaitsCA:
			what = "the new CA"
		case isOlder(boot.oldVersion) && slices.ContainsFunc(outdated, isOlder):
			what = "Kubernetes " + boot.newVersion
		default:
			continue
		}

		name := cmp.Or(server.Tags[topology.TagGroup], server.Name)
		isHeld := in.Plan.Change(server.Ref()).Effect == diff.None && len(in.Plan.Held[server.Ref()]) > 0
		if isHeld {
			return condition.Of(condition.APIServersHeld, "what", what, "server", name)
		}
		return condition.Of(condition.AwaitsAPIServers, "what", what, "server", name)
	}
	return condition.Condition{}
}

// A workerBootChange is how the workers that launch after a change differ from those that launch before it.
type workerBootChange struct {
	oldVersion, newVersion string // of Kubernetes
	hasNewCA               bool
}

// findWorkerBootChange reads the change of a worker group's launch template, or of Karpenter's addon. found is false for any other.
func findWorkerBootChange(change diff.Change) (_ workerBootChange, found bool) {
	if change.ReplacesKarpenterNodes() {
		want, _ := change.Want.(topology.StoreFile)
		have, _ := change.Have.(topology.StoreFile)
		return workerBootChange{
			oldVersion: topology.BootVersion(have.Files()),
			newVersion: topology.BootVersion(want.Files()),
			hasNewCA:   topology.HasNewSigner(have.Files(), want.Files()),
		}, true
	}

	want, _ := change.Want.(topology.AutoScalingGroup)
	have, _ := change.Have.(topology.AutoScalingGroup)
	if want.Role != topology.Worker || !change.ChangesTemplateVersion() || change.Stops() {
		return workerBootChange{}, false
	}
	return workerBootChange{
		oldVersion: have.KubernetesVersion,
		newVersion: want.KubernetesVersion,
		hasNewCA:   topology.HasNewSigner(have.BootFiles, want.BootFiles),
	}, true
}

// listOutdatedVersions returns the versions of Kubernetes that a group of API servers runs, launches or may roll back to, apart
// from those of its desired template. An unknown version is listed as "".
func listOutdatedVersions(in Cluster, server topology.AutoScalingGroup) (versions []string) {
	ref := server.Ref()
	want, stays := topology.Find[topology.AutoScalingGroup](in.Want, ref)
	if !server.Role.ServesAPI() || !stays {
		return nil
	}

	if server.Template != want.Template {
		versions = append(versions, server.KubernetesVersion)
	}
	for _, instance := range in.InstancesOf(ref) {
		if !instance.IsGone() && instance.Template != want.Template {
			versions = append(versions, instance.KubernetesVersion)
		}
	}

	if in.isStarting(server) && len(versions) == 0 {
		versions = append(versions, "")
	}
	return versions
}

// isOlderVersion compares two versions of Kubernetes, with or without the prefix "v". An unknown one is older than any other.
func isOlderVersion(version, than string) bool {
	return semver.Compare("v"+strings.TrimPrefix(version, "v"), "v"+strings.TrimPrefix(than, "v")) < 0
}
