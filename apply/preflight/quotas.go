package preflight

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	quotatypes "github.com/aws/aws-sdk-go-v2/service/servicequotas/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// A quota is a regional limit of the account, identified by its Service Quotas codes. what describes it in messages.
type quota struct {
	service, code, what string
	// sharedCode is the quota that applies in an account that lacks this one, or "".
	sharedCode string
}

// The networking quotas (Amazon VPC User Guide, "Amazon VPC quotas"; Elastic Load Balancing, "Quotas for your Network Load
// Balancers"). The codes come from `aws service-quotas list-service-quotas`.
var (
	vpcQuota          = quota{service: "vpc", code: "L-F678F1CE", what: "VPCs"}
	elasticIPQuota    = quota{service: "ec2", code: "L-0263D0A3", what: "elastic IPs"}
	loadBalancerQuota = quota{service: "elasticloadbalancing", code: "L-69A177A2", what: "network load balancers"}
)

// A demand is how much of a quota the plan needs in addition to what is in use.
type demand struct {
	quota
	ref        topology.Ref // the first resource that adds to the demand; problems are reported on it
	additional int
	used       func() (int, error)
}

func (d *demand) add(ref topology.Ref, n int) {
	if d.additional == 0 {
		d.ref = ref
	}
	d.additional += n
}

// checkQuotas checks that current usage plus the plan's additions fits the account's quotas. It only reads the quotas that the
// plan adds to.
func checkQuotas(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	demands := append(networkDemands(ctx, clients, in), vcpuDemands(ctx, clients, in)...)
	return checkConcurrently(ctx, demands, findings, func(ctx context.Context, d demand, findings *Findings) error {
		return d.checkLimit(ctx, clients.Quotas, in.Region, findings)
	})
}

func (d demand) checkLimit(ctx context.Context, api *servicequotas.Client, region string, findings *Findings) error {
	var limit, used int
	var code string
	err := awsapi.RunConcurrently(
		func() (err error) {
			limit, code, err = findQuotaLimit(ctx, api, d.quota)
			return err
		},
		func() (err error) {
			used, err = d.used()
			return err
		},
	)
	if err != nil {
		return err
	}

	if used+d.additional > limit {
		findings.addProblem(d.ref, condition.Of(condition.QuotaExceeded,
			"limit", limit,
			"what", d.what,
			"region", region,
			"used", used,
			"more", d.additional,
			"quota", code,
			"service", d.service,
		))
	}
	return nil
}

// findQuotaLimit is [getQuotaLimit] for a quota that the account may lack. It also returns the code of the one that it has read.
func findQuotaLimit(ctx context.Context, api *servicequotas.Client, q quota) (limit int, code string, err error) {
	limit, err = getQuotaLimit(ctx, api, q)
	if _, isMissing := errors.AsType[*quotatypes.NoSuchResourceException](err); isMissing && q.sharedCode != "" {
		q.code = q.sharedCode
		limit, err = getQuotaLimit(ctx, api, q)
	}
	return limit, q.code, err
}

// getQuotaLimit returns the account's value for a quota, or the AWS default if it was never changed.
func getQuotaLimit(ctx context.Context, api *servicequotas.Client, q quota) (int, error) {
	out, err := api.GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: &q.service, QuotaCode: &q.code})
	if err == nil {
		return q.limitOf(out.Quota)
	}
	if _, unset := errors.AsType[*quotatypes.NoSuchResourceException](err); !unset {
		return 0, fmt.Errorf("read the quota of %s: %w", q.what, err)
	}

	defaults, err := api.GetAWSDefaultServiceQuota(ctx, &servicequotas.GetAWSDefaultServiceQuotaInput{ServiceCode: &q.service, QuotaCode: &q.code})
	if err != nil {
		return 0, fmt.Errorf("read the default quota of %s: %w", q.what, err)
	}
	return q.limitOf(defaults.Quota)
}

// limitOf returns the value in an answer of Service Quotas. That asks some services with the caller's permissions. If they refuse, it
// answers without a value, which does not mean zero.
func (q quota) limitOf(answer *quotatypes.ServiceQuota) (int, error) {
	switch {
	case answer != nil && answer.ErrorReason != nil:
		return 0, fmt.Errorf("AWS has no value for the quota of %s: %s", q.what, aws.ToString(answer.ErrorReason.ErrorMessage))
	case answer == nil || answer.Value == nil:
		return 0, fmt.Errorf("AWS has no value for the quota of %s", q.what)
	}
	return int(*answer.Value), nil
}

