package awsapi

import (
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// Filter narrows a question to EC2.
func Filter(name string, values ...string) ec2types.Filter {
	return ec2types.Filter{Name: &name, Values: values}
}

// TagOf is the value of one tag, or empty.
func TagOf(tags []ec2types.Tag, key string) string {
	for _, t := range tags {
		if aws.ToString(t.Key) == key {
			return aws.ToString(t.Value)
		}
	}
	return ""
}

// TagList writes tags as a service has them, sorted: the same call is then the same
// request.
func TagList[T any](tags map[string]string, tag func(key, value *string) T) []T {
	var list []T
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, tag(&key, aws.String(tags[key])))
	}
	return list
}

// EC2Tags is [TagList] for EC2, and Tagged the part of a creating call of EC2's that sets them.
func EC2Tags(tags map[string]string) []ec2types.Tag {
	return TagList(tags, func(key, value *string) ec2types.Tag { return ec2types.Tag{Key: key, Value: value} })
}

// Tagged is nil without tags.
func Tagged(resource ec2types.ResourceType, tags map[string]string) []ec2types.TagSpecification {
	if len(tags) == 0 {
		return nil
	}
	return []ec2types.TagSpecification{{ResourceType: resource, Tags: EC2Tags(tags)}}
}

// Present is nil for an empty string, which AWS would take for a value.
func Present(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Positive is nil for zero, which stands for "AWS has no such setting here".
func Positive(n int) *int32 {
	if n == 0 {
		return nil
	}
	return aws.Int32(int32(n))
}

// TemplateOf is what a group makes instances from, with or without a policy of mixed instances; nil for no template.
func TemplateOf(g asgtypes.AutoScalingGroup) *asgtypes.LaunchTemplateSpecification {
	if mixed := g.MixedInstancesPolicy; mixed != nil && mixed.LaunchTemplate != nil {
		return mixed.LaunchTemplate.LaunchTemplateSpecification
	}
	return g.LaunchTemplate
}
