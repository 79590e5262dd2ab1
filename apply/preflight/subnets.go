package preflight

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// reservedAddresses is how many addresses AWS reserves in every subnet: the first four and the last one (Amazon VPC User Guide,
// "Subnet CIDR blocks").
const reservedAddresses = 5

// checkAddresses checks that the subnets have enough free IP addresses for the new NAT gateways, load balancers and instances. It
// makes no API call, because in.Have already has the number of free addresses.
func checkAddresses(_ context.Context, _ awsapi.Clients, in Input, findings *Findings) error {
	needs := map[topology.Ref]addressDemand{}
	add := func(subnet topology.Ref, count int, user string) {
		if count > 0 {
			previous := needs[subnet]
			needs[subnet] = addressDemand{count: previous.count + count, users: append(previous.users, user)}
		}
	}

	for _, change := range changesOf[topology.NATGateway](in) {
		if change.isCreate() {
			add(change.want.Subnet, 1, change.Ref.String())
		}
	}
	for _, change := range changesOf[topology.LoadBalancer](in) {
		if !change.isCreate() {
			continue
		}
		for _, mapping := range change.want.Subnets {
			add(mapping.Subnet, 1, change.Ref.String())
		}
	}
	for _, up := range findScaleUps(in) {
		for _, subnet := range up.group.Subnets {
			add(subnet, up.count/len(up.group.Subnets), up.group.Ref().String())
		}
		checkGroupAddresses(in, up, findings)
	}

	for _, subnet := range slices.SortedFunc(maps.Keys(needs), topology.CompareRefs) {
		if free, known := freeAddresses(in, subnet); known && free < needs[subnet].count {
			findings.addProblem(subnet, condition.Of(condition.SubnetFull,
				"available", "the subnet has "+printable.Count(free, "free address", "free addresses"),
				"needed", needs[subnet],
			))
		}
	}
	return nil
}

// An addressDemand is how many addresses the plan needs in one subnet, and which resources need them.
type addressDemand struct {
	count int
	users []string
}

func (d addressDemand) String() string {
	verb := "need"
	if len(d.users) == 1 {
		verb = "needs"
	}
	return fmt.Sprintf("%s %s %d", strings.Join(d.users, " and "), verb, d.count)
}

// checkGroupAddresses checks that the subnets of a group together have room for its new instances. The check of each subnet
// misses the remainder that is left when the instances are divided evenly.
func checkGroupAddresses(in Input, up scaleUp, findings *Findings) {
	free := 0
	for _, subnet := range up.group.Subnets {
		n, known := freeAddresses(in, subnet)
		if !known {
			return
		}
		free += n
	}

	if len(up.group.Subnets) > 1 && free < up.count {
		findings.addProblem(up.group.Ref(), condition.Of(condition.SubnetFull,
			"available", "its subnets together have "+printable.Count(free, "free address", "free addresses"),
			"needed", fmt.Sprintf("%d instances are needed", up.count),
		))
	}
}

// freeAddresses returns the number of free addresses that AWS reports for a subnet, or all usable addresses if the subnet is
// yet to be created. known is false if neither applies, for example for a new subnet without IPv4.
func freeAddresses(in Input, ref topology.Ref) (count int, known bool) {
	if count, found := in.Have.Facts.FreeAddresses[ref]; found {
		return count, true
	}

	subnet, ok := topology.Find[topology.Subnet](in.Want, ref)
	hasIPv4 := subnet.CIDR.IsValid() && subnet.CIDR.Addr().Is4()
	if !ok || !hasIPv4 || subnet.Ownership != topology.Owned {
		return 0, false
	}

	size := 1 << (32 - subnet.CIDR.Bits())
	return size - reservedAddresses, true
}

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
