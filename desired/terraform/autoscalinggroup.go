package terraform

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/quorate/quorate/topology"
)

func convertAutoScalingGroup(b *block) topology.Resource {
	g := topology.AutoScalingGroup{
		Name: b.name(), Min: b.number("min_size"), Max: b.number("max_size"),
		Subnets: b.refs("vpc_zone_identifier", byID(topology.KindSubnet)), TargetGroups: b.refs("target_group_arns", topology.Given),
		ClassicLoadBalancers: b.refs("load_balancers", topology.Given), Metrics: sorted(b.texts("enabled_metrics")),
		ProtectFromScaleIn: b.flag("protect_from_scale_in"), SuspendedProcesses: sorted(b.texts("suspended_processes")),
		MaxInstanceLifetime: b.number("max_instance_lifetime"), CapacityRebalance: b.flag("capacity_rebalance"),
		Tags: topology.Tags{}, Ownership: topology.Owned,
	}
	b.expect("metrics_granularity", "1Minute")
	for _, tag := range b.blocks("tag") {
		tag.expect("propagate_at_launch", "true")
		g.Tags[tag.text("key")] = tag.text("value")
	}
	g.Role = topology.RoleOf(g.Tags)
	for _, s := range b.Manifests.cluster.Spec.Subnets {
		if slices.Contains(g.Subnets, b.subnetRef(s)) {
			g.Zones = append(g.Zones, s.Zone)
		}
	}
	g.Zones = slices.Compact(sorted(g.Zones))
	template := b.child("launch_template")
	template.markRead("version") // the latest; Quorate decides when a group gets it
	g.LaunchTemplate = template.ref("id", nil)
	if policy := b.child("mixed_instances_policy"); !policy.empty() {
		g.LaunchTemplate, g.Mixed = convertMixedInstances(policy, b.Manifests.groups[g.Tags[topology.TagGroup]])
	}
	if pool := b.child("warm_pool"); !pool.empty() {
		g.WarmPool = topology.WarmPool{
			State: topology.WarmPoolStopped, MinSize: pool.number("min_size"), MaxPrepared: pool.numberOr("max_group_prepared_capacity", topology.GroupMaximum),
		}
	}
	return g
}

// convertMixedInstances fills in AWS's defaults where kops says nothing.
func convertMixedInstances(policy *block, group groupSpec) (topology.Ref, topology.MixedInstances) {
	distribution := policy.child("instances_distribution")
	template := policy.child("launch_template")
	m := topology.MixedInstances{
		OnDemandBase:    distribution.number("on_demand_base_capacity"),
		OnDemandPercent: distribution.numberOr("on_demand_percentage_above_base_capacity", topology.DefaultOnDemandPercent),
		SpotStrategy:    cmp.Or(distribution.text("spot_allocation_strategy"), topology.DefaultSpotStrategy),
		SpotMaxPrice:    distribution.text("spot_max_price"),
	}
	if r := group.MixedInstancesPolicy.InstanceRequirements; r != nil {
		m.Overrides = append(m.Overrides, topology.InstanceOverride{Requirements: topology.InstanceRequirements{
			VCPUs: r.CPU.scale(0), MemoryMiB: r.Memory.scale(resource.Mega), Excluded: sorted(r.ExcludedInstanceTypes), Burstable: "included",
		}})
	}
	for _, override := range template.blocks("override") {
		m.Overrides = append(m.Overrides, topology.InstanceOverride{InstanceType: override.text("instance_type")})
	}
	m.OnDemandStrategy = cmp.Or(distribution.text("on_demand_allocation_strategy"), m.DefaultOnDemandStrategy())
	if pools := distribution.number("spot_instance_pools"); m.SpotStrategy == topology.SpotLowestPrice {
		m.SpotPools = cmp.Or(pools, topology.DefaultSpotPools)
	}
	specification := template.child("launch_template_specification")
	specification.markRead("version")
	return specification.ref("launch_template_id", nil), m
}

// instanceRequirements come from the manifest: kops's Terraform output has none.
type instanceRequirements struct {
	CPU, Memory           quantityRange
	ExcludedInstanceTypes []string
}

type quantityRange struct{ Min, Max resource.Quantity }

// scale converts to whole units. kops sends megabytes where AWS expects MiB.
func (r quantityRange) scale(unit resource.Scale) topology.Bounds {
	return topology.Bounds{Min: int(r.Min.ScaledValue(unit)), Max: int(r.Max.ScaledValue(unit))}
}
