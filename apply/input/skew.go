package input

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkSkew is the only check that keeps a worker group or a node pool from getting a version of Kubernetes, or a new CA, before
// all API servers have it. It holds for urgent changes too.
func checkSkew(in Cluster, change diff.Change) condition.Condition {
	boot, found := findWorkerBootChange(change)
	if !found {
		return condition.Condition{}
	}

	isOlder := func(version string) bool { return isOlderVersion(version, boot.newVersion) }
	for _, server := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		outdated := listOutdatedVersions(in, server)

		var what string
		switch {
		case len(outdated) > 0 && boot.hasNewCA:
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
		oldCA := topology.BootKeypairID(have.Files(), "kubernetes-ca")
		newCA := topology.BootKeypairID(want.Files(), "kubernetes-ca")
		return workerBootChange{
			oldVersion: topology.BootVersion(have.Files()),
			newVersion: topology.BootVersion(want.Files()),
			hasNewCA:   oldCA != "" && newCA != "" && oldCA != newCA,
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
		hasNewCA:   change.OldTemplateCannotJoin(),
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

	isStarting := server.Role == topology.ControlPlane && in.Health != nil && !in.Health.Node(ref).Ready()
	if isStarting && in.MarksOf(ref).RolledFrom.IsSet() && len(versions) == 0 {
		versions = append(versions, "")
	}
	return versions
}

// isOlderVersion compares two versions of Kubernetes, with or without the prefix "v". An unknown one is older than any other.
func isOlderVersion(version, than string) bool {
	return semver.Compare("v"+strings.TrimPrefix(version, "v"), "v"+strings.TrimPrefix(than, "v")) < 0
}
