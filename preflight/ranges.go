package preflight

import (
	"context"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkRanges searches for subnets of others where new ones are to be made, in VPCs that are there.
func checkRanges(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	coming := map[string][]topology.Subnet{} // by the id of the VPC
	leaving := map[string]bool{}
	for _, s := range changesOf[topology.Subnet](in) {
		if vpc, there := in.Have.Bindings.ID(s.want.VPC); there && s.creates() && s.want.CIDR.IsValid() {
			coming[vpc] = append(coming[vpc], s.want)
		} else if s.removes() {
			leaving[in.Have.Bindings[s.Ref]] = true
		}
	}
	for vpc, subnets := range coming {
		pages := ec2.NewDescribeSubnetsPaginator(c.EC2, &ec2.DescribeSubnetsInput{Filters: []ec2types.Filter{awsapi.Filter("vpc-id", vpc)}})
		there, err := awsapi.All(ctx, pages, func(p *ec2.DescribeSubnetsOutput) []ec2types.Subnet { return p.Subnets })
		if err != nil {
			return err
		}
		judgeRanges(subnets, slices.DeleteFunc(there, func(s ec2types.Subnet) bool { return leaving[aws.ToString(s.SubnetId)] }), f)
	}
	return nil
}

func judgeRanges(coming []topology.Subnet, there []ec2types.Subnet, f *Findings) {
	for _, other := range there {
		taken, err := netip.ParsePrefix(aws.ToString(other.CidrBlock))
		for _, s := range coming {
			if err == nil && taken.Overlaps(s.CIDR) {
				f.problem(s.Ref(), condition.Of(condition.SubnetsOverlap, "range", s.CIDR, "taken", taken, "other", nameOf(other)))
			}
		}
	}
}

func nameOf(s ec2types.Subnet) string {
	if name := awsapi.TagOf(s.Tags, topology.TagName); name != "" {
		return aws.ToString(s.SubnetId) + " (" + name + ")"
	}
	return aws.ToString(s.SubnetId)
}
