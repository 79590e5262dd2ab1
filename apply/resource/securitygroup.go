package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) securityGroups() row {
	api := e.clients.EC2
	return handled(handler[topology.SecurityGroup]{
		// The egress rules that AWS puts into every new group are left alone: rules are
		// resources of their own, and their handler takes them up.
		make: func(ctx context.Context, t task[topology.SecurityGroup]) (string, error) {
			return idFrom(ctx, api.CreateSecurityGroup, &ec2.CreateSecurityGroupInput{
				GroupName: &t.want.Name, Description: &t.want.Description, VpcId: t.idOf(t.want.VPC),
				TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeSecurityGroup, t.want.Tags.With(networkTag(t.want))),
			}, func(out *ec2.CreateSecurityGroupOutput) *string { return out.GroupId })
		},
		// AWS keeps the name unique in a VPC.
		takeUp: func(ctx context.Context, t task[topology.SecurityGroup], conflict error) (string, error) {
			out, err := api.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{
				Filters: append(carrying(e.cluster), awsapi.Filter("vpc-id", aws.ToString(t.idOf(t.want.VPC))), awsapi.Filter("group-name", t.want.Name)),
			})
			if err != nil {
				return "", err
			}
			if len(out.SecurityGroups) == 0 {
				return "", foreignNameError(t.want.Ref(), conflict)
			}
			return aws.ToString(out.SecurityGroups[0].GroupId), nil
		},
		tag: e.tag,
		fields: []field[topology.SecurityGroup]{{"network", func(ctx context.Context, t task[topology.SecurityGroup]) error {
			return e.tag(ctx, t.id, tagChange{set: networkTag(t.want)})
		}, later}},
		remove: calling(api.DeleteSecurityGroup, func(t task[topology.SecurityGroup], in *ec2.DeleteSecurityGroupInput) { in.GroupId = &t.id }),
		late:   vpcNew, inUse: usedBy("a network interface or another group's rule"),
	})
}

// networkTag remembers the network plugin, on the group that does.
func networkTag(g topology.SecurityGroup) topology.Tags {
	if g.Network == "" {
		return nil
	}
	return topology.Tags{topology.TagNetwork: g.Network}
}
