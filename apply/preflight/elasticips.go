package preflight

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkElasticIPs checks that the elastic IPs named in the manifests exist and are not associated. AWS accepts a NAT gateway
// with an address that is in use, and the gateway fails minutes later.
func checkElasticIPs(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := findRequiredElasticIPs(in)
	if len(users) == 0 {
		return nil
	}
	ids := slices.Sorted(maps.Keys(users))
	out, err := c.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: []ec2types.Filter{awsapi.Filter("allocation-id", ids...)}})
	if err != nil {
		return err
	}
	addresses := map[string]ec2types.Address{}
	for _, a := range out.Addresses {
		addresses[aws.ToString(a.AllocationId)] = a
	}
	for _, id := range ids {
		switch a, found := addresses[id]; {
		case !found:
			f.addProblem(users[id], condition.Of(condition.ReferenceNotFound, "kind", "elastic IP", "id", id, "where", in.Region, "field", "the id"))
		case aws.ToString(a.AssociationId) != "":
			associatedWith := cmp.Or(aws.ToString(a.InstanceId), aws.ToString(a.NetworkInterfaceId))
			f.addProblem(users[id], condition.Of(condition.ElasticIPInUse, "id", id, "user", associatedWith, "association", aws.ToString(a.AssociationId)))
		}
	}
	return nil
}

// findRequiredElasticIPs returns the existing, user-supplied elastic IPs that new NAT gateways and load balancers will use, as
// a map from allocation ID to the new resource. It leaves out the addresses that the plan itself frees.
func findRequiredElasticIPs(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	freed := map[string]bool{}
	record := func(c Change, address topology.Ref) {
		id, exists := in.Have.Bindings.ID(address)
		shared, _ := topology.Find[topology.ElasticIP](in.Want, address)
		switch {
		case !exists || id == "":
		case c.isDelete():
			freed[id] = true
		case c.isCreate() && (address.Kind == topology.KindGiven || shared.Ownership == topology.Shared):
			users[id] = c.Ref
		}
	}
	for _, g := range changesOf[topology.NATGateway](in) {
		record(g.Change, g.wantOrHave().(topology.NATGateway).ElasticIP)
	}
	for _, b := range changesOf[topology.LoadBalancer](in) {
		for _, m := range b.wantOrHave().(topology.LoadBalancer).Subnets {
			record(b.Change, m.Allocation)
		}
	}
	maps.DeleteFunc(users, func(id string, _ topology.Ref) bool { return freed[id] })
	return users
}
