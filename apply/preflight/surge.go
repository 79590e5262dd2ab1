package preflight

import (
	"context"
	"fmt"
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

		limit, _, err := findQuotaLimit(ctx, clients.Quotas, pool.quota())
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

	blocks := map[topology.Ref]int{}
	countBlocks := func(subnet topology.Ref) (int, error) {
		if count, isKnown := blocks[subnet]; isKnown {
			return count, nil
		}

		count, err := countFreePrefixes(ctx, clients.EC2, in, subnet)
		if err != nil {
			return 0, err
		}
		blocks[subnet] = count
		return count, nil
	}

	// The instances that the plan adds for good come first.
	added := 0
	for _, up := range findScaleUps(in) {
		added += up.count
	}

	rooms := map[topology.Ref]int{}
	for _, ref := range in.SlowStarts {
		group, _ := topology.Find[topology.AutoScalingGroup](in.Want, ref)
		inQuotas, err := countFittingInQuotas(in, group, countFree)
		if err != nil {
			findings.addWarning("%s is replaced one instance at a time, because its quota is unknown: %s", group.Name, awscall.Explain(err))
		}
		inSubnets, err := countFittingInSubnets(in, group, countBlocks)
		if err != nil {
			findings.addWarning("%s is replaced one instance at a time, because its free prefixes are unknown: %s", group.Name, awscall.Explain(err))
		}

		rooms[ref] = max(0, min(inQuotas, inSubnets)-added) / surgeShare
	}
	return rooms
}

// countFittingInQuotas returns how many instances of a group the free vCPUs are enough for, whichever type and market AWS chooses.
func countFittingInQuotas(in Input, group topology.AutoScalingGroup, countFree func(vcpuPool) (int, error)) (int, error) {
	template, _ := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
	members := topology.ActiveInstances(group.Ref(), in.Have.Instances)

	// A group with instance requirements names no type, and is taken to launch those that it has.
	types := instanceTypesOf(group, template)
	if len(types) == 0 {
		for _, instance := range members {
			types = append(types, instance.InstanceType)
		}
	}

	fitting := math.MaxInt32
	for _, share := range splitOnDemandAndSpot(scaleUp{group: group, template: template, count: max(group.Min, len(members))}) {
		if share.count == 0 {
			continue
		}

		for _, name := range types {
			usage, isKnown := findVCPUUsage(name, share.isSpot)
			if !isKnown {
				return 0, fmt.Errorf("there is no known quota for %s", name)
			}
			vcpus, err := countFree(usage.pool)
			if err != nil {
				return 0, err
			}
			fitting = min(fitting, vcpus/usage.vcpus)
		}
	}
	return fitting, nil
}

// countFittingInSubnets returns how many instances of a group the free addresses are enough for. Auto Scaling spreads them evenly, so the
// fullest subnet decides. With the VPC's own network, a node also takes the addresses of its pods.
func countFittingInSubnets(in Input, group topology.AutoScalingGroup, countBlocks func(subnet topology.Ref) (int, error)) (int, error) {
	addresses, blocks := measureAddressUse(topology.ActiveInstances(group.Ref(), in.Have.Instances))

	fitting := math.MaxInt32
	for _, ref := range group.Subnets {
		subnet, _ := topology.Find[topology.Subnet](in.Want, ref)
		isIPv6Only := !subnet.CIDR.IsValid() && subnet.IPv6CIDR != ""
		free, isKnown := freeAddresses(in, ref)
		if !isKnown || isIPv6Only {
			continue
		}
		fitting = min(fitting, free/addresses*len(group.Subnets))

		if blocks > 0 {
			freeBlocks, err := countBlocks(ref)
			if err != nil {
				return 0, err
			}
			fitting = min(fitting, freeBlocks/blocks*len(group.Subnets))
		}
	}
	return fitting, nil
}

// measureAddressUse returns the most IPv4 addresses that one of the instances has, and the most free /28 blocks that one like it could
// take. The latter is zero without prefixes. With them, single addresses count too, because EC2 may put each into a free block.
func measureAddressUse(instances []topology.Instance) (addresses, blocks int) {
	addresses = 1
	for _, instance := range instances {
		count := 0
		ranges := 0
		for _, prefix := range instance.Addresses {
			if prefix.Addr().Is4() {
				count += 1 << (32 - prefix.Bits())
				ranges++
			}
		}

		addresses = max(addresses, count)
		if hasPrefixes := count > ranges; hasPrefixes {
			blocks = max(blocks, ranges)
		}
	}
	return addresses, blocks
}
