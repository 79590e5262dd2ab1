package discovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type egressOnlyGatewayResponses struct {
	observed bool
	found    []ec2types.EgressOnlyInternetGateway
}

// observeEgressOnlyGateways reads the gateways only if the manifest has one, which saves IPv4 clusters a call. For an existing
// VPC that the cluster does not own, it lists all gateways, because that gateway lacks the cluster's tags and AWS can only filter
// by tag.
func observeEgressOnlyGateways(ctx context.Context, o *discovery) error {
	switch {
	case len(o.shared[topology.KindEgressOnlyGateway]) > 0:
		return o.describeEgressOnlyGateways(ctx, nil)
	case len(o.wantedNames(topology.KindEgressOnlyGateway)) > 0:
		return o.describeEgressOnlyGateways(ctx, o.ownershipFilters())
	}
	return nil
}

// observeRoutedEgressOnlyGateways reads the gateways if a route still points to one. This finds a gateway that was removed from
// the manifest.
func observeRoutedEgressOnlyGateways(ctx context.Context, o *discovery) error {
	routed := slices.ContainsFunc(o.routeTables, func(table ec2types.RouteTable) bool {
		return slices.ContainsFunc(table.Routes, func(route ec2types.Route) bool { return route.EgressOnlyInternetGatewayId != nil })
	})
	if o.egressOnly.observed || !routed {
		return nil
	}
	return o.describeEgressOnlyGateways(ctx, o.ownershipFilters())
}

func (o *discovery) describeEgressOnlyGateways(ctx context.Context, filters []ec2types.Filter) error {
	const page255 = 255 // the largest page that this call allows
	pages := ec2.NewDescribeEgressOnlyInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeEgressOnlyInternetGatewaysInput{
		Filters:    filters,
		MaxResults: aws.Int32(page255),
	})

	gatewaysOf := func(p *ec2.DescribeEgressOnlyInternetGatewaysOutput) []ec2types.EgressOnlyInternetGateway {
		return p.EgressOnlyInternetGateways
	}
	gateways, err := awsapi.CollectPages(ctx, pages, gatewaysOf)
	if err != nil {
		return fmt.Errorf("list the cluster's egress-only internet gateways: %w", err)
	}

	o.egressOnly = egressOnlyGatewayResponses{observed: true, found: gateways}
	return nil
}

// convertEgressOnlyGateways adds the gateways that the cluster owns, or whose VPC the manifest names, to the observed resources.
func convertEgressOnlyGateways(o *discovery) {
	for _, gateway := range o.egressOnly.found {
		id := aws.ToString(gateway.EgressOnlyInternetGatewayId)
		tags := ec2Tags(gateway.Tags)
		vpc := attachedVPC(gateway.Attachments)
		ident, ok := o.identifyByKey(vpc, candidate{kind: topology.KindEgressOnlyGateway, id: id, tags: tags})
		if !ok {
			continue
		}

		o.addResource(id, topology.EgressOnlyGateway{Name: ident.name, VPC: o.refByID(vpc), Tags: tags, Ownership: ident.owner})
	}
}
