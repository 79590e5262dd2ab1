package topology

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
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

// Marks are tags in which Quorate records its own progress. They are ignored when AWS is compared with the manifests. The first
// five are set on Auto Scaling groups while Quorate replaces outdated instances (a rollout) or broken ones (a repair), and are
// not propagated to instances. Their values are key=value pairs, starting with a time. Only internal/groupstatus parses them.
const (
	// TagHalted is set on the group whose rolling update failed, which stops the rollout for the whole cluster.
	TagHalted = "quorate.dev/halted"
	// TagRolledFrom records the launch template version that a rollback would copy, until the new one is proven to work.
	TagRolledFrom = "quorate.dev/rolled-from"
	// TagTerminated is set on a group after Quorate has terminated one of its instances for failing to recover.
	TagTerminated = "quorate.dev/ended"
	// TagUnhealthy is set on a group whose instance was ready earlier and has become unhealthy.
	TagUnhealthy = "quorate.dev/unhealthy"
	// TagLimits is set by apply/backstop on a group while its nodes are replaced, and while a limit forbids that. It shows an attempt
	// that keeps the launch template, in case the record in the state store is lost.
	TagLimits = "quorate.dev/limits"
	// TagSuspended is set by apply/node on a group whose Launch process Quorate has suspended for a scale-down.
	TagSuspended = "quorate.dev/suspended"
	// TagSurge is set by apply/node on a group whose sizes a rollout has raised. Its value is a groupstatus.Surge.
	TagSurge = "quorate.dev/surge"
	// TagApplied is set on the cluster's security groups once Quorate has first made AWS match the manifests in full, so that
	// this fact survives the loss of the state store. kops ignores unknown tags on security groups, but not on Auto Scaling
	// groups.
	TagApplied = "quorate.dev/applied"
)

// MarkTags lists the marks that record rollouts and repairs, sorted.
var MarkTags = []string{TagTerminated, TagHalted, TagRolledFrom, TagUnhealthy}

// GroupMarkTags lists all marks that a group can have. They count towards AWS's limit on its tags.
var GroupMarkTags = append([]string{TagLimits, TagSuspended, TagSurge}, MarkTags...)

// IsMarkTag reports whether key is one of the tags in which Quorate records its own progress.
func IsMarkTag(key string) bool {
	return key == TagApplied || slices.Contains(GroupMarkTags, key)
}

// A TagField is one KEY=VALUE pair in the value of a tag. Value points to a string, a bool, an int, a time or a duration.
type TagField struct {
	Key   string
	Value any
}

// FormatFields returns the fields that are not zero, separated by spaces. AWS allows a tag at most 256 characters.
func FormatFields(fields []TagField) string {
	var words []string
	for _, field := range fields {
		value := reflect.ValueOf(field.Value).Elem()
		if value.IsZero() {
			continue
		}

		text := fmt.Sprint(value)
		if at, isTime := field.Value.(*time.Time); isTime {
			text = at.UTC().Format(time.RFC3339)
		}
		words = append(words, field.Key+"="+text)
	}
	return strings.Join(words, " ")
}

// ParseFields reads what [FormatFields] wrote. It ignores unknown keys, which a later release may have added.
func ParseFields(tag string, fields []TagField) error {
	for word := range strings.FieldsSeq(tag) {
		key, text, isPair := strings.Cut(word, "=")
		if !isPair {
			return fmt.Errorf("%q is not KEY=VALUE", word)
		}

		i := slices.IndexFunc(fields, func(field TagField) bool { return field.Key == key })
		if i < 0 {
			continue
		}

		var err error
		switch value := fields[i].Value.(type) {
		case *string:
			*value = text
		case *bool:
			*value, err = strconv.ParseBool(text)
		case *int:
			*value, err = strconv.Atoi(text)
		case *time.Time:
			*value, err = time.Parse(time.RFC3339, text)
		case *time.Duration:
			*value, err = time.ParseDuration(text)
		}
		if err != nil {
			return fmt.Errorf("%q has an invalid value", word)
		}
	}
	return nil
}
