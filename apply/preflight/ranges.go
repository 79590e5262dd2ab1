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

// checkRanges checks that new CIDR ranges are free. They must overlap neither a range that the plan deletes, because deletions
// come last, nor another existing subnet in the VPC.
func checkRanges(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	for _, old := range in.Changes {
		for _, next := range in.Changes {
			if old.isDelete() && rangesOverlap(old.Have, next.Want) {
				findings.addProblem(next.Ref, condition.Of(condition.RangeNotFreeYet, "other", old.Ref))
			}
		}
	}

	newSubnets := map[string][]topology.Subnet{} // by VPC ID
	deletedIDs := map[string]bool{}
	for _, subnet := range changesOf[topology.Subnet](in) {
		if vpc, vpcExists := in.Have.Bindings.ID(subnet.want.VPC); vpcExists && subnet.isCreate() && subnet.want.CIDR.IsValid() {
			newSubnets[vpc] = append(newSubnets[vpc], subnet.want)
		} else if subnet.isDelete() {
			deletedIDs[in.Have.Bindings[subnet.Ref]] = true
		}
	}

	for vpc, subnets := range newSubnets {
		pages := ec2.NewDescribeSubnetsPaginator(clients.EC2, &ec2.DescribeSubnetsInput{Filters: []ec2types.Filter{awsapi.Filter("vpc-id", vpc)}})
		existing, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSubnetsOutput) []ec2types.Subnet { return p.Subnets })
		if err != nil {
			return err
		}
		checkSubnetOverlaps(subnets, slices.DeleteFunc(existing, func(s ec2types.Subnet) bool {
			return deletedIDs[aws.ToString(s.SubnetId)]
		}), findings)
	}
	return nil
}

// rangesOverlap reports whether two subnets, or two additional CIDR ranges of the VPC, share addresses.
func rangesOverlap(a, b topology.Resource) bool {
	switch a := a.(type) {
	case topology.Subnet:
		b, _ := b.(topology.Subnet)
		return a.CIDR.Overlaps(b.CIDR) || (a.IPv6CIDR != "" && a.IPv6CIDR == b.IPv6CIDR)
	case topology.VPCCIDR:
		b, _ := b.(topology.VPCCIDR)
		return a.CIDR.Overlaps(b.CIDR)
	}
	return false
}

func checkSubnetOverlaps(newSubnets []topology.Subnet, existing []ec2types.Subnet, findings *Findings) {
	for _, other := range existing {
		taken, err := netip.ParsePrefix(aws.ToString(other.CidrBlock))
		for _, s := range newSubnets {
			if err == nil && taken.Overlaps(s.CIDR) {
				findings.addProblem(s.Ref(), condition.Of(condition.SubnetsOverlap, "range", s.CIDR, "taken", taken, "other", formatSubnet(other)))
			}
		}
	}
}

func formatSubnet(s ec2types.Subnet) string {
	if name := awsapi.TagValue(s.Tags, topology.TagName); name != "" {
		return aws.ToString(s.SubnetId) + " (" + name + ")"
	}
	return aws.ToString(s.SubnetId)
}