// networkDemands returns the demands for the VPCs, elastic IPs and network load balancers that the plan creates. These are the
// kinds with the tightest quotas.
func networkDemands(ctx context.Context, clients awsapi.Clients, in Input) []demand {
	vpcs := demand{quota: vpcQuota, used: func() (int, error) { return countVPCs(ctx, clients.EC2) }}
	addresses := demand{quota: elasticIPQuota, used: func() (int, error) { return countElasticIPs(ctx, clients.EC2) }}
	balancers := demand{quota: loadBalancerQuota, used: func() (int, error) { return in.Have.Facts.NetworkLoadBalancers, nil }}

	for _, change := range in.Changes {
		if !change.isCreate() || topology.OwnershipOf(change.Want) != topology.Owned {
			continue
		}
		switch change.Want.(type) {
		case topology.VPC:
			vpcs.add(change.Ref, 1)
		case topology.ElasticIP:
			addresses.add(change.Ref, 1)
		case topology.LoadBalancer:
			balancers.add(change.Ref, 1)
		}
	}
	return slices.DeleteFunc([]demand{vpcs, addresses, balancers}, func(d demand) bool { return d.additional == 0 })
}

func countVPCs(ctx context.Context, api *ec2.Client) (int, error) {
	pages := ec2.NewDescribeVpcsPaginator(api, &ec2.DescribeVpcsInput{MaxResults: aws.Int32(1000)})
	vpcs, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeVpcsOutput) []ec2types.Vpc { return p.Vpcs })
	if err != nil {
		return 0, fmt.Errorf("count the VPCs of the region: %w", err)
	}
	return len(vpcs), nil
}

func countElasticIPs(ctx context.Context, api *ec2.Client) (int, error) {
	out, err := api.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{})
	if err != nil {
		return 0, fmt.Errorf("count the elastic IPs of the region: %w", err)
	}

	// Addresses that AWS manages, such as those of Application Load Balancers, do not count against the quota.
	counted := slices.DeleteFunc(out.Addresses, func(address ec2types.Address) bool { return address.ServiceManaged != "" })
	return len(counted), nil
}

// An instanceClass is a set of instance families that share a vCPU quota (Amazon EC2 User Guide, "Amazon EC2 instance type
// quotas"). It has one quota for on-demand instances, and one for spot instances.
type instanceClass struct {
	families               string // separated by spaces, as messages show them
	onDemandCode, spotCode string
	sharedSpotCode         string // see [quota]
}

// instanceClasses identifies each family by the letters before the generation number, such as "m" for m5.large.
var instanceClasses = []instanceClass{
	{families: "a c d h i im is m r t z", onDemandCode: "L-1216C47A", spotCode: "L-34B43A08"},
	{families: "f", onDemandCode: "L-74FC7D96", spotCode: "L-88CF9481"},
	{families: "g gr vt", onDemandCode: "L-DB2E81BA", spotCode: "L-3819A6DF"},
	{families: "inf", onDemandCode: "L-1945791B", spotCode: "L-B5D1601B"},
	{families: "p", onDemandCode: "L-417A185B"},
	{families: "x", onDemandCode: "L-7295265B", spotCode: "L-E3A00192"},
}

// spotClassesOfP replace the family P for spot instances, whose quotas go by generation. AWS names none for later generations.
var spotClassesOfP = []instanceClass{
	{families: "p2 p3 p4", spotCode: "L-7212CCBC"},
	{families: "p5", spotCode: "L-C4BD4855", sharedSpotCode: "L-7212CCBC"},
}

// A vcpuPool is the instances that count against one vCPU quota: either the on-demand or the spot instances of a class.
type vcpuPool struct {
	instanceClass
	isSpot bool
}

func (pool vcpuPool) quota() quota {
	if pool.isSpot {
		return quota{service: "ec2", code: pool.spotCode, sharedCode: pool.sharedSpotCode, what: "vCPUs of spot instances of the families " + pool.families}
	}
	return quota{service: "ec2", code: pool.onDemandCode, what: "vCPUs of on-demand instances of the families " + pool.families}
}

// A vcpuUsage is what one instance counts against the quota of its pool.
type vcpuUsage struct {
	pool  vcpuPool
	vcpus int
}

