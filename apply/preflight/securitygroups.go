package preflight

import (
	"context"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkSecurityGroups checks that the security groups that launch templates refer to by ID exist and are in the cluster's VPC.
// AWS accepts a template without checking them, and then fails to launch instances.
func checkSecurityGroups(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	for _, template := range changesOf[topology.LaunchTemplate](in) {
		for _, group := range template.want.SecurityGroups {
			id, isKnown := in.Have.Bindings.ID(group)
			wanted, _ := topology.Find[topology.SecurityGroup](in.Want, group)
			isGivenByID := group.Kind == topology.KindGiven || wanted.Ownership == topology.Shared
			if isKnown && isGivenByID && template.touches("securityGroups") {
				users[id] = template.Ref
			}
		}
	}
	if len(users) == 0 {
		return nil
	}

	vpcByGroup := map[string]string{}
	pages := ec2.NewDescribeSecurityGroupsPaginator(clients.EC2, &ec2.DescribeSecurityGroupsInput{
		Filters: []ec2types.Filter{{Name: aws.String("group-id"), Values: slices.Sorted(maps.Keys(users))}},
	})
	groups, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup {
		return p.SecurityGroups
	})
	if err != nil {
		return err
	}
	for _, g := range groups {
		vpcByGroup[aws.ToString(g.GroupId)] = aws.ToString(g.VpcId)
	}

	clusterVPC := "a new VPC"
	for _, v := range topology.Of[topology.VPC](in.Want) {
		if id, found := in.Have.Bindings.ID(v.Ref()); found {
			clusterVPC = id
		}
	}

	for _, id := range slices.Sorted(maps.Keys(users)) {
		switch vpc, found := vpcByGroup[id]; {
		case !found:
			findings.addProblem(users[id], condition.Of(condition.ReferenceNotFound,
				"kind", "security group",
				"id", id,
				"where", in.Region,
				"field", "the id",
			))
		case vpc != clusterVPC:
			findings.addProblem(users[id], condition.Of(condition.SecurityGroupElsewhere, "id", id, "other", vpc, "vpc", clusterVPC))
		}
	}
	return nil
}
