package topology

import (
	"maps"
	"reflect"
	"strings"
)

// A Resource is one AWS resource as a plain value. Every implementation is a struct in this package with an Ownership field,
// and with a Tags field if the resource can be tagged.
type Resource interface {
	// Ref names the resource; no two resources of a topology share it.
	Ref() Ref
}

// OwnershipOf returns the Ownership field of a resource.
func OwnershipOf(r Resource) Ownership {
	return reflect.ValueOf(r).FieldByName("Ownership").Interface().(Ownership)
}

// TagsOf returns the Tags field of a resource, or nil if its kind has no tags.
func TagsOf(r Resource) Tags {
	if tags := reflect.ValueOf(r).FieldByName("Tags"); tags.IsValid() {
		return tags.Interface().(Tags)
	}
	return nil
}

// Dependencies returns all references in a resource, sorted. These must exist before the resource can be created. Each one names
// either another resource in the same topology, or a literal AWS ID ([KindGiven]).
func Dependencies(r Resource) []Ref { return SortRefs(collectRefs(reflect.ValueOf(r))) }

// collectRefs returns the non-zero references in v, searching slices and exported struct fields recursively.
func collectRefs(v reflect.Value) (refs []Ref) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			refs = append(refs, collectRefs(v.Index(i))...)
		}
	case reflect.Struct:
		if ref, ok := reflect.TypeAssert[Ref](v); ok && !ref.IsZero() {
			return []Ref{ref}
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				refs = append(refs, collectRefs(v.Field(i))...)
			}
		}
	}
	return refs
}

// Ownership says whether a resource belongs to the cluster.
type Ownership string

// A resource is owned if it has the tag kubernetes.io/cluster/NAME=owned, and shared if the manifest refers to it by ID. A
// shared resource is named by its AWS ID and accepted as it is. Quorate never creates, changes or deletes it. One that has
// the cluster's tags may have its observed name instead; see [Topology.ResolveIDs].
const (
	Owned  Ownership = "owned"
	Shared Ownership = "shared"
)

// Tags are AWS tags, key to value.
type Tags map[string]string

// With returns a merged copy of t and other. Values in other take precedence.
func (t Tags) With(other Tags) Tags {
	merged := Tags{}
	maps.Copy(merged, t)
	maps.Copy(merged, other)
	return merged
}

// Has reports whether every wanted tag is present with its value. kops only adds
// tags to networking resources, so extra ones are no difference there.
func (t Tags) Has(wanted Tags) bool {
	for k, v := range wanted {
		if got, ok := t[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// TagReplaces is set on a network load balancer that is replacing a Classic load balancer, until the Classic one is deleted. Its
// value is NAME@TIME: the Classic one's name, and when DNS was first seen to point to the new one.
const TagReplaces = "quorate.dev/replaces"

// IsSystemTag reports whether a tag key is meaningful to kops, Kubernetes or Quorate. Tags with other keys are left alone.
func IsSystemTag(key string) bool {
	domain, _, _ := strings.Cut(key, "/")
	for _, systemDomain := range []string{"k8s.io", "kubernetes.io", "quorate.dev", "aws-node-termination-handler"} {
		if domain == systemDomain || strings.HasSuffix(domain, "."+systemDomain) {
			return true
		}
	}
	return key == TagName || key == TagCluster || key == TagSubnetType
}

// Tag keys and key prefixes that kops or AWS writes and Quorate reads.
const (
	TagName         = "Name"
	TagCluster      = "KubernetesCluster"
	TagGroup        = "kops.k8s.io/instancegroup"
	TagEtcdPrefix   = "k8s.io/etcd/"
	TagRolePrefix   = "k8s.io/role/"
	tagOwnedPrefix  = "kubernetes.io/cluster/"
	TagSubnetType   = "SubnetType"
	TagRoleMaster   = TagRolePrefix + "master"
	TagRoleControl  = TagRolePrefix + "control-plane"
	TagRoleNode     = TagRolePrefix + "node"
	TagRoleBastion  = TagRolePrefix + "bastion"
	TagRoleAPI      = TagRolePrefix + "apiserver"
	TagAWSReserved  = "aws:"
	TagDetachedFrom = "kops.k8s.io/detached-from-asg"
)

// TagNodePool is set by Karpenter on the instances that it launches, in addition to the cluster's tags.
const TagNodePool = "karpenter.sh/nodepool"

// TagReadyAfter is set on an instance to record the time from its launch until it was first seen ready, as a [time.Duration] such
// as 4m12s. Quorate uses it to estimate how long a replacement takes.
const TagReadyAfter = "quorate.dev/ready-after"

// TagRetired is set on an etcd volume of a cluster that is being deleted, and on the volume's final snapshot. Both have the
// same value: the time at which the volume was seen detached. kops does not use this tag, so if the volume is wanted again, the
// tag is removed before an instance can write to the volume.
const TagRetired = "quorate.dev/retired"

// OwnershipTag returns the key of the cluster's ownership tag, whose value is "owned" or "shared".
func OwnershipTag(cluster string) string { return tagOwnedPrefix + cluster }

// BaseTags returns the three tags that kops puts on almost every resource that it creates.
func BaseTags(cluster, name string) Tags {
	return Tags{TagName: name, TagCluster: cluster, OwnershipTag(cluster): string(Owned)}
}
