package preflight

import (
	"context"
	"math"
	"sync"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// surgeShare leaves half of what is free to others. An autoscaler, or another team in the account, must still be able to launch while a
// rollout runs at a pace that nobody has asked for.
const surgeShare = 2

// measureSurgeRoom returns [Findings.SurgeRoom]. A lack of room is no problem of the plan: the rollout only takes longer. So it is with a
// quota that cannot be read.
func measureSurgeRoom(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) map[topology.Ref]int {
	if len(in.SlowStarts) == 0 {
		return nil
	}

	countUsed := sync.OnceValues(func() (map[vcpuPool]int, error) { return countVCPUs(ctx, clients.EC2) })
	free := map[vcpuPool]int{}
	countFree := func(pool vcpuPool) (int, error) {
		if count, isKnown := free[pool]; isKnown {
			return count, nil
		}

		limit, err := getQuotaLimit(ctx, clients.Quotas, pool.quota())
		if err != nil {
			return 0, err
		}
		used, err := countUsed()
		if err != nil {
			return 0, err
		}
		free[pool] = limit - used[pool]
		return free[pool], nil
	}

	// The instances that the plan adds for good come first.
	added := 0
	for _, up := range findScaleUps(in) {
		added += up.count
	}

	rooms := map[topology.Ref]int{}
	for _, ref := range in.SlowStarts {
		group, _ := topology.Find[topology.AutoScalingGroup](in.Want, ref)
		fitting := countFittingInSubnets(in, group)
		for _, usage := range listVCPUUsages(in, group) {
			vcpus, err := countFree(usage.pool)
			if err != nil {
				findings.addWarning("%s is replaced one instance at a time, because its quota is unknown: %s", group.Name, awscall.Explain(err))
				fitting = 0
				break
			}
			fitting = min(fitting, vcpus/usage.vcpus)
		}

		sharers := max(1, min(in.ParallelGroups, len(in.SlowStarts)))
		rooms[ref] = max(0, fitting-added) / surgeShare / sharers
	}
	return rooms
}

// listVCPUUsages returns what a new instance of a group may count against the quotas, for each type and each market that AWS may choose.
func listVCPUUsages(in Input, group topology.AutoScalingGroup) (usages []vcpuUsage) {
	template, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
	members := topology.ActiveInstances(group.Ref(), in.Have.Instances)

	// A group with instance requirements names no type, and is taken to launch those that it has.
	types := instanceTypesOf(group, template)
	if len(types) == 0 {
		for _, instance := range members {
			types = append(types, instance.InstanceType)
		}
	}

	for _, share := range splitOnDemandAndSpot(scaleUp{group: group, template: template, count: max(group.Min, len(members))}) {
		for _, name := range types {
			if usage, ok := findVCPUUsage(name, share.isSpot); ok && share.count > 0 {
				usages = append(usages, usage)
			}
		}
	}
	return usages
}

// countFittingInSubnets returns how many instances of a group the free addresses are enough for. Auto Scaling spreads them evenly, so the
// fullest subnet decides. With the VPC's own network, a node also takes the addresses of its pods.
func countFittingInSubnets(in Input, group topology.AutoScalingGroup) int {
	perInstance := 1
	for _, instance := range topology.ActiveInstances(group.Ref(), in.Have.Instances) {
		count := 0
		for _, prefix := range instance.Addresses {
			if prefix.Addr().Is4() {
				count += 1 << (32 - prefix.Bits())
			}
		}
		perInstance = max(perInstance, count)
	}

	fitting := math.MaxInt32
	for _, ref := range group.Subnets {
		subnet, _ := topology.Find[topology.Subnet](in.Want, ref)
		isIPv6Only := !subnet.CIDR.IsValid() && subnet.IPv6CIDR != ""
		if free, isKnown := freeAddresses(in, ref); isKnown && !isIPv6Only {
			fitting = min(fitting, free/perInstance*len(group.Subnets))
		}
	}
	return fitting
}
