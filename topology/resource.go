package topology

import (
	"maps"
	"reflect"
	"strings"
)

// A Resource is one thing on AWS, as a plain value: one of the structs of this package. Besides what is its own, each has
// a field Ownership, and Tags where AWS has any.
type Resource interface {
	// Ref names the resource; no two resources of a topology share it.
	Ref() Ref
}

// Owner tells whether a resource is ours to change.
func Owner(r Resource) Ownership {
	return reflect.ValueOf(r).FieldByName("Ownership").Interface().(Ownership)
}

// Labels are the tags wanted or found on a resource; nil where AWS has none.
func Labels(r Resource) Tags {
	if tags := reflect.ValueOf(r).FieldByName("Tags"); tags.IsValid() {
		return tags.Interface().(Tags)
	}
	return nil
}

// Needs lists what must exist before a resource: all that it refers to, sorted. Every reference is in the same topology,
// or of [KindGiven].
func Needs(r Resource) []Ref { return SortRefs(refsIn(reflect.ValueOf(r))) }

func refsIn(v reflect.Value) (refs []Ref) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			refs = append(refs, refsIn(v.Index(i))...)
		}
	case reflect.Struct:
		if ref, is := reflect.TypeAssert[Ref](v); is && !ref.IsZero() {
			return []Ref{ref}
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				refs = append(refs, refsIn(v.Field(i))...)
			}
		}
	}
	return refs
}

// Ownership tells whether a resource is the cluster's own.
type Ownership string

// A resource is owned if it carries kubernetes.io/cluster/NAME=owned, and shared if
// the manifest gives it by id. A shared resource is named by its AWS id, is wanted
// as found, and is never made, changed or removed.
const (
	Owned  Ownership = "owned"
	Shared Ownership = "shared"
)

// Tags are AWS tags, key to value.
type Tags map[string]string

// With returns a copy that has the other tags too; the other's values win.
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

// TagReplaces is the key of the tag on a load balancer that takes the place of a Classic one, until that
// one is gone. Its value is written by [Replaces.Tag].
const TagReplaces = "quorate.dev/replaces"

// IsSystemTag reports whether kops, Kubernetes or Quorate may act on a tag of that key: all other tags
// stay where they are.
func IsSystemTag(key string) bool {
	domain, _, _ := strings.Cut(key, "/")
	for _, own := range []string{"k8s.io", "kubernetes.io", "quorate.dev", "aws-node-termination-handler"} {
		if domain == own || strings.HasSuffix(domain, "."+own) {
			return true
		}
	}
	return key == TagName || key == TagCluster || key == TagSubnetType
}

// Tag keys that kops writes, and that this product reads back.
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

// TagNodePool is on the instances that Karpenter launches, beside the cluster's own tags.
const TagNodePool = "karpenter.sh/nodepool"

// TagReadyAfter is the key of the tag on an instance that says how long after its launch it was first seen to do
// its part of the work: a [time.Duration] such as 4m12s. Plans learn from it how long a replacement takes.
const TagReadyAfter = "quorate.dev/ready-after"

// TagRetired marks an etcd volume of a cluster that is being deleted, and the snapshot
// taken of it since. Both have the same value, the moment at which the volume was seen
// to be attached to nothing. kops knows no such tag, so a volume that is wanted again
// loses it before an instance can write to it.
const TagRetired = "quorate.dev/retired"

// OwnershipTag is the key of the tag that says whose a resource is; its value is
// "owned" or "shared".
func OwnershipTag(cluster string) string { return tagOwnedPrefix + cluster }

// BaseTags are the three tags that kops puts on almost everything it makes.
func BaseTags(cluster, name string) Tags {
	return Tags{TagName: name, TagCluster: cluster, OwnershipTag(cluster): string(Owned)}
}
