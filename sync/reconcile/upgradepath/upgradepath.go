// Package upgradepath divides a Kubernetes upgrade into the steps that the version skew policy allows.
//
// The API servers go through one minor version at a time, and kubelets follow before they become too old. Start with [Next], which
// picks the version to plan for from the versions that run now.
package upgradepath

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// upgradePath computes the next Kubernetes upgrade step from one observation of a cluster. Its ints are minor versions.
type upgradePath struct {
	want      desired.Cluster
	have      topology.Topology
	instances []topology.Instance
	wanted    int
	// oldest and newest are the lowest and highest minor versions of the API servers. For oldest, a group without instances
	// counts with the version that its next instance will run.
	oldest, newest int
	// maxNext is the highest minor version that every API server group may be upgraded to now.
	maxNext int
	// running has the full versions of the API servers, and of the API server groups without instances.
	running []string
}

// newUpgradePath returns the path to the version of the manifests. isUpgrade is false if the API servers already run that minor
// version, or if a version is unknown.
func newUpgradePath(want desired.Cluster, observed actual.State) (path upgradePath, isUpgrade bool) {
	wanted, known := topology.MinorVersion(want.KubernetesVersion)
	if !known {
		return upgradePath{}, false
	}

	path = upgradePath{
		want:      want,
		have:      observed.Topology,
		instances: observed.Instances,
		wanted:    wanted,
		oldest:    math.MaxInt,
		maxNext:   math.MaxInt,
	}
	path.scanAPIServers()
	if path.oldest >= wanted {
		return upgradePath{}, false
	}
	return path, true
}

// A Stage is the part of an upgrade that can be planned now.
type Stage struct {
	// Cluster is the cluster at the Kubernetes version to plan for.
	Cluster desired.Cluster
	// Step is nil if the upgrade has only one step.
	Step *diff.UpgradeStep
	// Deferred are the groups that this step leaves unchanged, each with the reason.
	Deferred map[topology.Ref]string
}

// Next picks the Kubernetes version to plan for now. If it cannot determine an upgrade path, it returns the cluster unchanged, and
// the plan refuses whatever is not possible.
func Next(want desired.Cluster, observed actual.State) Stage {
	path, isUpgrade := newUpgradePath(want, observed)
	if !isUpgrade {
		return Stage{Cluster: want}
	}

	// The API servers stay at their version until the kubelets that would be too old have caught up.
	to := min(max(path.maxNext, path.newest), path.wanted)
	if path.anyKubeletLags(to) {
		to = max(path.oldest, path.newest)
	}

	cluster := want
	if to != path.wanted {
		intermediate, problems := want.WithKubernetesVersion(path.stepVersion(to))
		if len(problems) > 0 {
			return Stage{Cluster: want}
		}
		cluster = intermediate
	}

	return Stage{
		Cluster:  cluster,
		Step:     path.upgradeStep(to),
		Deferred: path.deferredGroups(to),
	}
}

// scanAPIServers sets oldest, newest, maxNext and running. A group without instances must stay at its version until it has one,
// or its next instance would skip a minor version. The same applies to a group with an instance of unknown version, which may
// still run the previous one.
func (path *upgradePath) scanAPIServers() {
	for _, group := range topology.Of[topology.AutoScalingGroup](path.have) {
		if !group.Role.ServesAPI() {
			continue
		}

		members := path.activeInstances(group.Ref())
		mustStay := len(members) == 0
		for _, instance := range members {
			minor, known := topology.MinorVersion(instance.KubernetesVersion)
			if !known {
				mustStay = true
				continue
			}
			path.oldest = min(path.oldest, minor)
			path.newest = max(path.newest, minor)
			path.maxNext = min(path.maxNext, minor+1)
			path.running = append(path.running, instance.KubernetesVersion)
		}

		if minor, known := topology.MinorVersion(group.KubernetesVersion); known && mustStay {
			path.oldest = min(path.oldest, minor)
			path.maxNext = min(path.maxNext, minor)
			path.running = append(path.running, group.KubernetesVersion)
		}
	}
}

// activeInstances returns a group's instances, including detached ones. It omits those that are terminating or in the warm pool.
func (path upgradePath) activeInstances(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(path.instances), func(instance topology.Instance) bool {
		isMember := instance.Group == group || instance.Detached == group
		return !isMember || instance.IsGone() || instance.IsInWarmPool()
	})
}

// stepVersion returns the full version for the upgrade step to a minor version. If the API servers already run that minor
// version, it returns their newest patch version, so that they are not replaced only for a patch.
func (path upgradePath) stepVersion(minor int) string {
	if minor == path.wanted {
		return path.want.KubernetesVersion
	}
	if minor > path.oldest {
		return path.want.UpgradeSteps[minor]
	}

	candidates := slices.DeleteFunc(slices.Clone(path.running), func(v string) bool {
		runningMinor, _ := topology.MinorVersion(v)
		return runningMinor != minor
	})
	return slices.MaxFunc(candidates, func(a, b string) int { return semver.Compare(withV(a), withV(b)) })
}

