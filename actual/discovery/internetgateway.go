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

func observeInternetGateways(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.InternetGateway, error) {
		pages := ec2.NewDescribeInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeInternetGatewaysInput{
			Filters:    filters,
			MaxResults: page1000,
		})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeInternetGatewaysOutput) []ec2types.InternetGateway {
			return p.InternetGateways
		})
	}
	idOf := func(gateway ec2types.InternetGateway) *string { return gateway.InternetGatewayId }

	gateways, err := describeAll(o.filterSets(topology.KindInternetGateway, "attachment.vpc-id"), describe, idOf)
	if err != nil {
		return fmt.Errorf("list the cluster's internet gateways: %w", err)
	}

	o.gateways = gateways
	return nil
}

// convertInternetGateways adds the gateways that the cluster owns, or whose VPC the manifest names, to the observed resources.
func convertInternetGateways(o *discovery) {
	for _, gateway := range o.gateways {
		id := aws.ToString(gateway.InternetGatewayId)
		tags := ec2Tags(gateway.Tags)
		vpc := attachedVPC(gateway.Attachments)

		// The manifest identifies the gateway of a shared VPC by the VPC's ID, because a VPC has at most one.
		if ident, ok := o.identifyByKey(vpc, candidate{kind: topology.KindInternetGateway, id: id, tags: tags}); ok {
			o.addResource(id, topology.InternetGateway{Name: ident.name, VPC: o.refByID(vpc), Tags: tags, Ownership: ident.owner})
		}
	}
}

// attachedVPC returns the ID of the VPC that a gateway is attached to, or nil.
func attachedVPC(attachments []ec2types.InternetGatewayAttachment) *string {
	// EC2 says "available" here where the documentation says "attached".
	attached := []ec2types.AttachmentStatus{"available", ec2types.AttachmentStatusAttached, ec2types.AttachmentStatusAttaching}

	for _, attachment := range attachments {
		if slices.Contains(attached, attachment.State) {
			return attachment.VpcId
		}
	}
	return nil
}
