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

// checkElasticIPs verifies that the elastic IPs that manifests give are there and free. A NAT gateway takes one that is in
// use, and fails minutes later.
func checkElasticIPs(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := awaited(in)
	if len(users) == 0 {
		return nil
	}
	ids := slices.Sorted(maps.Keys(users))
	out, err := c.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: []ec2types.Filter{awsapi.Filter("allocation-id", ids...)}})
	if err != nil {
		return err
	}
	there := map[string]ec2types.Address{}
	for _, a := range out.Addresses {
		there[aws.ToString(a.AllocationId)] = a
	}
	for _, id := range ids {
		switch a, found := there[id]; {
		case !found:
			f.problem(users[id], condition.Of(condition.ElasticIPMissing, "id", id, "region", in.Region))
		case aws.ToString(a.AssociationId) != "":
			at := cmp.Or(aws.ToString(a.InstanceId), aws.ToString(a.NetworkInterfaceId))
			f.problem(users[id], condition.Of(condition.ElasticIPInUse, "id", id, "user", at, "association", aws.ToString(a.AssociationId)))
		}
	}
	return nil
}

// awaited are the elastic IPs of others that something new is to have, by their ids. What the plan itself frees is not
// among them.
func awaited(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	freed := map[string]bool{}
	note := func(c Change, address topology.Ref) {
		id, there := in.Have.Bindings.ID(address)
		shared, _ := topology.Find[topology.ElasticIP](in.Want, address)
		switch {
		case !there || id == "":
		case c.removes():
			freed[id] = true
		case c.creates() && (address.Kind == topology.KindGiven || shared.Ownership == topology.Shared):
			users[id] = c.Ref
		}
	}
	for _, g := range changesOf[topology.NATGateway](in) {
		note(g.Change, g.either().(topology.NATGateway).ElasticIP)
	}
	for _, b := range changesOf[topology.LoadBalancer](in) {
		for _, m := range b.either().(topology.LoadBalancer).Subnets {
			note(b.Change, m.Allocation)
		}
	}
	maps.DeleteFunc(users, func(id string, _ topology.Ref) bool { return freed[id] })
	return users
}
