package discovery

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// retaggedKinds are the kinds whose ownership tag kops changes to "shared" when a manifest names them by ID.
var retaggedKinds = []topology.Kind{topology.KindSubnet, topology.KindElasticIP, topology.KindNATGateway}

// creatorFilters is like [discovery.ownershipFilters], but also matches what the cluster has created and then handed over.
func (o *discovery) creatorFilters(kind topology.Kind) []ec2types.Filter {
	if !slices.Contains(retaggedKinds, kind) || o.scope.DeletesCluster {
		return o.ownershipFilters()
	}

	return []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, o.scope.Cluster),
		awsapi.Filter("tag:"+topology.OwnershipTag(o.scope.Cluster), string(topology.Owned), string(topology.Shared)),
	}
}

// isTakenBack reports whether the manifest asks again for a resource that the cluster has created and then handed over by ID, as
// after a revert. Only such a shared resource has the Name and KubernetesCluster tags: kops sets neither on those of others.
func (o *discovery) isTakenBack(found candidate) bool {
	wasHandedOver := slices.Contains(retaggedKinds, found.kind) && found.tags.Has(topology.Tags{
		topology.TagCluster:                    o.scope.Cluster,
		topology.OwnershipTag(o.scope.Cluster): string(topology.Shared),
	})
	if !wasHandedOver || o.scope.DeletesCluster {
		return false
	}

	ref := topology.Ref{Kind: found.kind, Name: found.tags[topology.TagName]}
	return slices.Contains(o.scope.Owned, ref) && o.isInClusterVPC(found.id) && !o.hasSuccessor(ref)
}

// hasSuccessor reports whether the cluster owns a resource under the name of one that it has handed over.
func (o *discovery) hasSuccessor(ref topology.Ref) bool {
	isSuccessor := func(list []ec2types.Tag) bool {
		tags := ec2Tags(list)
		return o.hasOwnershipTags(tags) && tags[topology.TagName] == ref.Name
	}

	switch ref.Kind {
	case topology.KindSubnet:
		return slices.ContainsFunc(o.subnets, func(subnet ec2types.Subnet) bool { return isSuccessor(subnet.Tags) })
	case topology.KindElasticIP:
		return slices.ContainsFunc(o.elasticIPs, func(address ec2types.Address) bool { return isSuccessor(address.Tags) })
	default:
		return slices.ContainsFunc(o.natGateways, func(gateway ec2types.NatGateway) bool { return isSuccessor(gateway.Tags) })
	}
}

// isInClusterVPC reports whether a subnet, a NAT gateway, or the gateway of an address is in the cluster's VPC. What an earlier
// cluster of the same name has handed over elsewhere is not this cluster's to take.
func (o *discovery) isInClusterVPC(id string) bool {
	vpcOf := map[string]*string{}
	for _, subnet := range o.subnets {
		vpcOf[aws.ToString(subnet.SubnetId)] = subnet.VpcId
	}
	for _, gateway := range o.natGateways {
		vpcOf[aws.ToString(gateway.NatGatewayId)] = gateway.VpcId
		vpcOf[aws.ToString(primaryAllocation(gateway))] = gateway.VpcId
	}

	return slices.ContainsFunc(o.vpcs.found, func(vpc ec2types.Vpc) bool { return aws.ToString(vpc.VpcId) == aws.ToString(vpcOf[id]) })
}
