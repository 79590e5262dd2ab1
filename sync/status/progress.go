package status

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// GroupProgress counts the instances of an InstanceGroup, as the status of a Deployment counts its pods. During a surge, more can
// be ready than are wanted.
type GroupProgress struct {
	// Name is that of the InstanceGroup.
	Name   string `json:"name"`
	Wanted int    `json:"wanted"`
	// UpToDate counts the instances that match the manifests. It is nil without a plan.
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

// countGroups returns the progress of each group in the manifests, also of one that AWS does not have.
func (in Input) countGroups() (groups []GroupProgress) {
	if in.hasFailure() && in.State.Topology.Len() == 0 {
		return nil // AWS was not observed
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Cluster.Topology) {
		progress := in.countInstances(group.Ref())
		progress.Name, _, _ = strings.Cut(group.Name, ".")
		if name := group.Tags[topology.TagGroup]; name != "" {
			progress.Name = name
		}
		progress.Wanted = max(group.Min, in.State.Facts.Desired[group.Ref()])
		groups = append(groups, progress)
	}

	addon := karpenter.ReadAddon(in.Cluster.Topology)
	for _, ref := range topology.NodePoolsIn(in.Cluster.Rolling) {
		pool := addon.Pool(ref.Name)
		progress := in.countInstances(ref)
		progress.Name = pool.Name
		progress.Wanted = max(progress.Wanted, pool.Replicas)
		groups = append(groups, progress)
	}
	return groups
}

// countInstances counts the running instances of a group. All of them count as wanted.
func (in Input) countInstances(group topology.Ref) GroupProgress {
	isOutdated := map[string]bool{}
	if i := slices.IndexFunc(in.Rollout.Stages, func(s render.Stage) bool { return s.Group == group }); i >= 0 {
		for _, instance := range in.Rollout.Stages[i].Instances {
			isOutdated[instance.ID] = true
		}
	}

	var running, upToDate, ready int
	for _, instance := range in.State.Instances {
		if instance.Owner() != group || instance.IsGone() || instance.IsInWarmPool() {
			continue
		}

		running++
		isKeptByInstance := func(lost diff.LostSetting) bool { return slices.Contains(lost.Instances, instance.ID) }
		if !isOutdated[instance.ID] && !in.Plan.IsHeld(instance) && !slices.ContainsFunc(in.Plan.LostSettings, isKeptByInstance) {
			upToDate++
		}
		isWorkingBastion := instance.Role == topology.Bastion && instance.InService()
		if isWorkingBastion || in.Nodes.ByInstance[instance.ID].Ready {
			ready++
		}
	}

	progress := GroupProgress{Wanted: running}
	if !in.hasFailure() && !in.isRefused() {
		progress.UpToDate = &upToDate
	}
	if in.Nodes.HasAccess && in.Nodes.Err == nil {
		progress.Ready = &ready
	}
	return progress
}
