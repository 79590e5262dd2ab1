package actual

import (
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/topology"
)

// tagsFrom collects tags without those that AWS writes itself and those by which the service remembers:
// no manifest can want them.
func tagsFrom[T any](list []T, pair func(T) (key, value *string)) topology.Tags {
	tags := topology.Tags(attributesFrom(list, pair))
	maps.DeleteFunc(tags, func(key, _ string) bool {
		return strings.HasPrefix(key, topology.TagAWSReserved) || topology.IsMark(key)
	})
	return tags
}

func ec2Tags(list []ec2types.Tag) topology.Tags {
	return tagsFrom(list, func(t ec2types.Tag) (*string, *string) { return t.Key, t.Value })
}

// sqsTags drops AWS's own from the map that SQS has instead of a list.
func sqsTags(all map[string]string) topology.Tags {
	return tagsFrom(slices.Sorted(maps.Keys(all)), func(key string) (*string, *string) { return &key, aws.String(all[key]) })
}

func iamTags(list []iamtypes.Tag) topology.Tags {
	return tagsFrom(list, func(t iamtypes.Tag) (*string, *string) { return t.Key, t.Value })
}
