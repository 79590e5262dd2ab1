package discovery

import (
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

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

func elbTags(list []elbtypes.Tag) topology.Tags {
	return convertTags(list, func(tag elbtypes.Tag) (*string, *string) { return tag.Key, tag.Value })
}
