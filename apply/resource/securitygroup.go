package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// securityGroups returns the handler for security groups. Their rules have a separate handler.
func (e env) securityGroups() kindHandler {
	api := e.clients.EC2
	return newKindHandler(handler[topology.SecurityGroup]{
		// AWS adds default egress rules to every new group. They are left in place. If the manifests ask for the same rule,
		// Quorate later tags the existing one instead of creating it.
		create: func(ctx context.Context, t task[topology.SecurityGroup]) (string, error) {
			return callForID(ctx, api.CreateSecurityGroup, &ec2.CreateSecurityGroupInput{
				GroupName:         &t.want.Name,
				Description:       &t.want.Description,
				VpcId:             t.idOf(t.want.VPC),
				TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeSecurityGroup, t.want.Tags),
			}, func(out *ec2.CreateSecurityGroupOutput) *string { return out.GroupId })
		},
		// Names are unique within a VPC.
		adopt: func(ctx context.Context, t task[topology.SecurityGroup], conflict error) (string, error) {
			out, err := api.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{
				Filters: append(ownedFilters(e.cluster),
					awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))),
					awsapi.Filter("group-name", t.want.Name)),
			})
			if err != nil {
				return "", err
			}
			if len(out.SecurityGroups) == 0 {
				return "", foreignNameError(t.want.Ref(), conflict)
			}
			return aws.ToString(out.SecurityGroups[0].GroupId), nil
		},
		updateTags: e.tagEC2,
		remove: sdkCall(api.DeleteSecurityGroup, func(t task[topology.SecurityGroup], in *ec2.DeleteSecurityGroupInput) {
			in.GroupId = &t.id
		}),
		notReady: vpcNotPropagated,
		inUse:    usedBy("a network interface or another group's rule"),
	})
}
