package actual

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeInternetGateways(ctx context.Context, o *observation) (err error) {
	o.gateways, err = union(o.lookups(topology.KindInternetGateway, "attachment.vpc-id"), func(filters []ec2types.Filter) ([]ec2types.InternetGateway, error) {
		pages := ec2.NewDescribeInternetGatewaysPaginator(o.clients.EC2, &ec2.DescribeInternetGatewaysInput{Filters: filters, MaxResults: page1000})
		return awsapi.All(ctx, pages, func(p *ec2.DescribeInternetGatewaysOutput) []ec2types.InternetGateway { return p.InternetGateways })
	}, func(found ec2types.InternetGateway) *string { return found.InternetGatewayId })
	return err
}

func convertInternetGateways(o *observation) {
	for _, g := range o.gateways {
		id := aws.ToString(g.InternetGatewayId)
		tags := ec2Tags(g.Tags)
		vpc := attachment(g.Attachments)
		// A manifest knows the gateway of a shared VPC by the VPC: it has one at most.
		if who, ok := o.identifyBy(vpc, candidate{kind: topology.KindInternetGateway, id: id, tags: tags}); ok {
			o.add(id, topology.InternetGateway{Name: who.name, VPC: o.ref(vpc), Tags: tags, Ownership: who.owner})
		}
	}
}

// attachment is the VPC that a gateway is attached to, or nil.
func attachment(attachments []ec2types.InternetGatewayAttachment) *string {
	for _, a := range attachments {
		// EC2 says "available" here where the documentation says "attached".
		if a.State == "available" || a.State == ec2types.AttachmentStatusAttached || a.State == ec2types.AttachmentStatusAttaching {
			return a.VpcId
		}
	}
	return nil
}
