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

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

// upgradeStepText is how statuses begin while an upgrade step is in progress; empty without one.
func (p Planned) upgradeStepText() string {
	if p.Plan.UpgradeStep == nil {
		return ""
	}
	return fmt.Sprintf("upgrade step %d of %d, to %s: ", p.Plan.UpgradeStep.Number, p.Plan.UpgradeStep.Of, p.Plan.UpgradeStep.Version)
}

// kubeletLag is how many minor versions a kubelet may be older than the API servers (Kubernetes
// documentation, "Version Skew Policy"; it was two before 1.28). It may never be younger.
const kubeletLag = 3

// climb is the way of a cluster's versions, as seen in one moment.
type climb struct {
	want      desired.Cluster
	have      topology.Topology
	instances []topology.Instance
	wanted    int
	// least and most are the oldest and the youngest minor version of the API servers; a group that has no
	// instance counts as what its next one will run.
	least, most int
	// next is the youngest minor version that every group may go to.
	next int
	// running are the versions of API servers, and of groups that have none.
	running []string
}

// minorsOnTheWay lists the minor versions between that of the oldest API server and the wanted one, and reports whether the wanted
// one is newer at all.
func minorsOnTheWay(want desired.Cluster, have topology.Topology, instances []topology.Instance) (minors []int, upgrade bool) {
	c := climb{have: have, instances: instances, least: math.MaxInt, next: math.MaxInt}
	c.survey()
	wanted, known := topology.Minor(want.KubernetesVersion)
	if !known || c.least >= wanted {
		return nil, false
	}
	for minor := c.least + 1; minor < min(wanted, c.least+maxUpgradeSteps); minor++ {
		minors = append(minors, minor)
	}
	return minors, true
}

// maxUpgradeSteps bounds the work for a mistyped version.
const maxUpgradeSteps = 20

// resolveUpgradeSteps picks a version for each minor: the manifest's, the one that an earlier reconcile pinned, the one that reviewers
// saw, or else the channel's. So a change of the channel moves no upgrade that was reviewed or merged.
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
			why := fmt.Sprintf("the upgrade goes through Kubernetes 1.%d, and the cluster's channel recommends no version of it; %s", minor, remedy)
			return nil, bootfiles.RefusalError{Problems: []desired.Problem{c.VersionProblem(why)}}
		}
	}
	return steps, nil
}

// nextUpgradeStep finds the version that a cluster goes to now, which is the manifest's own as long as that is one minor
// version away. It returns the cluster at that version, the upgrade step if the whole way has more than one, and
// why which groups stay as they are meanwhile. Where the upgrade path is unknown the manifest's own version is
// returned: the plan refuses what is not possible.
func nextUpgradeStep(want desired.Cluster, have topology.Topology, instances []topology.Instance) (desired.Cluster, *diff.UpgradeStep, map[topology.Ref]string) {
	c := climb{want: want, have: have, instances: instances, least: math.MaxInt, next: math.MaxInt}
	var known bool
	if c.wanted, known = topology.Minor(want.KubernetesVersion); !known {
		return want, nil, nil
	}
	c.survey()
	if c.least >= c.wanted {
		return want, nil, nil // its version is unknown, or already the wanted one
	}
	to := min(max(c.next, c.most), c.wanted)
	if c.laggard(to) {
		to = max(c.least, c.most)
	}
	if to == c.wanted {
		return want, c.upgradeStep(to), c.deferred(to)
	}
	at, problems := want.At(c.version(to))
	if len(problems) > 0 {
		return want, nil, nil
	}
	return at, c.upgradeStep(to), c.deferred(to)
}

// survey checks the API servers. A group without an instance goes nowhere before it has one again: its
// instance would be of the version after next, and no API server ever of the next. Nor does one with an instance of
// unknown version: it may be the one before.
func (c *climb) survey() {
	for _, group := range topology.Of[topology.AutoScalingGroup](c.have) {
		if group.Role != topology.ControlPlane && group.Role != topology.APIServer {
			continue
		}
		members := c.of(group.Ref())
		stays := len(members) == 0
		for _, m := range members {
			minor, known := topology.Minor(m.KubernetesVersion)
			if !known {
				stays = true
				continue
			}
			c.least = min(c.least, minor)
			c.most = max(c.most, minor)
			c.next = min(c.next, minor+1)
			c.running = append(c.running, m.KubernetesVersion)
		}
		if minor, known := topology.Minor(group.KubernetesVersion); known && stays {
			c.least = min(c.least, minor)
			c.next = min(c.next, minor)
			c.running = append(c.running, group.KubernetesVersion)
		}
	}
}

