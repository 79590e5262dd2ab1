package status

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// GroupProgress counts the instances of an InstanceGroup, as the status of a Deployment counts its pods. During a surge, more can
// be ready than are wanted.
type GroupProgress struct {
	// Name is that of the InstanceGroup.
	Name   string `json:"name"`
	Wanted int    `json:"wanted"`
	// Surge is how many instances a rollout has added to those, for as long as it runs.
	Surge int `json:"surge,omitempty"`
	// UpToDate counts the instances that match the manifests and have joined the cluster. It is nil if no plan has compared them.
	UpToDate *int `json:"upToDate,omitempty"`
	// Ready counts the instances that are Ready nodes, or for a bastion in service. It is nil if the nodes could not be read.
	Ready *int `json:"ready,omitempty"`
}

// IsBehind reports whether the group is known to lack up-to-date instances.
func (g GroupProgress) IsBehind() bool { return g.UpToDate != nil && *g.UpToDate < g.Wanted }

// IsShort reports whether the group is known to lack ready instances.
func (g GroupProgress) IsShort() bool { return g.Ready != nil && *g.Ready < g.Wanted }

// FormatCount formats a count of [GroupProgress].
func FormatCount(count *int) string {
	if count == nil {
		return "unknown"
	}
	return strconv.Itoa(*count)
}

// A Target is what the last plan wanted of a cluster's instances. A status keeps it, to count them again after each probe.
type Target struct {
	groups []targetGroup
	// hasPlan is false if planning has failed or the plan is refused. An instance that the plan does not list may then be outdated.
	hasPlan bool
	// verdicts has each instance that the reconcile has seen, by ID.
	verdicts map[string]verdict
	// current has the launch template versions of the instances that match the manifests.
	current map[launchVersion]bool
	// commands is what the remedies of a probe's findings are completed with.
	commands condition.Target
}

// A targetGroup is an Auto Scaling group or a pool of Karpenter, also one that AWS does not have.
type targetGroup struct {
	ref topology.Ref
	// name is that of the InstanceGroup, and title that of the group in AWS without the cluster's.
	name, title    string
	zones          []string
	minSize        int
	maxSize        int
	isPool         bool
	isControlPlane bool
	heldCount      int
}

// A verdict is what the plan says of one instance.
type verdict struct {
	isOutgoing, isHeld, keepsLostSetting bool
	// kubernetes is its version, which only a plan reads.
	kubernetes string
}

func (v verdict) differs() bool { return v.isOutgoing || v.isHeld || v.keepsLostSetting }

type launchVersion struct {
	group   topology.Ref
	version string
}

func (in Input) describeTarget() Target {
	target := Target{
		groups:   in.listTargetGroups(),
		hasPlan:  !in.hasFailure() && !in.isRefused(),
		verdicts: map[string]verdict{},
		current:  map[launchVersion]bool{},
		commands: condition.Target{Cluster: in.Cluster.Name},
	}
	if in.Cluster.ConfigBase != "" {
		target.commands.StateStore = topology.ParentFolder(in.Cluster.ConfigBase)
	}

	isOutgoing := map[string]bool{}
	for _, stage := range in.Rollout.Stages {
		for _, instance := range stage.Instances {
			isOutgoing[instance.ID] = true
		}
	}
	keepsLostSetting := map[string]bool{}
	for _, lost := range in.Plan.LostSettings {
		for _, id := range lost.Instances {
			keepsLostSetting[id] = true
		}
	}

	for _, instance := range in.State.Instances {
		found := verdict{
			isOutgoing:       isOutgoing[instance.ID],
			isHeld:           in.Plan.IsHeld(instance),
			keepsLostSetting: keepsLostSetting[instance.ID],
			kubernetes:       instance.KubernetesVersion,
		}
		target.verdicts[instance.ID] = found

		// A plan does not judge an instance that is already going.
		if !found.differs() && instance.TemplateVersion != "" && !instance.IsGone() && !instance.IsInWarmPool() {
			target.current[launchVersion{instance.Owner(), instance.TemplateVersion}] = true
		}
	}
	return target
}

func (in Input) listTargetGroups() (groups []targetGroup) {
	isUnobserved := in.hasFailure() && in.State.Topology.Len() == 0
	if isUnobserved || in.Deleted {
		return nil
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Cluster.Topology) {
		firstLabel, _, _ := strings.Cut(group.Name, ".")
		groups = append(groups, targetGroup{
			ref:            group.Ref(),
			name:           cmp.Or(group.Tags[topology.TagGroup], firstLabel),
			title:          strings.TrimSuffix(group.Name, "."+in.Cluster.Name),
			zones:          group.Zones,
			minSize:        group.Min,
			maxSize:        group.Max,
			isControlPlane: group.Role == topology.ControlPlane,
			heldCount:      len(in.Plan.Held[group.Ref()]),
		})
	}

	addon := karpenter.ReadAddon(in.Cluster.Topology)
	for _, ref := range topology.NodePoolsIn(in.Cluster.Rolling) {
		pool := addon.Pool(ref.Name)
		groups = append(groups, targetGroup{
			ref:       ref,
			name:      pool.Name,
			title:     pool.Name,
			minSize:   pool.Replicas,
			maxSize:   pool.Max,
			isPool:    true,
			heldCount: len(in.Plan.Held[ref]),
		})
	}
	return groups
}

// matches reports whether an instance is as the manifests describe it. It returns nil if that is unknown. An instance that was
// launched after the plan is known only by a sibling with the same version of the launch template.
func (t Target) matches(instance topology.Instance) *bool {
	found, wasSeen := t.verdicts[instance.ID]
	switch {
	case found.differs(), instance.IsGone(): // a plan no longer lists an old instance once that is terminated
		return new(false)
	case t.hasPlan && (wasSeen || t.current[launchVersion{instance.Owner(), instance.TemplateVersion}]):
		return new(true)
	}
	return nil
}

// countGroup returns the progress of a group with the given instances.
func (t Target) countGroup(group targetGroup, instances []topology.Instance, census health.Census) GroupProgress {
	running := slices.DeleteFunc(slices.Clone(instances), topology.Instance.IsGone)

	var upToDate, ready, outgoing int
	isCompared := t.hasPlan
	for _, instance := range running {
		node := nodeOf(instance, census)
		if node == health.NodeReady {
			ready++
		}
		if t.verdicts[instance.ID].isOutgoing {
			outgoing++
		}

		// An instance that never boots has the new template too, and would make a failed change look partly done.
		if node == health.NodeMissing {
			continue
		}
		if matches := t.matches(instance); matches == nil {
			isCompared = false
		} else if *matches {
			upToDate++
		}
	}

	progress := GroupProgress{
		Name:   group.name,
		Wanted: max(group.minSize, census.Sizes[group.ref]),
		Surge:  census.Surges[group.ref],
	}

	// Karpenter launches a successor before it removes a node. Only a static pool has a size to tell the two apart by.
	if group.isPool {
		extra := max(0, len(running)-group.minSize)
		if group.minSize > 0 {
			progress.Surge = min(extra, outgoing)
		}
		progress.Wanted += extra - progress.Surge
	}

	if isCompared {
		progress.UpToDate = &upToDate
	}
	if census.Nodes != nil {
		progress.Ready = &ready
	}
	return progress
}

// nodeOf returns the state of an instance's node. A bastion has none, and is taken for ready while it is in service.
func nodeOf(instance topology.Instance, census health.Census) health.NodeState {
	switch {
	case instance.Role != topology.Bastion:
		return census.NodeOf(instance.ID)
	case instance.InService():
		return health.NodeReady
	}
	return health.NodeNotReady
}
