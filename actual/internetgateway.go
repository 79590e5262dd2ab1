package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeInternetGateways(ctx context.Context, o *discovery) (err error) {
	o.gateways, err = describeAll(o.filterSets(topology.KindInternetGateway, "attachment.vpc-id"),
		func(filters []ec2types.Filter) ([]ec2types.InternetGateway, error) {
			pages := ec2.NewDescribeInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeInternetGatewaysInput{
				Filters:    filters,
				MaxResults: page1000,
			})
			return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeInternetGatewaysOutput) []ec2types.InternetGateway {
				return p.InternetGateways
			})
		}, func(found ec2types.InternetGateway) *string { return found.InternetGatewayId })
	return err
}

// convertInternetGateways adds the gateways that the cluster owns, or whose VPC the manifest names, to the observed resources.
func convertInternetGateways(o *discovery) {
	for _, g := range o.gateways {
		id := aws.ToString(g.InternetGatewayId)
		tags := ec2Tags(g.Tags)
		vpc := attachedVPC(g.Attachments)

		// The manifest identifies the gateway of a shared VPC by the VPC's ID, because a VPC has at most one.
		if ident, ok := o.identifyByKey(vpc, candidate{kind: topology.KindInternetGateway, id: id, tags: tags}); ok {
			o.addResource(id, topology.InternetGateway{Name: ident.name, VPC: o.refByID(vpc), Tags: tags, Ownership: ident.owner})
		}
	}
}

// attachedVPC returns the ID of the VPC that a gateway is attached to, or nil.
func attachedVPC(attachments []ec2types.InternetGatewayAttachment) *string {
	for _, a := range attachments {
		// EC2 says "available" here where the documentation says "attached".
		if a.State == "available" || a.State == ec2types.AttachmentStatusAttached || a.State == ec2types.AttachmentStatusAttaching {
			return a.VpcId
		}
	}
	return nil
}