// of lists the instances of a group that are not on their way out.
func (c climb) of(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(c.instances), func(m topology.Instance) bool {
		return m.Group != group && m.Detached != group || m.Gone() || m.Warm()
	})
}

// laggard reports whether some kubelet would be too old for API servers of that minor version.
func (c climb) laggard(minor int) bool {
	return c.karpenterLags(minor) || slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](c.have), func(g topology.AutoScalingGroup) bool {
		return g.Role == topology.Worker && c.lags(g.Ref(), minor)
	})
}

// karpenterLags reports the same of Karpenter's nodes, and of those that it would launch now. Only Kubernetes knows what
// they run: without access to it, they are taken to run what the state store says.
func (c climb) karpenterLags(minor int) bool {
	old := func(version string) bool {
		is, known := topology.Minor(version)
		return known && minor-is > kubeletLag
	}
	for _, f := range topology.Of[topology.StoreFile](c.have) {
		if old(topology.BootVersion(f.Files())) {
			return true
		}
	}
	return slices.ContainsFunc(c.instances, func(m topology.Instance) bool { return m.NodePool != "" && !m.Gone() && old(m.KubernetesVersion) })
}

// lags reports whether an instance of the group is too old for API servers of that minor version; one whose
// version is unknown counts as such.
func (c climb) lags(group topology.Ref, minor int) bool {
	return slices.ContainsFunc(c.of(group), func(m topology.Instance) bool {
		is, _ := topology.Minor(m.KubernetesVersion)
		return minor-is > kubeletLag
	})
}

// version is the version of an upgrade step. One that all API servers are at already is no reason to replace them for
// a patch.
func (c climb) version(minor int) string {
	if minor == c.wanted {
		return c.want.KubernetesVersion
	}
	if minor > c.least {
		return c.want.UpgradeSteps[minor]
	}
	there := slices.DeleteFunc(slices.Clone(c.running), func(v string) bool {
		is, _ := topology.Minor(v)
		return is != minor
	})
	return slices.MaxFunc(there, func(a, b string) int { return semver.Compare(withV(a), withV(b)) })
}

// upgradeStep counts from where the oldest instances are; workers are often left behind on the way. It is nil for a
// way of one step.
func (c climb) upgradeStep(to int) *diff.UpgradeStep {
	from := c.least
	for _, group := range topology.Of[topology.AutoScalingGroup](c.have) {
		for _, m := range c.of(group.Ref()) {
			if minor, known := topology.Minor(m.KubernetesVersion); known && group.Role == topology.Worker {
				from = min(from, minor)
			}
		}
	}
	from = min(from, to-1) // behind by an unknown number of versions
	if c.wanted-from < 2 && to == c.wanted {
		return nil
	}
	h := &diff.UpgradeStep{Number: max(1, to-from), Of: c.wanted - from, Version: withV(c.version(to))}
	for minor := to + 1; minor < c.wanted; minor++ {
		h.Next = append(h.Next, withV(cmp.Or(c.want.UpgradeSteps[minor], fmt.Sprintf("1.%d", minor))))
	}
	if to < c.wanted {
		h.Next = append(h.Next, withV(c.want.KubernetesVersion))
	}
	return h
}

// withV is a version as Kubernetes writes it.
func withV(version string) string { return "v" + strings.TrimPrefix(version, "v") }

// deferred are the groups of workers that an upgrade step leaves alone.
func (c climb) deferred(to int) map[topology.Ref]string {
	deferred := map[topology.Ref]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](c.want.Topology) {
		if group.Role != topology.Worker {
			continue
		}
		_, there := c.have.Get(group.Ref())
		switch {
		case !there:
			deferred[group.Ref()] = "it is created when all API servers run " + withV(c.want.KubernetesVersion) + ", because a kubelet must not be newer than the API servers"
		case to < c.wanted && !c.lags(group.Ref(), to+1):
			deferred[group.Ref()] = fmt.Sprintf("its instances stay as they are in this upgrade step, and follow in a later one: kubelets may be %d minor versions older than the API servers", kubeletLag)
		}
	}
	return deferred
}
