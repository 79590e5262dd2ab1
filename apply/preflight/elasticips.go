package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkElasticIPs checks that the elastic IPs named in the manifests exist and are not associated. AWS accepts a NAT gateway
// with an address that is in use, and the gateway fails minutes later.
func checkElasticIPs(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := findRequiredElasticIPs(in)
	if len(users) == 0 {
		return nil
	}

	ids := slices.Sorted(maps.Keys(users))
	out, err := clients.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{
		Filters: []ec2types.Filter{awsapi.Filter("allocation-id", ids...)},
	})
	if err != nil {
		return fmt.Errorf("describe the elastic IPs %s: %w", strings.Join(ids, ", "), err)
	}

	addresses := map[string]ec2types.Address{}
	for _, address := range out.Addresses {
		addresses[aws.ToString(address.AllocationId)] = address
	}

	for _, id := range ids {
		address, found := addresses[id]
		switch {
		case !found:
			findings.addProblem(users[id], in.notFound("elastic IP", id, "the id"))
		case aws.ToString(address.AssociationId) != "":
			associatedWith := cmp.Or(aws.ToString(address.InstanceId), aws.ToString(address.NetworkInterfaceId))
			findings.addProblem(users[id], condition.Of(condition.ElasticIPInUse,
				"id", id,
				"user", associatedWith,
				"association", aws.ToString(address.AssociationId),
			))
		}
	}
	return nil
}

// findRequiredElasticIPs returns the existing, user-supplied elastic IPs that new NAT gateways and load balancers will use, as
// a map from allocation ID to the new resource. It leaves out the addresses that the plan itself frees.
func findRequiredElasticIPs(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	freed := map[string]bool{}
	record := func(change Change, address topology.Ref) {
		id, exists := in.Have.Bindings.ID(address)
		if !exists || id == "" {
			return
		}

		wanted, _ := topology.Find[topology.ElasticIP](in.Want, address)
		isUserSupplied := address.Kind == topology.KindGiven || wanted.Ownership == topology.Shared
		switch {
		case change.isDelete():
			freed[id] = true
		case change.isCreate() && isUserSupplied:
			users[id] = change.Ref
		}
	}

	for _, gateway := range changesOf[topology.NATGateway](in) {
		record(gateway.Change, gateway.wantOrHave().(topology.NATGateway).ElasticIP)
	}
	for _, balancer := range changesOf[topology.LoadBalancer](in) {
		for _, mapping := range balancer.wantOrHave().(topology.LoadBalancer).Subnets {
			record(balancer.Change, mapping.Allocation)
		}
	}

	maps.DeleteFunc(users, func(id string, _ topology.Ref) bool { return freed[id] })
	return users
}