// findVCPUUsage returns the pool of an instance type, and the type's number of vCPUs. ok is false for an unknown type, and for a
// type in none of the instanceClasses. Those have their own quotas, which are not checked.
func findVCPUUsage(name string, isSpot bool) (usage vcpuUsage, ok bool) {
	instanceType, known := instancetype.Find(name)
	familyEnd := strings.IndexAny(name, "0123456789-")
	if !known || familyEnd < 0 {
		return vcpuUsage{}, false
	}

	classes := instanceClasses
	family := name[:familyEnd]
	if isSpot && family == "p" {
		classes = spotClassesOfP
		family = name[:familyEnd+1]
	}

	for _, class := range classes {
		if slices.Contains(strings.Fields(class.families), family) {
			pool := vcpuPool{instanceClass: class, isSpot: isSpot}
			return vcpuUsage{pool: pool, vcpus: instanceType.VCPUs}, true
		}
	}
	return vcpuUsage{}, false
}

// vcpuDemands returns the vCPUs that the plan's additional instances need, for each quota. The demands share a single query of
// the running instances.
func vcpuDemands(ctx context.Context, clients awsapi.Clients, in Input) []demand {
	countByPool := sync.OnceValues(func() (map[vcpuPool]int, error) { return countVCPUs(ctx, clients.EC2) })
	newDemand := func(pool vcpuPool) *demand {
		used := func() (int, error) {
			byPool, err := countByPool()
			if err != nil {
				return 0, err
			}
			return byPool[pool], nil
		}
		return &demand{quota: pool.quota(), used: used}
	}

	demands := map[string]*demand{}
	for _, up := range findScaleUps(in) {
		for _, share := range splitOnDemandAndSpot(up) {
			usage, ok := smallestVCPUUsage(instanceTypesOf(up.group, up.template), share.isSpot)
			if !ok || share.count == 0 {
				continue
			}

			code := usage.pool.quota().code
			if demands[code] == nil {
				demands[code] = newDemand(usage.pool)
			}
			demands[code].add(up.group.Ref(), share.count*usage.vcpus)
		}
	}

	var list []demand
	for _, code := range slices.Sorted(maps.Keys(demands)) {
		list = append(list, *demands[code])
	}
	return list
}

// A marketShare is a number of new instances that are either all on-demand or all spot.
type marketShare struct {
	count  int
	isSpot bool
}

// splitOnDemandAndSpot divides the new instances into on-demand and spot, as the group's template and mixed instances policy
// would.
func splitOnDemandAndSpot(up scaleUp) []marketShare {
	if up.group.Mixed.IsZero() && up.template.Spot.MaxPrice != "" {
		return []marketShare{{count: up.count, isSpot: true}}
	}

	onDemand := up.group.Mixed.OnDemandCount(up.count)
	return []marketShare{
		{count: onDemand},
		{count: up.count - onDemand, isSpot: true},
	}
}

// smallestVCPUUsage returns the usage of the type with the fewest vCPUs, so that no plan is refused because of a type that AWS
// might not choose.
func smallestVCPUUsage(types []string, isSpot bool) (smallest vcpuUsage, found bool) {
	for _, name := range types {
		usage, known := findVCPUUsage(name, isSpot)
		if !known {
			continue
		}
		if !found || usage.vcpus < smallest.vcpus {
			smallest = usage
			found = true
		}
	}
	return smallest, found
}

// countVCPUs counts the vCPUs of all pending and running instances in the region by pool, including those of other clusters.
// AWS also counts unused Capacity Reservations, so less may be free.
func countVCPUs(ctx context.Context, api *ec2.Client) (map[vcpuPool]int, error) {
	instances, err := awsapi.Instances(ctx, api, &ec2.DescribeInstancesInput{
		MaxResults: aws.Int32(1000),
		Filters:    []ec2types.Filter{awsapi.Filter("instance-state-name", "pending", "running")},
	})
	if err != nil {
		return nil, fmt.Errorf("count the vCPUs of the region's instances: %w", err)
	}

	used := map[vcpuPool]int{}
	for _, instance := range instances {
		if instance.InstanceLifecycle == ec2types.InstanceLifecycleTypeCapacityBlock {
			continue // Capacity Blocks have quotas of their own (Amazon EC2 User Guide, "Capacity Blocks for ML")
		}

		isSpot := instance.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot
		if usage, ok := findVCPUUsage(string(instance.InstanceType), isSpot); ok {
			used[usage.pool] += usage.vcpus
		}
	}
	return used, nil
}
