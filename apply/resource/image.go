package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// CheckImage returns a condition if the AMI of a version of the group's template is deregistered. If AWS does not answer,
// it returns none: a repair must not depend on one more call.
func (c *Client) CheckImage(ctx context.Context, group topology.AutoScalingGroup, version string) condition.Condition {
	api := c.clients.EC2
	ami, err := c.Instances.ImageOf(ctx, group.LaunchTemplate, version)
	if err != nil || ami == "" {
		return condition.Condition{}
	}
	if images, err := awsapi.Images(ctx, api, &ec2.DescribeImagesInput{ImageIds: []string{ami}}); err != nil || len(images) > 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", group.Tags[topology.TagGroup]).On(group.Ref())
}
