package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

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
