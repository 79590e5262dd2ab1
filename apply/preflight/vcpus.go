package preflight

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
)

// An instanceClass is a set of instance families that share a vCPU quota (Amazon EC2 User Guide, "Amazon EC2 instance type
// quotas"). onDemand and spot are the codes of its two quotas.
type instanceClass struct{ families, onDemand, spot string }

// instanceClasses identifies each family by the letters before the generation number, such as "m" for m5.large.
var instanceClasses = []instanceClass{
	{"a c d h i im is m r t z", "L-1216C47A", "L-34B43A08"},
	{"f", "L-74FC7D96", "L-88CF9481"},
	{"g gr vt", "L-DB2E81BA", "L-3819A6DF"},
	{"inf", "L-1945791B", "L-B5D1601B"},
	{"p", "L-417A185B", "L-7212CCBC"},
	{"x", "L-7295265B", "L-E3A00192"},
}

// A vcpuPool is the instances that count against one vCPU quota: either the on-demand or the spot instances of a class.
type vcpuPool struct {
	instanceClass
	isSpot bool
}

func (pool vcpuPool) quota() quota {
	if pool.isSpot {
		return quota{"ec2", pool.spot, "vCPUs of spot instances of the families " + pool.families}
	}
	return quota{"ec2", pool.onDemand, "vCPUs of on-demand instances of the families " + pool.families}
}

// findVCPUPool returns the pool of an instance type, and the type's number of vCPUs. ok is false for an unknown type, and for a
// type in none of the instanceClasses. Those have their own quotas, which are not checked.
func findVCPUPool(name string, spot bool) (pool vcpuPool, vcpus int, ok bool) {
	t, known := instancetype.Find(name)
	letters := name[:max(0, strings.IndexAny(name, "0123456789-"))]
	i := slices.IndexFunc(instanceClasses, func(c instanceClass) bool { return slices.Contains(strings.Fields(c.families), letters) })
	if i < 0 {
		return vcpuPool{}, 0, false
	}
	return vcpuPool{instanceClasses[i], spot}, t.VCPUs, known
}

// vcpuDemands returns the vCPUs that the plan's additional instances need, for each quota. The demands share a single query of
// the running instances.
func vcpuDemands(ctx context.Context, clients awsapi.Clients, in Input) []demand {
	demands := map[string]*demand{}
	used := sync.OnceValues(func() (map[vcpuPool]int, error) { return countVCPUs(ctx, clients.EC2) })

	for _, up := range findScaleUps(in) {
		onDemand, spot := splitOnDemandAndSpot(up)
		for _, share := range []struct {
			count  int
			isSpot bool
		}{{onDemand, false}, {spot, true}} {
			pool, vcpus, ok := smallestInstanceType(instanceTypesOf(up.group, up.template), share.isSpot)
			if !ok || share.count == 0 {
				continue
			}

			q := pool.quota()
			if demands[q.code] == nil {
				demands[q.code] = &demand{
					quota: q,
					used: func() (int, error) {
						all, err := used()
						return all[pool], err
					},
				}
			}
			demands[q.code].add(up.group.Ref(), share.count*vcpus)
		}
	}

	var list []demand
	for _, code := range slices.Sorted(maps.Keys(demands)) {
		list = append(list, *demands[code])
	}
	return list
}

// splitOnDemandAndSpot divides the new instances into on-demand and spot, as the group's template and mixed instances policy
// would.
func splitOnDemandAndSpot(up scaleUp) (onDemand, spot int) {
	if up.group.Mixed.IsZero() && up.template.Spot.MaxPrice != "" {
		return 0, up.count
	}
	onDemand = up.group.Mixed.OnDemandCount(up.count)
	return onDemand, up.count - onDemand
}

// smallestInstanceType returns the pool and vCPUs of the type with the fewest vCPUs, so that no plan is refused because of a
// type that AWS might not choose.
func smallestInstanceType(types []string, spot bool) (pool vcpuPool, vcpus int, ok bool) {
	for _, name := range types {
		if candidate, n, known := findVCPUPool(name, spot); known && (!ok || n < vcpus) {
			pool = candidate
			vcpus = n
			ok = true
		}
	}
	return pool, vcpus, ok
}

// countVCPUs counts the vCPUs of all pending and running instances in the region by pool, including those of other clusters.
func countVCPUs(ctx context.Context, api *ec2.Client) (map[vcpuPool]int, error) {
	instances, err := awsapi.Instances(ctx, api, &ec2.DescribeInstancesInput{
		MaxResults: aws.Int32(1000),
		Filters:    []ec2types.Filter{awsapi.Filter("instance-state-name", "pending", "running")},
	})
	used := map[vcpuPool]int{}
	for _, i := range instances {
		if pool, vcpus, ok := findVCPUPool(string(i.InstanceType), i.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot); ok {
			used[pool] += vcpus
		}
	}
	return used, err
}
