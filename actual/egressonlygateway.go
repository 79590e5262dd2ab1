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

type egressOnlyGatewayResponses struct {
	observed bool
	found    []ec2types.EgressOnlyInternetGateway
}

// observeEgressOnlyGateways reads the gateways only if the manifest has one, which saves IPv4 clusters a call. For an existing
// VPC that the cluster does not own, it lists all gateways, because that gateway lacks the cluster's tags and AWS can only filter
// by tag.
func observeEgressOnlyGateways(ctx context.Context, o *discovery) error {
	switch kind := topology.KindEgressOnlyGateway; {
	case len(o.shared[kind]) > 0:
		return o.describeEgressOnlyGateways(ctx, nil)
	case len(o.wantedNames(kind)) > 0:
		return o.describeEgressOnlyGateways(ctx, o.ownershipFilters())
	}
	return nil
}

// observeRoutedEgressOnlyGateways reads the gateways if a route still points to one. This finds a gateway that was removed from
// the manifest.
func observeRoutedEgressOnlyGateways(ctx context.Context, o *discovery) error {
	routed := slices.ContainsFunc(o.routeTables, func(t ec2types.RouteTable) bool {
		return slices.ContainsFunc(t.Routes, func(r ec2types.Route) bool { return r.EgressOnlyInternetGatewayId != nil })
	})
	if o.egressOnly.observed || !routed {
		return nil
	}
	return o.describeEgressOnlyGateways(ctx, o.ownershipFilters())
}

func (o *discovery) describeEgressOnlyGateways(ctx context.Context, filters []ec2types.Filter) (err error) {
	const page255 = 255 // the largest page that this call allows
	pages := ec2.NewDescribeEgressOnlyInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeEgressOnlyInternetGatewaysInput{
		Filters:    filters,
		MaxResults: aws.Int32(page255),
	})

	o.egressOnly.observed = true
	o.egressOnly.found, err = awsapi.CollectPages(ctx, pages,
		func(p *ec2.DescribeEgressOnlyInternetGatewaysOutput) []ec2types.EgressOnlyInternetGateway {
			return p.EgressOnlyInternetGateways
		})
	return err
}

// convertEgressOnlyGateways adds the gateways that the cluster owns, or whose VPC the manifest names, to the observed resources.
func convertEgressOnlyGateways(o *discovery) {
	for _, g := range o.egressOnly.found {
		id := aws.ToString(g.EgressOnlyInternetGatewayId)
		tags := ec2Tags(g.Tags)
		vpc := attachedVPC(g.Attachments)
		if ident, ok := o.identifyByKey(vpc, candidate{kind: topology.KindEgressOnlyGateway, id: id, tags: tags}); ok {
			o.addResource(id, topology.EgressOnlyGateway{Name: ident.name, VPC: o.refByID(vpc), Tags: tags, Ownership: ident.owner})
		}
	}
}
