package terraform

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/quorate/quorate/internal/topology"
)

func convertAutoScalingGroup(b *block) topology.Resource {
	group := topology.AutoScalingGroup{
		Name:                 b.resourceName(),
		Min:                  b.intAttr("min_size"),
		Max:                  b.intAttr("max_size"),
		Subnets:              b.refsAttr("vpc_zone_identifier", byID(topology.KindSubnet)),
		TargetGroups:         b.refsAttr("target_group_arns", topology.Given),
		ClassicLoadBalancers: b.refsAttr("load_balancers", topology.Given),
		Metrics:              sortedCopy(b.stringsAttr("enabled_metrics")),
		ProtectFromScaleIn:   b.boolAttr("protect_from_scale_in"),
		SuspendedProcesses:   sortedCopy(b.stringsAttr("suspended_processes")),
		MaxInstanceLifetime:  b.intAttr("max_instance_lifetime"),
		CapacityRebalance:    b.boolAttr("capacity_rebalance"),
		Tags:                 topology.Tags{},
		Ownership:            topology.Owned,
	}
	b.expectValue("metrics_granularity", "1Minute")

	for _, tag := range b.nestedBlocks("tag") {
		tag.expectValue("propagate_at_launch", "true")
		group.Tags[tag.stringAttr("key")] = tag.stringAttr("value")
	}
	group.Role = topology.RoleOf(group.Tags)

	for _, subnet := range b.Manifests.cluster.Spec.Subnets {
		if slices.Contains(group.Subnets, b.subnetRef(subnet)) {
			group.Zones = append(group.Zones, subnet.Zone)
		}
	}
	group.Zones = slices.Compact(sortedCopy(group.Zones))

	template := b.nestedBlock("launch_template")
	template.markRead("version") // always the latest; Quorate decides when a group gets a new version
	group.LaunchTemplate = template.refAttr("id", nil)
	if policy := b.nestedBlock("mixed_instances_policy"); !policy.isEmpty() {
		spec := b.Manifests.groups[group.Tags[topology.TagGroup]]
		group.LaunchTemplate, group.Mixed = convertMixedInstances(policy, spec)
	}

	if pool := b.nestedBlock("warm_pool"); !pool.isEmpty() {
		group.WarmPool = topology.WarmPool{
			State:       topology.WarmPoolStopped,
			MinSize:     pool.intAttr("min_size"),
			MaxPrepared: pool.intAttrOr("max_group_prepared_capacity", topology.GroupMaximum),
		}
	}
	return group
}

// convertMixedInstances returns the launch template and the settings of a mixed instances policy. Attributes that kops leaves
// out get AWS's defaults.
func convertMixedInstances(policy *block, group groupSpec) (topology.Ref, topology.MixedInstances) {
	distribution := policy.nestedBlock("instances_distribution")
	template := policy.nestedBlock("launch_template")
	mixed := topology.MixedInstances{
		OnDemandBase:    distribution.intAttr("on_demand_base_capacity"),
		OnDemandPercent: distribution.intAttrOr("on_demand_percentage_above_base_capacity", topology.DefaultOnDemandPercent),
		SpotStrategy:    cmp.Or(distribution.stringAttr("spot_allocation_strategy"), topology.DefaultSpotStrategy),
		SpotMaxPrice:    distribution.stringAttr("spot_max_price"),
	}

	if requirements := group.MixedInstancesPolicy.InstanceRequirements; requirements != nil {
		mixed.Overrides = append(mixed.Overrides, topology.InstanceOverride{Requirements: topology.InstanceRequirements{
			VCPUs:     requirements.CPU.toBounds(0),
			MemoryMiB: requirements.Memory.toBounds(resource.Mega),
			Excluded:  sortedCopy(requirements.ExcludedInstanceTypes),
			Burstable: "included",
		}})
	}
	for _, override := range template.nestedBlocks("override") {
		mixed.Overrides = append(mixed.Overrides, topology.InstanceOverride{InstanceType: override.stringAttr("instance_type")})
	}

	// The default strategy depends on the overrides, so it is set after them.
	mixed.OnDemandStrategy = cmp.Or(distribution.stringAttr("on_demand_allocation_strategy"), mixed.DefaultOnDemandStrategy())
	pools := distribution.intAttr("spot_instance_pools") // read it in any case, or it is reported as unsupported
	if mixed.SpotStrategy == topology.SpotLowestPrice {
		mixed.SpotPools = cmp.Or(pools, topology.DefaultSpotPools)
	}

	specification := template.nestedBlock("launch_template_specification")
	specification.markRead("version")
	return specification.refAttr("launch_template_id", nil), mixed
}

// instanceRequirements are read from the manifest, because kops's Terraform output leaves them out.
type instanceRequirements struct {
	CPU, Memory           quantityRange
	ExcludedInstanceTypes []string
}

type quantityRange struct{ Min, Max resource.Quantity }

// toBounds converts the range to whole multiples of unit. For memory, kops sends megabytes where AWS expects MiB.
func (r quantityRange) toBounds(unit resource.Scale) topology.Bounds {
	return topology.Bounds{Min: int(r.Min.ScaledValue(unit)), Max: int(r.Max.ScaledValue(unit))}
}

func convertLifecycleHook(b *block) topology.Resource {
	return topology.LifecycleHook{
		Name:          b.resourceName(),
		Group:         b.refAttr("autoscaling_group_name", nil),
		Transition:    b.stringAttr("lifecycle_transition"),
		DefaultResult: b.stringAttr("default_result"),
		Heartbeat:     b.intAttr("heartbeat_timeout"),
		Ownership:     topology.Owned,
	}
}
