package preflight

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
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
		vpc, vpcExists := in.Have.Bindings.ID(subnet.want.VPC)
		switch {
		case subnet.isDelete():
			deletedIDs[in.Have.Bindings[subnet.Ref]] = true
		case subnet.isCreate() && vpcExists && subnet.want.CIDR.IsValid():
			newSubnets[vpc] = append(newSubnets[vpc], subnet.want)
		}
	}

	for vpc, subnets := range newSubnets {
		pages := ec2.NewDescribeSubnetsPaginator(clients.EC2, &ec2.DescribeSubnetsInput{
			Filters: []ec2types.Filter{awsapi.Filter("vpc-id", vpc)},
		})
		existing, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSubnetsOutput) []ec2types.Subnet { return p.Subnets })
		if err != nil {
			return fmt.Errorf("list the subnets of %s: %w", vpc, err)
		}

		// An overlap with a subnet that the plan deletes has been reported above.
		staying := slices.DeleteFunc(existing, func(subnet ec2types.Subnet) bool { return deletedIDs[aws.ToString(subnet.SubnetId)] })
		checkSubnetOverlaps(subnets, staying, findings)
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

// checkSubnetOverlaps reports each new subnet that shares IPv4 addresses with an existing one.
func checkSubnetOverlaps(newSubnets []topology.Subnet, existing []ec2types.Subnet, findings *Findings) {
	for _, other := range existing {
		taken, err := netip.ParsePrefix(aws.ToString(other.CidrBlock))
		if err != nil {
			continue // it has only IPv6
		}

		for _, subnet := range newSubnets {
			if taken.Overlaps(subnet.CIDR) {
				findings.addProblem(subnet.Ref(), condition.Of(condition.SubnetsOverlap,
					"range", subnet.CIDR,
					"taken", taken,
					"other", formatSubnet(other),
				))
			}
		}
	}
}

func formatSubnet(subnet ec2types.Subnet) string {
	if name := awsapi.TagValue(subnet.Tags, topology.TagName); name != "" {
		return aws.ToString(subnet.SubnetId) + " (" + name + ")"
	}
	return aws.ToString(subnet.SubnetId)
}
