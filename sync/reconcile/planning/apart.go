package planning

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/pinning"
)

// Apart tells a pull request's own change from what is pending on its base branch. It is only for display.
type Apart struct {
	// Own is the plan that the pull request would have if the base branch were applied, and the cluster at rest.
	Own Planned
	// Shown is Own as a reviewer reads it, with the warnings and blockers that only the plan against AWS has.
	Shown render.Plan
	// Pending is the headline of the base branch's plan: its drift, and the commits that are not applied yet.
	Pending string
}

// planApart plans a merge by itself. From AWS it takes only the sizes of the groups, the ages and boot times of their nodes, and the
// new AMIs.
func (p Planner) planApart(commits renderedMerge, live Planned, base diff.Plan) *Apart {
	before, after := commits.base, commits.merged
	after.Topology = withRefreshedImages(commits, live)
	after.Policy.Now = live.At
	after.Policy.Rolling = withoutOldAgeLimits(after.Policy.Rolling, before.Policy.Rolling)

	instances := listRestingInstances(live.State, before.Topology)
	sizes := map[topology.Ref]int{}
	for _, instance := range instances {
		sizes[instance.Group]++
	}
	after.Policy.Capacities = sizes

	own := live
	own.Plan, instances = planner.AfterBase(before, after, instances)
	own.Plan.Cluster, own.Plan.Region = live.Plan.Cluster, live.Plan.Region
	own.Plan.LocateFindings(commits.Result.Locate)
	own.Cluster.Topology = after.Topology
	own.State = actual.State{Topology: before.Topology, Instances: instances, Facts: actual.Facts{Desired: sizes}}
	own.Accepted.Rolling = before.Policy.Rolling
	own.Blockers, own.untagged = nil, nil
	if commits.Base.KubernetesVersion != commits.Result.KubernetesVersion {
		own.Plan.UpgradeStep = live.Plan.UpgradeStep
	}
	if base.AffectsQuorum() { // the member that is missing now may be the one that is being replaced
		own.ControlPlane = nil
	}

	own.Steps = order.Steps(own.Plan, order.Status{})
	own.Rollout = describeRollout(own)
	own.Rollout.QuorumLost, own.Rollout.VolumesLost = live.Rollout.QuorumLost, live.Rollout.VolumesLost
	own.Cost = estimateCost(p.Prices, own)

	whole, shown := live.Render(), own.Render()
	shown.EditedAnnotations = desired.ListEditedAnnotations(commits.Base.Annotations(), commits.Result.Annotations())
	shown.OnlyDrift = false
	shown.Warnings, shown.Notes = whole.Warnings, whole.Notes
	shown.Kept, shown.Unmanaged, shown.LostSettings = whole.Kept, whole.Unmanaged, whole.LostSettings
	if len(own.Rollout.Stages) > 0 { // a halt, or a drain that is stuck, stops only a change that replaces nodes
		shown.Blockers = whole.Blockers
	}

	pending := render.Plan{Rollout: render.Rollout{UpgradeStep: base.UpgradeStep}}
	for _, change := range base.Changes {
		pending.Lines = append(pending.Lines, render.Line{Change: change})
	}
	return &Apart{Own: own, Shown: shown, Pending: pending.Headline()}
}

// withRefreshedImages returns the topology of the merge result with the AMIs that its edit of quorate.dev/refresh-image brings. Both
// commits have the same name for the image, so they do not show that.
func withRefreshedImages(commits renderedMerge, live Planned) topology.Topology {
	resources := commits.merged.Topology
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		isRefreshed := commits.merged.Instructions.RefreshImage[group.Ref()] != commits.base.Instructions.RefreshImage[group.Ref()]
		i := slices.IndexFunc(live.Images, func(image pinning.Image) bool { return image.Group == group.Ref() })
		if !isRefreshed || i < 0 || !live.Plan.Change(group.LaunchTemplate).Has("image") {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](resources, group.LaunchTemplate)
		template.Image = live.Images[i].Pin.AMI
		group.Template = template.Digest()
		resources = resources.Swap(template.Ref(), template).Swap(group.Ref(), group)
	}
	return resources
}

// withoutOldAgeLimits leaves out the quorate.dev/roll-at and quorate.dev/max-instance-age that the base branch has too. The nodes that
// those replace are pending, and none of the pull request's doing.
func withoutOldAgeLimits(merged, base map[topology.Ref]topology.RollingUpdate) map[topology.Ref]topology.RollingUpdate {
	merged = maps.Clone(merged)
	for group, limits := range merged {
		limits.RollAt = slices.DeleteFunc(slices.Clone(limits.RollAt), func(at time.Time) bool {
			return slices.ContainsFunc(base[group].RollAt, at.Equal)
		})
		if limits.MaxAge == base[group].MaxAge {
			limits.MaxAge = 0
		}
		merged[group] = limits
	}
	return merged
}
