package preflight

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	quotatypes "github.com/aws/aws-sdk-go-v2/service/servicequotas/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A quota is a limit of the account in one region, by the codes of Service Quotas.
type quota struct{ service, code, what string }

// The quotas of networks (Amazon VPC User Guide, "Amazon VPC quotas"; Elastic Load Balancing, "Quotas for
// your Network Load Balancers"). The codes are those of `aws service-quotas list-service-quotas`.
var (
	vpcQuota          = quota{"vpc", "L-F678F1CE", "VPCs"}
	elasticIPQuota    = quota{"ec2", "L-0263D0A3", "elastic IPs"}
	loadBalancerQuota = quota{"elasticloadbalancing", "L-69A177A2", "network load balancers"}
)

// demand is what the plan adds to what counts against a quota.
type demand struct {
	quota
	ref  topology.Ref // the first that asks
	more int
	used func() (int, error)
}

func (d *demand) add(ref topology.Ref, n int) {
	if d.more == 0 {
		d.ref = ref
	}
	d.more += n
}

// checkQuotas compares limits with what is used and what is to come, for what is to come only.
func checkQuotas(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	demands := append(networkDemands(ctx, c, in), computeDemands(ctx, c, in)...)
	return ask(ctx, demands, f, func(ctx context.Context, d demand, f *Findings) error { return d.judge(ctx, c.Quotas, in.Region, f) })
}

func (d demand) judge(ctx context.Context, api *servicequotas.Client, region string, f *Findings) error {
	var limit, used int
	err := awsapi.Together(
		func() (err error) { limit, err = limitOf(ctx, api, d.quota); return err },
		func() (err error) { used, err = d.used(); return err },
	)
	if err != nil {
		return err
	}
	if used+d.more > limit {
		f.problem(d.ref, condition.Of(condition.QuotaExceeded, "limit", limit, "what", d.what, "region", region, "used", used, "more", d.more, "quota", d.code, "service", d.service))
	}
	return nil
}

// limitOf is the account's limit, or AWS's default if it was never changed.
func limitOf(ctx context.Context, api *servicequotas.Client, q quota) (int, error) {
	out, err := api.GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: aws.String(q.service), QuotaCode: aws.String(q.code)})
	if err == nil {
		return int(aws.ToFloat64(out.Quota.Value)), nil
	}
	if _, unset := errors.AsType[*quotatypes.NoSuchResourceException](err); !unset {
		return 0, err
	}
	standard, err := api.GetAWSDefaultServiceQuota(ctx, &servicequotas.GetAWSDefaultServiceQuotaInput{ServiceCode: aws.String(q.service), QuotaCode: aws.String(q.code)})
	if err != nil {
		return 0, err
	}
	return int(aws.ToFloat64(standard.Quota.Value)), nil
}

// networkDemands count what is created of the kinds that AWS limits most tightly.
func networkDemands(ctx context.Context, c awsapi.Clients, in Input) []demand {
	vpcs := demand{quota: vpcQuota, used: func() (int, error) { return usedVPCs(ctx, c.EC2) }}
	addresses := demand{quota: elasticIPQuota, used: func() (int, error) { return usedAddresses(ctx, c.EC2) }}
	balancers := demand{quota: loadBalancerQuota, used: func() (int, error) { return in.Have.Facts.NetworkLoadBalancers, nil }}
	for _, change := range in.Changes {
		if !change.creates() || topology.Owner(change.Want) != topology.Owned {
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
	return slices.DeleteFunc([]demand{vpcs, addresses, balancers}, func(d demand) bool { return d.more == 0 })
}

func usedVPCs(ctx context.Context, api *ec2.Client) (int, error) {
	pages := ec2.NewDescribeVpcsPaginator(api, &ec2.DescribeVpcsInput{MaxResults: aws.Int32(1000)})
	vpcs, err := awsapi.All(ctx, pages, func(p *ec2.DescribeVpcsOutput) []ec2types.Vpc { return p.Vpcs })
	return len(vpcs), err
}

func usedAddresses(ctx context.Context, api *ec2.Client) (int, error) {
	out, err := api.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{})
	if err != nil {
		return 0, err
	}
	// Those that AWS manages, as for Application Load Balancers, count against no quota.
	return len(slices.DeleteFunc(out.Addresses, func(a ec2types.Address) bool { return a.ServiceManaged != "" })), nil
}
