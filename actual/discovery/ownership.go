package discovery

import (
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// ownershipFilters returns the EC2 filters for the resources that the cluster owns. They require both ownership tags, because
// kops sets both, while Kubernetes controllers set only one on most of their resources.
func (o *discovery) ownershipFilters() []ec2types.Filter {
	return []ec2types.Filter{
		awsapi.Filter("tag:"+topology.TagCluster, o.scope.Cluster),
		awsapi.Filter("tag:"+topology.OwnershipTag(o.scope.Cluster), string(topology.Owned)),
	}
}

// filterSets returns the filters for each call needed to find a kind's resources: one for the owned resources, and more if
// the manifest names existing ("shared") ones by ID. Shared resources are selected with the filter idFilter, because a list of
// IDs would fail the call if one of them did not exist.
func (o *discovery) filterSets(kind topology.Kind, idFilter string) [][]ec2types.Filter {
	lookups := [][]ec2types.Filter{o.creatorFilters(kind)}
	for ids := range slices.Chunk(o.shared[kind], awsapi.MaxFilterValues) {
		lookups = append(lookups, []ec2types.Filter{awsapi.Filter(idFilter, ids...)})
	}
	return lookups
}

// hasOwnershipTags reports whether tags include both tags that mark a resource as owned by the cluster.
func (o *discovery) hasOwnershipTags(tags topology.Tags) bool {
	return tags.Has(topology.Tags{
		topology.TagCluster:                    o.scope.Cluster,
		topology.OwnershipTag(o.scope.Cluster): string(topology.Owned),
	})
}

// A candidate is an AWS resource that may belong to the cluster.
type candidate struct {
	kind    topology.Kind
	id      string
	tags    topology.Tags
	created time.Time // zero if AWS does not report it
}

// An identity is the name under which Quorate tracks a resource, and whether the cluster owns or only shares it.
type identity struct {
	name  string
	owner topology.Ownership
}

// identifyResource returns the identity of a candidate. ok is true if the candidate is shared, or has the ownership tags and a
// Name tag. An owned candidate without a Name tag is reported to the user as unmanaged.
func (o *discovery) identifyResource(found candidate) (ident identity, ok bool) {
	switch {
	case o.isShared(found.kind, found.id) && !o.isWantedAsOwned(found):
		return identity{name: found.id, owner: topology.Shared}, true
	case !o.hasOwnershipTags(found.tags) && !o.isTakenBack(found):
		return identity{}, false
	case found.tags[topology.TagName] == "":
		o.addLeftover(found, "it has no Name tag")
		return identity{}, false
	}
	return identity{name: found.tags[topology.TagName], owner: topology.Owned}, true
}

// isWantedAsOwned reports whether the candidate is one of the resources that the manifest has the cluster create.
func (o *discovery) isWantedAsOwned(found candidate) bool {
	ref := topology.Ref{Kind: found.kind, Name: found.tags[topology.TagName]}
	return o.hasOwnershipTags(found.tags) && slices.Contains(o.scope.Owned, ref)
}

// identifyByKey is like [discovery.identifyResource] for resources that a manifest can share by a key other than their ID,
// such as a public IP or a VPC ID.
func (o *discovery) identifyByKey(key *string, found candidate) (ident identity, ok bool) {
	if name := aws.ToString(key); o.isShared(found.kind, name) {
		return identity{name: name, owner: topology.Shared}, true
	}
	return o.identifyResource(found)
}

// reasonUntagged tells the user why Quorate does not manage a resource that has its kops name but lacks the cluster's tags.
const reasonUntagged = "it has the name that kops would give it, but not the cluster's tags; add them to have it adopted, " +
	"leave it to its owner with quorate.dev/lifecycle-overrides, or remove it"

// addLeftover records a candidate that Quorate reports to the user but does not manage, with the reason.
func (o *discovery) addLeftover(found candidate, reason string) {
	o.leftovers = append(o.leftovers, actual.Leftover{
		Kind:    found.kind,
		ID:      found.id,
		Name:    found.tags[topology.TagName],
		Tags:    found.tags,
		Created: found.created,
		Reason:  reason,
	})
}

// addUnmetPrerequisite records a problem that an operator must fix before the manifest can be applied.
func (o *discovery) addUnmetPrerequisite(ref topology.Ref, reason condition.Condition) {
	o.unmetPrerequisites = append(o.unmetPrerequisites, actual.UnmetPrerequisite{Ref: ref, Reason: reason})
}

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