// upgradeStep describes the step to the given minor version. It returns nil if the upgrade has only one step. Steps are numbered
// from the oldest instance's version, because workers often stay behind during the upgrade.
func (path upgradePath) upgradeStep(to int) *diff.UpgradeStep {
	from := path.oldest
	for _, group := range topology.Of[topology.AutoScalingGroup](path.have) {
		for _, instance := range path.activeInstances(group.Ref()) {
			if minor, known := topology.MinorVersion(instance.KubernetesVersion); known && group.Role == topology.Worker {
				from = min(from, minor)
			}
		}
	}
	from = min(from, to-1) // an instance of unknown version is at least one version behind
	if path.wanted-from < 2 && to == path.wanted {
		return nil
	}

	step := &diff.UpgradeStep{
		Number:  max(1, to-from),
		Total:   path.wanted - from,
		Version: withV(path.stepVersion(to)),
	}
	for minor := to + 1; minor < path.wanted; minor++ {
		version := cmp.Or(path.want.UpgradeSteps[minor], fmt.Sprintf("1.%d", minor))
		step.Next = append(step.Next, withV(version))
	}
	if to < path.wanted {
		step.Next = append(step.Next, withV(path.want.KubernetesVersion))
	}
	return step
}

// withV returns the version with a "v" prefix.
func withV(version string) string { return "v" + strings.TrimPrefix(version, "v") }

// deferredGroups returns the worker groups that the step to the given minor version leaves unchanged, each with the reason.
func (path upgradePath) deferredGroups(to int) map[topology.Ref]string {
	// An upgrade may stay at this step for weeks, and the other groups must get their changes meanwhile.
	if to == path.oldest && len(path.findHeldKubelets(to+1)) > 0 {
		return nil
	}

	deferred := map[topology.Ref]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](path.want.Topology) {
		if group.Role != topology.Worker {
			continue
		}
		_, exists := path.have.Get(group.Ref())
		switch {
		case !exists:
			deferred[group.Ref()] = "it is created when all API servers run " + withV(path.want.KubernetesVersion) +
				", because a kubelet must not be newer than the API servers"
		case to < path.wanted && !path.groupLags(group.Ref(), to+1):
			deferred[group.Ref()] = fmt.Sprintf("its instances stay as they are in this upgrade step, and follow in a later one: "+
				"kubelets may be %d minor versions older than the API servers", maxKubeletSkew)
		}
	}
	return deferred
}

// maxUpgradeSteps bounds the work for a mistyped version.
const maxUpgradeSteps = 20

// IntermediateMinors returns the minor versions strictly between the oldest API server's and the wanted one. isUpgrade reports
// whether the wanted minor version is newer at all.
func IntermediateMinors(want desired.Cluster, observed actual.State) (minors []int, isUpgrade bool) {
	path, isUpgrade := newUpgradePath(want, observed)
	if !isUpgrade {
		return nil, false
	}

	for minor := path.oldest + 1; minor < min(path.wanted, path.oldest+maxUpgradeSteps); minor++ {
		minors = append(minors, minor)
	}
	return minors, true
}

// ResolveVersions picks a full version for each minor version. In order of preference, it takes the one in the manifests, the one
// that an earlier reconcile pinned, the one that reviewers saw in the pull request's plan, or the kops channel's recommendation. A
// change to the channel therefore does not affect an upgrade that was already reviewed or merged.
func ResolveVersions(
	ctx context.Context, fetch channel.Fetch, cluster desired.Cluster, minors []int, pinned map[int]string,
) (map[int]string, error) {
	const remedy = "name the versions on the way in the annotation quorate.dev/upgrade-steps"
	loadChannel := sync.OnceValues(func() (channel.Channel, error) { return fetch.Load(ctx, cluster.Channel()) })

	versions := map[int]string{}
	for _, minor := range minors {
		if known := cmp.Or(cluster.UpgradeSteps[minor], pinned[minor], cluster.ReviewedSteps[minor]); known != "" {
			versions[minor] = known
			continue
		}

		recommendations, err := loadChannel()
		if err != nil {
			return nil, fmt.Errorf("the upgrade goes through Kubernetes 1.%d: %w; or %s", minor, err, remedy)
		}

		recommended := recommendations.RecommendedPatch(fmt.Sprintf("1.%d.0", minor))
		if recommended == "" {
			why := fmt.Sprintf("the upgrade goes through Kubernetes 1.%d, and the cluster's channel recommends no version of it; %s",
				minor, remedy)
			return nil, bootfiles.RefusalError{Problems: []desired.Problem{cluster.VersionProblem(why)}}
		}
		versions[minor] = recommended
	}
	return versions, nil
}
