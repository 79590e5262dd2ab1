package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type egressOnlyGatewayAnswers struct {
	observed bool
	found    []ec2types.EgressOnlyInternetGateway
}

// observeEgressOnlyGateways runs if the manifest wants a gateway, for IPv4
// clusters are not to pay for a call. That of a shared VPC carries no tags of ours, and
// AWS can filter by nothing else.
func observeEgressOnlyGateways(ctx context.Context, o *observation) error {
	switch kind := topology.KindEgressOnlyGateway; {
	case len(o.shared[kind]) > 0:
		return o.observeEgressOnly(ctx, nil)
	case len(o.wanted(kind)) > 0:
		return o.observeEgressOnly(ctx, o.ours())
	}
	return nil
}

// observeRoutedEgressOnlyGateways finds a gateway that is no longer wanted by the
// routes that still lead to it.
func observeRoutedEgressOnlyGateways(ctx context.Context, o *observation) error {
	routed := slices.ContainsFunc(o.routeTables, func(t ec2types.RouteTable) bool {
		return slices.ContainsFunc(t.Routes, func(r ec2types.Route) bool { return r.EgressOnlyInternetGatewayId != nil })
	})
	if o.egressOnly.observed || !routed {
		return nil
	}
	return o.observeEgressOnly(ctx, o.ours())
}

func (o *observation) observeEgressOnly(ctx context.Context, filters []ec2types.Filter) (err error) {
	const page255 = 255 // the most that AWS gives here
	pages := ec2.NewDescribeEgressOnlyInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeEgressOnlyInternetGatewaysInput{
		Filters: filters, MaxResults: aws.Int32(page255),
	})
	o.egressOnly.observed = true
	o.egressOnly.found, err = awsapi.All(ctx, pages, func(p *ec2.DescribeEgressOnlyInternetGatewaysOutput) []ec2types.EgressOnlyInternetGateway {
		return p.EgressOnlyInternetGateways
	})
	return err
}

func convertEgressOnlyGateways(o *observation) {
	for _, g := range o.egressOnly.found {
		id := aws.ToString(g.EgressOnlyInternetGatewayId)
		tags := ec2Tags(g.Tags)
		vpc := attachment(g.Attachments)
		if who, ok := o.identifyBy(vpc, candidate{kind: topology.KindEgressOnlyGateway, id: id, tags: tags}); ok {
			o.add(id, topology.EgressOnlyGateway{Name: who.name, VPC: o.ref(vpc), Tags: tags, Ownership: who.owner})
		}
	}
}
