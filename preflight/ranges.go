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

// checkRanges searches for what has the addresses of new ranges: what the plan removes too late, and subnets of others.
func checkRanges(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	for _, old := range in.Changes {
		for _, next := range in.Changes {
			if old.removes() && overlap(old.Have, next.Want) {
				f.problem(next.Ref, condition.Of(condition.RangeNotFreeYet, "other", old.Ref))
			}
		}
	}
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

// overlap reports whether two subnets, or two further ranges of the VPC, share addresses.
func overlap(a, b topology.Resource) bool {
	switch a := a.(type) {
	case topology.Subnet:
		b, _ := b.(topology.Subnet)
		return a.CIDR.Overlaps(b.CIDR) || a.IPv6CIDR != "" && a.IPv6CIDR == b.IPv6CIDR
	case topology.VPCCIDR:
		b, _ := b.(topology.VPCCIDR)
		return a.CIDR.Overlaps(b.CIDR)
	}
	return false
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
