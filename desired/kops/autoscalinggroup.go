package main

import (
	"cmp"
	"slices"

	"k8s.io/kops/upup/pkg/fi"
	"k8s.io/kops/upup/pkg/fi/cloudup/awstasks"
	"k8s.io/utils/ptr"

	"github.com/quorate/quorate/topology"
)

func (tasks) autoScalingGroup(t *awstasks.AutoscalingGroup) (topology.AutoScalingGroup, error) {
	g := topology.AutoScalingGroup{
		Name: fi.ValueOf(t.Name), Role: topology.RoleOf(t.Tags), LaunchTemplate: topology.Ref{Kind: topology.KindLaunchTemplate, Name: fi.ValueOf(t.LaunchTemplate.Name)},
		Min: int(fi.ValueOf(t.MinSize)), Max: int(fi.ValueOf(t.MaxSize)), Mixed: mixedInstances(t),
		Subnets: refs(t.Subnets, subnetRef), TargetGroups: refs(t.TargetGroups, targetGroupRef), ClassicLoadBalancers: refs(t.LoadBalancers, classicELBRef),
		Metrics: sorted(t.Metrics), ProtectFromScaleIn: fi.ValueOf(t.InstanceProtection), SuspendedProcesses: sorted(fi.ValueOf(t.SuspendProcesses)),
		MaxInstanceLifetime: int(fi.ValueOf(t.MaxInstanceLifetime)), CapacityRebalance: fi.ValueOf(t.CapacityRebalance),
		Tags: t.Tags, Ownership: topology.Owned,
	}
	for _, s := range t.Subnets {
		g.Zones = append(g.Zones, fi.ValueOf(s.AvailabilityZone))
	}
	g.Zones = slices.Compact(sorted(g.Zones))
	if pool := t.WarmPool; pool != nil && fi.ValueOf(pool.Enabled) {
		g.WarmPool = topology.WarmPool{State: topology.WarmPoolStopped, MinSize: int(pool.MinSize), MaxPrepared: int(ptr.Deref(pool.MaxSize, topology.GroupMaximum))}
	}
	return g, nil
}

// mixedInstances fills in what AWS takes where kops says nothing.
func mixedInstances(t *awstasks.AutoscalingGroup) topology.MixedInstances {
	if !t.UseMixedInstancesPolicy() {
		return topology.MixedInstances{}
	}
	m := topology.MixedInstances{
		OnDemandBase: int(fi.ValueOf(t.MixedOnDemandBase)), OnDemandPercent: int(ptr.Deref(t.MixedOnDemandAboveBase, topology.DefaultOnDemandPercent)),
		SpotStrategy: cmp.Or(fi.ValueOf(t.MixedSpotAllocationStrategy), topology.DefaultSpotStrategy), SpotMaxPrice: fi.ValueOf(t.MixedSpotMaxPrice),
	}
	if r := t.InstanceRequirements; r != nil {
		m.Overrides = append(m.Overrides, topology.InstanceOverride{Requirements: topology.InstanceRequirements{
			VCPUs:     topology.Bounds{Min: int(fi.ValueOf(r.CPUMin)), Max: int(fi.ValueOf(r.CPUMax))},
			MemoryMiB: topology.Bounds{Min: int(fi.ValueOf(r.MemoryMin)), Max: int(fi.ValueOf(r.MemoryMax))},
			Excluded:  sorted(r.ExcludedInstanceTypes), Burstable: "included",
		}})
	}
	for _, name := range t.MixedInstanceOverrides {
		m.Overrides = append(m.Overrides, topology.InstanceOverride{InstanceType: name})
	}
	m.OnDemandStrategy = cmp.Or(fi.ValueOf(t.MixedOnDemandAllocationStrategy), m.DefaultOnDemandStrategy())
	if m.SpotStrategy == topology.SpotLowestPrice {
		m.SpotPools = cmp.Or(int(fi.ValueOf(t.MixedSpotInstancePools)), topology.DefaultSpotPools)
	}
	return m
}
