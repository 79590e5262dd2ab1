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
