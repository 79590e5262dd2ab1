package preflight

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	quotatypes "github.com/aws/aws-sdk-go-v2/service/servicequotas/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A quota is a regional limit of the account, identified by its Service Quotas codes. what describes it in messages.
type quota struct{ service, code, what string }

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
	err := awsapi.RunConcurrently(
		func() (err error) {
			limit, err = getQuotaLimit(ctx, api, d.quota)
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
			"quota", d.code,
			"service", d.service,
		))
	}
	return nil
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
