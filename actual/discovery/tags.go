package discovery

import (
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
)

// convertTags converts SDK tags to a map. It drops AWS's reserved tags and the tags in which Quorate records its own progress.
// Neither comes from a manifest.
func convertTags[T any](list []T, pair func(T) (key, value *string)) topology.Tags {
	tags := topology.Tags(convertAttributes(list, pair))
	maps.DeleteFunc(tags, func(key, _ string) bool {
		return strings.HasPrefix(key, topology.TagAWSReserved) || topology.IsMarkTag(key)
	})
	return tags
}

func ec2Tags(list []ec2types.Tag) topology.Tags {
	return convertTags(list, func(t ec2types.Tag) (*string, *string) { return t.Key, t.Value })
}

// sqsTags is like [convertTags] for SQS, which returns tags as a map.
func sqsTags(all map[string]string) topology.Tags {
	return convertTags(slices.Sorted(maps.Keys(all)), func(key string) (*string, *string) { return &key, aws.String(all[key]) })
}

func iamTags(list []iamtypes.Tag) topology.Tags {
	return convertTags(list, func(t iamtypes.Tag) (*string, *string) { return t.Key, t.Value })
}

// findNewerTag returns a condition if a newer release wrote a tag on anything of the cluster. It must run after the conversions.
func (o *discovery) findNewerTag(marks map[topology.Ref]topology.Tags) condition.Condition {
	byOwner := map[string]topology.Tags{}
	for ref, resource := range o.resources {
		// The conversions leave out the marks, and what a load balancer replaces.
		balancerTags := o.loadBalancers.tags[o.bindings[ref]]
		byOwner[ref.String()] = topology.TagsOf(resource).With(marks[ref]).With(balancerTags)
	}
	for _, instance := range o.ec2Instances {
		byOwner[aws.ToString(instance.InstanceId)] = ec2Tags(instance.Tags)
	}
	for _, leftover := range o.leftovers {
		byOwner[leftover.ID] = leftover.Tags
	}

	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		if reason := format.FindNewerTag(owner, byOwner[owner]); reason.IsSet() {
			return reason
		}
	}
	return condition.Condition{}
}

func elbTags(list []elbtypes.Tag) topology.Tags {
	return convertTags(list, func(tag elbtypes.Tag) (*string, *string) { return tag.Key, tag.Value })
}
