package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

// upgradeStepText returns the prefix for status texts during an upgrade step, or "" if there is none. An upgrade across several
// Kubernetes minor versions takes one step for each.
func (p Planned) upgradeStepText() string {
	if p.Plan.UpgradeStep == nil {
		return ""
	}
	return fmt.Sprintf("upgrade step %d of %d, to %s: ", p.Plan.UpgradeStep.Number, p.Plan.UpgradeStep.Total, p.Plan.UpgradeStep.Version)
}

// maxKubeletSkew is how many minor versions a kubelet may be older than the API servers. It must never be newer. See "Version
// Skew Policy" in the Kubernetes documentation; the limit was two before 1.28.
const maxKubeletSkew = 3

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

// intermediateMinors returns the minor versions strictly between the oldest API server's and the wanted one. upgrade reports
// whether the wanted minor version is newer at all.
func intermediateMinors(want desired.Cluster, have topology.Topology, instances []topology.Instance) (minors []int, upgrade bool) {
	path := upgradePath{have: have, instances: instances, oldest: math.MaxInt, maxNext: math.MaxInt}
	path.scanAPIServers()
	wanted, known := topology.MinorVersion(want.KubernetesVersion)
	if !known || path.oldest >= wanted {
		return nil, false
	}

	for minor := path.oldest + 1; minor < min(wanted, path.oldest+maxUpgradeSteps); minor++ {
		minors = append(minors, minor)
	}
	return minors, true
}

// maxUpgradeSteps bounds the work for a mistyped version.
const maxUpgradeSteps = 20

// resolveUpgradeSteps picks a full version for each minor version. In order of preference, it takes the one in the manifests, the
// one that an earlier reconcile pinned, the one that reviewers saw in the pull request's plan, or the kops channel's
// recommendation. A change to the channel therefore does not affect an upgrade that was already reviewed or merged.
func (p Planner) resolveUpgradeSteps(ctx context.Context, c desired.Cluster, minors []int, pinned map[int]string) (map[int]string, error) {
	steps := map[int]string{}
	load := sync.OnceValues(func() (channel.Channel, error) { return p.Channel.Load(ctx, c.Channel()) })
	for _, minor := range minors {
		if steps[minor] = cmp.Or(c.UpgradeSteps[minor], pinned[minor], c.ReviewedSteps[minor]); steps[minor] != "" {
			continue
		}

		const remedy = "name the versions on the way in the annotation quorate.dev/upgrade-steps"
		recommendations, err := load()
		if err != nil {
			return nil, fmt.Errorf("the upgrade goes through Kubernetes 1.%d: %w; or %s", minor, err, remedy)
		}
		if steps[minor] = recommendations.RecommendedPatch(fmt.Sprintf("1.%d.0", minor)); steps[minor] == "" {
			why := fmt.Sprintf("the upgrade goes through Kubernetes 1.%d, and the cluster's channel recommends no version of it; %s",
				minor, remedy)
			return nil, bootfiles.RefusalError{Problems: []desired.Problem{c.VersionProblem(why)}}
		}
	}
	return steps, nil
}

// nextUpgradeStep picks the Kubernetes version to plan for now. It returns the cluster at that version, the upgrade step (nil if
// the upgrade has only one), and the groups that this step leaves unchanged, each with the reason. If it cannot determine an
// upgrade path, it returns the cluster unchanged, and the plan refuses whatever is not possible.
func nextUpgradeStep(
	want desired.Cluster, have topology.Topology, instances []topology.Instance,
) (desired.Cluster, *diff.UpgradeStep, map[topology.Ref]string) {
	path := upgradePath{want: want, have: have, instances: instances, oldest: math.MaxInt, maxNext: math.MaxInt}
	var known bool
	if path.wanted, known = topology.MinorVersion(want.KubernetesVersion); !known {
		return want, nil, nil
	}
	path.scanAPIServers()
	if path.oldest >= path.wanted {
		return want, nil, nil // the running version is unknown, or is already the wanted one
	}

	// The API servers stay at their version until the kubelets that would be too old have caught up.
	to := min(max(path.maxNext, path.newest), path.wanted)
	if path.anyKubeletLags(to) {
		to = max(path.oldest, path.newest)
	}
	if to == path.wanted {
		return want, path.upgradeStep(to), path.deferredGroups(to)
	}

	at, problems := want.WithKubernetesVersion(path.stepVersion(to))
	if len(problems) > 0 {
		return want, nil, nil
	}
	return at, path.upgradeStep(to), path.deferredGroups(to)
}

