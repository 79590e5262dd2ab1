package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkSecurityGroups checks that the security groups that launch templates refer to by ID exist and are in the cluster's VPC.
// AWS accepts a template without checking them, and then fails to launch instances.
func checkSecurityGroups(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := findGivenSecurityGroups(in)
	if len(users) == 0 {
		return nil
	}

	ids := slices.Sorted(maps.Keys(users))
	vpcByGroup, err := readSecurityGroupVPCs(ctx, clients.EC2, ids)
	if err != nil {
		return err
	}

	clusterVPC := "a new VPC"
	for _, vpc := range topology.Of[topology.VPC](in.Want) {
		if id, found := in.Have.Bindings.ID(vpc.Ref()); found {
			clusterVPC = id
		}
	}

	for _, id := range ids {
		vpc, found := vpcByGroup[id]
		switch {
		case !found:
			findings.addProblem(users[id], in.notFound("security group", id, "the id"))
		case vpc != clusterVPC:
			findings.addProblem(users[id], condition.Of(condition.SecurityGroupElsewhere, "id", id, "other", vpc, "vpc", clusterVPC))
		}
	}
	return nil
}

// findGivenSecurityGroups maps the ID of each security group that the plan takes from the manifests to a template that uses it.
func findGivenSecurityGroups(in Input) map[string]topology.Ref {
	users := map[string]topology.Ref{}
	for _, template := range changesOf[topology.LaunchTemplate](in) {
		if !template.touches("securityGroups") {
			continue
		}

		for _, group := range template.want.SecurityGroups {
			id, isKnown := in.Have.Bindings.ID(group)
			wanted, _ := topology.Find[topology.SecurityGroup](in.Want, group)
			isGivenByID := group.Kind == topology.KindGiven || wanted.Ownership == topology.Shared
			if isKnown && isGivenByID {
				users[id] = template.Ref
			}
		}
	}
	return users
}

// readSecurityGroupVPCs returns the VPC ID of each of the security groups that exists.
func readSecurityGroupVPCs(ctx context.Context, api *ec2.Client, ids []string) (map[string]string, error) {
	groups, err := awsapi.CollectBatches(ids, awsapi.MaxFilterValues, func(batch []string) ([]ec2types.SecurityGroup, error) {
		pages := ec2.NewDescribeSecurityGroupsPaginator(api, &ec2.DescribeSecurityGroupsInput{
			Filters: []ec2types.Filter{awsapi.Filter("group-id", batch...)},
		})
		return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup {
			return p.SecurityGroups
		})
	})
	if err != nil {
		return nil, fmt.Errorf("describe the security groups %s: %w", strings.Join(ids, ", "), err)
	}

	vpcByGroup := map[string]string{}
	for _, group := range groups {
		vpcByGroup[aws.ToString(group.GroupId)] = aws.ToString(group.VpcId)
	}
	return vpcByGroup, nil
}
