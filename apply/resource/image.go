package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// CheckImage returns an ImageDeregistered condition if the AMI in the given version of the group's launch template no longer
// exists. It returns the zero condition if an AWS call fails, so that this extra check never keeps Quorate from replacing a
// failed instance.
func (c *Client) CheckImage(ctx context.Context, group topology.AutoScalingGroup, version string) condition.Condition {
	api := c.clients.EC2
	ami, err := c.Instances.ImageOf(ctx, group.LaunchTemplate, version)
	if err != nil || ami == "" {
		return condition.Condition{}
	}
	if images, err := awsapi.Images(ctx, api, &ec2.DescribeImagesInput{ImageIds: []string{ami}}); err != nil || len(images) > 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", group.Tags[topology.TagGroup]).WithSubject(group.Ref())
}