// scanAPIServers sets oldest, newest, maxNext and running. A group without instances must stay at its version until it has one,
// or its next instance would skip a minor version. The same applies to a group with an instance of unknown version, which may
// still run the previous one.
func (path *upgradePath) scanAPIServers() {
	for _, group := range topology.Of[topology.AutoScalingGroup](path.have) {
		if group.Role != topology.ControlPlane && group.Role != topology.APIServer {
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
	return slices.DeleteFunc(slices.Clone(path.instances), func(m topology.Instance) bool {
		isMember := m.Group == group || m.Detached == group
		return !isMember || m.IsGone() || m.IsInWarmPool()
	})
}

// anyKubeletLags reports whether any kubelet would be too old for API servers of the given minor version.
func (path upgradePath) anyKubeletLags(minor int) bool {
	return path.karpenterLags(minor) ||
		slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](path.have), func(g topology.AutoScalingGroup) bool {
			return g.Role == topology.Worker && path.groupLags(g.Ref(), minor)
		})
}

// karpenterLags reports whether Karpenter's nodes, or those that it would launch now, would be too old for API servers of the
// given minor version. Without access to Kubernetes, the nodes are assumed to run the version in the state store.
func (path upgradePath) karpenterLags(minor int) bool {
	isTooOld := func(version string) bool {
		kubeletMinor, known := topology.MinorVersion(version)
		return known && minor-kubeletMinor > maxKubeletSkew
	}

	for _, f := range topology.Of[topology.StoreFile](path.have) {
		if isTooOld(topology.BootVersion(f.Files())) {
			return true
		}
	}
	return slices.ContainsFunc(path.instances, func(m topology.Instance) bool {
		return m.NodePool != "" && !m.IsGone() && isTooOld(m.KubernetesVersion)
	})
}

// groupLags reports whether an instance of the group is too old for API servers of the given minor version. An instance of
// unknown version counts as too old.
func (path upgradePath) groupLags(group topology.Ref, minor int) bool {
	return slices.ContainsFunc(path.activeInstances(group), func(m topology.Instance) bool {
		kubeletMinor, _ := topology.MinorVersion(m.KubernetesVersion)
		return minor-kubeletMinor > maxKubeletSkew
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

	step := &diff.UpgradeStep{Number: max(1, to-from), Total: path.wanted - from, Version: withV(path.stepVersion(to))}
	for minor := to + 1; minor < path.wanted; minor++ {
		step.Next = append(step.Next, withV(cmp.Or(path.want.UpgradeSteps[minor], fmt.Sprintf("1.%d", minor))))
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
			deferred[group.Ref()] = fmt.Sprintf(
				"its instances stay as they are in this upgrade step, and follow in a later one: kubelets may be %d minor versions older than the API servers",
				maxKubeletSkew,
			)
		}
	}
	return deferred
}

// findBlockingHolds returns a condition for each group whose held nodes keep the cluster from reaching the Kubernetes version of
// its manifests. The upgrade goes as far as the version skew policy allows.
func findBlockingHolds(want desired.Cluster, have topology.Topology, instances []topology.Instance) []condition.Condition {
	path := upgradePath{want: want, have: have, instances: instances, oldest: math.MaxInt, maxNext: math.MaxInt}
	path.scanAPIServers()

	var known bool
	if path.wanted, known = topology.MinorVersion(want.KubernetesVersion); !known || path.oldest >= path.wanted {
		return nil
	}
	return append(path.findHeldAPIServers(), path.findHeldKubelets(path.wanted)...)
}

// findHeldAPIServers returns a condition for each held group with an API server that lacks the wanted minor version.
func (path upgradePath) findHeldAPIServers() (blockers []condition.Condition) {
	isOlder := func(m topology.Instance) bool {
		minor, known := topology.MinorVersion(m.KubernetesVersion)
		return known && minor < path.wanted
	}

	for _, group := range path.heldGroups() {
		if group.Role.ServesAPI() && slices.ContainsFunc(path.activeInstances(group.Ref()), isOlder) {
			blockers = append(blockers, path.describeHold(group))
		}
	}
	return blockers
}

// findHeldKubelets returns a condition for each held group with a worker that is too old for API servers of a minor version.
func (path upgradePath) findHeldKubelets(minor int) (blockers []condition.Condition) {
	for _, group := range path.heldGroups() {
		if group.Role == topology.Worker && path.groupLags(group.Ref(), minor) {
			blockers = append(blockers, path.describeHold(group))
		}
	}
	return blockers
}

func (path upgradePath) heldGroups() []topology.AutoScalingGroup {
	groups := slices.Clone(topology.Of[topology.AutoScalingGroup](path.have))
	return slices.DeleteFunc(groups, func(g topology.AutoScalingGroup) bool { return !path.want.Rolling[g.Ref()].Held })
}

func (path upgradePath) describeHold(group topology.AutoScalingGroup) condition.Condition {
	name := cmp.Or(group.Tags[topology.TagGroup], group.Name)
	return condition.Of(condition.HeldNodesTooOld, "group", name, "version", withV(path.want.KubernetesVersion)).WithSubject(group.Ref())
}
