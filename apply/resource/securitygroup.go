package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// securityGroups returns the handler for security groups. Their rules have a separate handler.
func (e env) securityGroups() kindHandler {
	g := securityGroups{e}
	return newKindHandler(handler[topology.SecurityGroup]{
		create:     g.create,
		adopt:      g.adopt,
		updateTags: e.tagEC2,
		remove: sdkCall(e.clients.EC2.DeleteSecurityGroup, func(t task[topology.SecurityGroup], in *ec2.DeleteSecurityGroupInput) {
			in.GroupId = &t.id
		}),
		notReady: vpcNotPropagated,
		inUse:    usedBy("a network interface or another group's rule"),
	})
}

type securityGroups struct{ env }

// create leaves the default egress rules in place, which AWS adds to every new group. If the manifests ask for the same rule,
// Quorate later tags the existing one instead of creating it.
func (g securityGroups) create(ctx context.Context, t task[topology.SecurityGroup]) (string, error) {
	out, err := g.clients.EC2.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{
		GroupName:         &t.want.Name,
		Description:       &t.want.Description,
		VpcId:             t.idOf(t.want.VPC),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSecurityGroup, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.GroupId), nil
}

// adopt is called when the desired name, which is unique within a VPC, is taken. It returns the ID of that group if the cluster owns
// it.
func (g securityGroups) adopt(ctx context.Context, t task[topology.SecurityGroup], conflict error) (string, error) {
	filters := append(ownedFilters(g.cluster),
		awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))),
		awsapi.Filter("group-name", t.want.Name))
	out, err := g.clients.EC2.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{Filters: filters})
	if err != nil {
		return "", fmt.Errorf("check who owns the existing group: %w", err)
	}

	if len(out.SecurityGroups) == 0 {
		return "", foreignNameError(t.want.Ref(), conflict)
	}
	return aws.ToString(out.SecurityGroups[0].GroupId), nil
}
