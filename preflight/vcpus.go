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

// A class is instance types whose vCPUs AWS limits together (Amazon EC2 User Guide, "Amazon EC2 instance
// type quotas"), on demand and as spot instances each.
type class struct{ families, onDemand, spot string }

// classes are told by the letters before a family's generation.
var classes = []class{
	{"a c d h i im is m r t z", "L-1216C47A", "L-34B43A08"},
	{"f", "L-74FC7D96", "L-88CF9481"},
	{"g gr vt", "L-DB2E81BA", "L-3819A6DF"},
	{"inf", "L-1945791B", "L-B5D1601B"},
	{"p", "L-417A185B", "L-7212CCBC"},
	{"x", "L-7295265B", "L-E3A00192"},
}

// bucket is what counts against one quota of vCPUs.
type bucket struct {
	class
	isSpot bool
}

func (b bucket) quota() quota {
	if b.isSpot {
		return quota{"ec2", b.spot, "vCPUs of spot instances of the families " + b.families}
	}
	return quota{"ec2", b.onDemand, "vCPUs of on-demand instances of the families " + b.families}
}

// bucketOf tells against what an instance counts. Types in no class have quotas of their own that are not
// checked.
func bucketOf(name string, spot bool) (b bucket, vcpus int, ok bool) {
	t, known := instancetype.Find(name)
	letters := name[:max(0, strings.IndexAny(name, "0123456789-"))]
	i := slices.IndexFunc(classes, func(c class) bool { return slices.Contains(strings.Fields(c.families), letters) })
	if i < 0 {
		return bucket{}, 0, false
	}
	return bucket{classes[i], spot}, t.VCPUs, known
}

// computeDemands count the vCPUs of the instances to come. They share one check of the instances that run.
func computeDemands(ctx context.Context, c awsapi.Clients, in Input) []demand {
	demands := map[string]*demand{}
	used := sync.OnceValues(func() (map[bucket]int, error) { return usedVCPUs(ctx, c.EC2) })
	for _, a := range arrivals(in) {
		onDemand, spot := shares(a)
		for _, share := range []struct {
			count  int
			isSpot bool
		}{{onDemand, false}, {spot, true}} {
			b, vcpus, ok := smallest(typesOf(a.group, a.template), share.isSpot)
			if !ok || share.count == 0 {
				continue
			}
			q := b.quota()
			if demands[q.code] == nil {
				demands[q.code] = &demand{quota: q, used: func() (int, error) {
					all, err := used()
					return all[b], err
				}}
			}
			demands[q.code].add(a.group.Ref(), share.count*vcpus)
		}
	}
	var list []demand
	for _, code := range slices.Sorted(maps.Keys(demands)) {
		list = append(list, *demands[code])
	}
	return list
}

// shares splits the instances to come as the group's policy does.
func shares(a arrival) (onDemand, spot int) {
	if a.group.Mixed.IsZero() && a.template.Spot.MaxPrice != "" {
		return 0, a.count
	}
	onDemand = a.group.Mixed.OnDemand(a.count)
	return onDemand, a.count - onDemand
}

// smallest is the type that takes the fewest vCPUs, so that no plan is refused for what AWS might not
// choose.
func smallest(types []string, spot bool) (b bucket, vcpus int, ok bool) {
	for _, name := range types {
		if candidate, n, known := bucketOf(name, spot); known && (!ok || n < vcpus) {
			b = candidate
			vcpus = n
			ok = true
		}
	}
	return b, vcpus, ok
}

// usedVCPUs counts what runs in the region, ours or not.
func usedVCPUs(ctx context.Context, api *ec2.Client) (map[bucket]int, error) {
	instances, err := awsapi.Instances(ctx, api, &ec2.DescribeInstancesInput{
		MaxResults: aws.Int32(1000),
		Filters:    []ec2types.Filter{awsapi.Filter("instance-state-name", "pending", "running")},
	})
	used := map[bucket]int{}
	for _, i := range instances {
		if b, vcpus, ok := bucketOf(string(i.InstanceType), i.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot); ok {
			used[b] += vcpus
		}
	}
	return used, err
}
