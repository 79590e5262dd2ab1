package planner

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/karpenter"
	"github.com/quorate/quorate/internal/topology"
)

// A Commit is a cluster as one commit describes it, rendered without access to AWS. The zero value is a cluster that does not exist.
type Commit struct {
	Topology  topology.Topology
	Manifests manifest.Set
	// Policy has the settings that the manifests give, and no observations.
	Policy       diff.Policy
	Instructions diff.Instructions
}

// BetweenCommits returns the plan from base to merged, as if base were applied and each group had its maxSize of nodes. It is what a
// pull request needs approvals for, and must not be applied.
//
// Nothing from AWS enters. Otherwise a change that waits would hide another: while a scale-down from three workers to two waits for a
// window, one to zero would terminate "the same" workers.
func BetweenCommits(base, merged Commit) diff.Plan {
	plan, _ := compareCommits(base, merged, launchInstances(base.Topology))
	for i, change := range plan.Changes {
		if disturbsFullGroup(change) {
			plan.Changes[i].Effect = max(change.Effect, diff.Roll)
		}
	}
	return plan
}

// AfterBase returns the plan from base to merged for the given instances, as if they had been launched from base and were healthy. It
// says what a pull request alone does to a cluster of that size, and must not be applied.
func AfterBase(base, merged Commit, instances []topology.Instance) (_ diff.Plan, launched []topology.Instance) {
	for _, instance := range instances {
		if group, found := topology.Find[topology.AutoScalingGroup](base.Topology, instance.Group); found {
			template, _ := topology.Find[topology.LaunchTemplate](base.Topology, group.LaunchTemplate)
			fresh := launchInstance(group)
			fresh.InstanceType, fresh.KubernetesVersion = template.InstanceType, group.KubernetesVersion
			fresh.ID, fresh.Launched, fresh.ReadyAfter = instance.ID, instance.Launched, instance.ReadyAfter
			if slices.Contains(group.Zones, instance.Zone) {
				fresh.Zone = instance.Zone
			}
			instance = fresh
		}
		launched = append(launched, instance)
	}

	plan, in := compareCommits(base, merged, launched)
	if plan.Rotation.IsSet() {
		plan.KeyRolls = PredictKeyRolls(in, plan, plan.Rotation)
	}
	return plan, launched
}

// compareCommits returns the plan, and what it was computed from.
func compareCommits(base, merged Commit, instances []topology.Instance) (diff.Plan, diff.Input) {
	if merged.Topology.Len() == 0 {
		return diff.Teardown(base.Topology, instances), diff.Input{}
	}

	policy := merged.Policy
	policy.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{}
	for _, template := range topology.Of[topology.LaunchTemplate](base.Topology) {
		version := topology.TemplateVersion{Content: template, Digest: template.Digest(), BootHash: template.BootHash()}
		policy.TemplateVersions[template.Ref()] = map[string]topology.TemplateVersion{onlyVersion: version}
	}

	want := addons.SpareNodes(merged.Topology, base.Topology, "")
	have := withSharedResources(base.Topology, want)
	plan := Between(policy, want, have, instances)
	for i := range plan.Changes {
		countRefusal(&plan.Changes[i])
	}

	plan.RecordRelaxedSettings(merged.Topology, merged.Policy.Rolling, base.Policy.Rolling)
	plan.RecordInstructions(base.Topology, base.Instructions, merged.Instructions)
	plan.ClassifySecurity(base.Manifests, merged.Manifests)
	return plan, diff.Input{Policy: policy, Want: want, Have: have, Instances: instances}
}

// onlyVersion is the version of each launch template of a [Commit].
const onlyVersion = "1"

// launchInstances returns one healthy, up-to-date instance for each group that can have any. It stands for all nodes of its group, so
// that a maxSize of 100,000 costs no more than one of 3. [disturbsFullGroup] has what depends on their number.
func launchInstances(cluster topology.Topology) (instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](cluster) {
		if group.Max == 0 || len(group.Zones) == 0 {
			continue
		}

		instances = append(instances, launchInstance(group))
	}

	for _, pool := range karpenter.ReadAddon(cluster).Pools() {
		instances = append(instances, topology.Instance{
			ID:       pool.Name,
			Pool:     pool.Ref(),
			NodePool: pool.Name,
			Role:     topology.Worker,
			State:    "running",
		})
	}
	return instances
}

// launchInstance returns a healthy, up-to-date instance of a group.
func launchInstance(group topology.AutoScalingGroup) topology.Instance {
	instance := topology.Instance{
		ID:              group.Name,
		Group:           group.Ref(),
		Role:            group.Role,
		Template:        group.Template,
		TemplateVersion: onlyVersion,
		State:           "running",
		Lifecycle:       "InService",
		Healthy:         true,
	}
	if len(group.Zones) > 0 {
		instance.Zone = group.Zones[0]
	}
	return instance
}

// withSharedResources returns have with the resources that want only refers to, such as an existing subnet. They are taken to exist.
func withSharedResources(have, want topology.Topology) topology.Topology {
	resources := maps.Collect(have.All())
	for ref, resource := range want.All() {
		if _, exists := resources[ref]; !exists && topology.OwnershipOf(resource) == topology.Shared {
			resources[ref] = resource
		}
	}

	complete, err := topology.New(slices.Collect(maps.Values(resources))...)
	if err != nil {
		return have // they then count as created
	}
	return complete
}

// countRefusal gives a forbidden change the effect that it would have. A forbidden change has no risk, because it is never applied. But
// the plan against AWS can allow what this one forbids: the revert of an upgrade that has not begun is no downgrade.
func countRefusal(c *diff.Change) {
	switch {
	case c.Effect != diff.Forbid:
		return
	case c.Have == nil:
		c.Effect = diff.Create
	case c.Want == nil:
		c.Effect = diff.Delete
	case c.Ref.Kind == topology.KindAutoScalingGroup:
		c.AllowAs(diff.Roll)
		c.Effect = diff.Roll
	default:
		c.AllowAs(diff.InPlace)
		c.Effect = max(c.Effect, diff.InPlace)
	}
}

// disturbsFullGroup reports whether the change of a group could terminate some of its instances if it had up to maxSize of them.
func disturbsFullGroup(c diff.Change) bool {
	want, isWanted := c.Want.(topology.AutoScalingGroup)
	have, exists := c.Have.(topology.AutoScalingGroup)
	if !isWanted || !exists || have.Max == 0 {
		return false
	}

	losesSubnet := slices.ContainsFunc(have.Subnets, func(subnet topology.Ref) bool { return !slices.Contains(want.Subnets, subnet) })
	return want.Max < have.Max || changesSpotShare(want.Mixed, have.Mixed, have.Max) || losesSubnet || len(c.Terminations) > 0
}

// changesSpotShare reports whether a new policy has another number of on-demand instances at any size of the group. The largest would not
// do: 50% and 60% are both three of five instances, but one and two of two.
func changesSpotShare(want, have topology.MixedInstances, maxSize int) bool {
	if want.IsZero() {
		return false
	}

	// Nothing differs below the lower base, and two percentages differ within a hundred instances above it.
	first := min(want.OnDemandBase, have.OnDemandBase)
	for size := first; size <= min(maxSize, first+100); size++ {
		if want.OnDemandCount(size) != have.OnDemandCount(size) {
			return true
		}
	}
	return want.OnDemandCount(maxSize) != have.OnDemandCount(maxSize)
}
