package awsapi

import (
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// Filter returns a filter for EC2's Describe calls.
func Filter(name string, values ...string) ec2types.Filter {
	return ec2types.Filter{Name: &name, Values: values}
}

// TagValue returns the value of the EC2 tag with the given key, or "" if there is none.
func TagValue(tags []ec2types.Tag, key string) string {
	for _, t := range tags {
		if aws.ToString(t.Key) == key {
			return aws.ToString(t.Value)
		}
	}
	return ""
}

// TagList converts a tag map to a service's tag type. The list is sorted by key, so equal tags give equal requests.
func TagList[T any](tags map[string]string, newTag func(key, value *string) T) []T {
	var list []T
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, newTag(&key, aws.String(tags[key])))
	}
	return list
}

// EC2Tags converts a tag map to EC2 tags, sorted by key.
func EC2Tags(tags map[string]string) []ec2types.Tag {
	return TagList(tags, func(key, value *string) ec2types.Tag { return ec2types.Tag{Key: key, Value: value} })
}

// TagSpecifications returns the TagSpecifications that tag a resource in an EC2 create call, or nil if there are no tags.
func TagSpecifications(resource ec2types.ResourceType, tags map[string]string) []ec2types.TagSpecification {
	if len(tags) == 0 {
		return nil
	}
	return []ec2types.TagSpecification{{ResourceType: resource, Tags: EC2Tags(tags)}}
}

// StringOrNil returns a pointer to s, or nil if s is empty. AWS would treat an empty string as a value.
func StringOrNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// Int32OrNil returns n as an *int32, or nil if n is zero, which leaves the parameter unset.
func Int32OrNil(n int) *int32 {
	if n == 0 {
		return nil
	}
	return aws.Int32(int32(n))
}

// LaunchTemplateOf returns the launch template of an Auto Scaling group, whether or not the group has a mixed instances policy. It
// returns nil if the group has no launch template.
func LaunchTemplateOf(g asgtypes.AutoScalingGroup) *asgtypes.LaunchTemplateSpecification {
	if mixed := g.MixedInstancesPolicy; mixed != nil && mixed.LaunchTemplate != nil {
		return mixed.LaunchTemplate.LaunchTemplateSpecification
	}
	return g.LaunchTemplate
}

// DNSSortKey returns the key by which Route 53 sorts a DNS name: its labels in reverse order, each followed by a dot.
func DNSSortKey(name string) string {
	labels := strings.Split(strings.TrimSuffix(name, "."), ".")
	slices.Reverse(labels)
	return strings.Join(labels, ".") + "."
}
