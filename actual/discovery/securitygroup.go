package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func observeSecurityGroups(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.SecurityGroup, error) {
		return o.describeSecurityGroups(ctx, filters...)
	}
	idOf := func(group ec2types.SecurityGroup) *string { return group.GroupId }

	groups, err := describeAll(o.filterSets(topology.KindSecurityGroup, "group-id"), describe, idOf)
	if err != nil {
		return fmt.Errorf("list the cluster's security groups: %w", err)
	}

	o.securityGroups = groups
	return nil
}

func (o *discovery) describeSecurityGroups(ctx context.Context, filters ...ec2types.Filter) ([]ec2types.SecurityGroup, error) {
	pages := ec2.NewDescribeSecurityGroupsPaginator(o.clients.EC2, &ec2.DescribeSecurityGroupsInput{Filters: filters, MaxResults: page1000})
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup { return p.SecurityGroups })
}

// convertSecurityGroups adds the groups that the cluster owns or the manifest names by ID to the observed resources. It also
// notes the tag that Quorate sets on them once it has fully applied the cluster.
func convertSecurityGroups(o *discovery) {
	for _, group := range o.securityGroups {
		id := aws.ToString(group.GroupId)
		tags := ec2Tags(group.Tags)
		found := candidate{kind: topology.KindSecurityGroup, id: id, tags: tags}
		ident, ok := o.identifyResource(found)
		if !ok {
			continue
		}

		// Kubernetes controllers also create groups with the cluster's tags, but only kops sets the Name tag to the group name.
		if name := aws.ToString(group.GroupName); ident.owner == topology.Owned && name != ident.name {
			o.addLeftover(found, fmt.Sprintf("the group is named %q, unlike its Name tag", name))
			continue
		}

		description := aws.ToString(group.Description)
		if ident.owner == topology.Shared {
			description = "" // chosen by the group's owner, and not in the manifest
		}
		if applied := awsapi.TagValue(group.Tags, topology.TagApplied); applied != "" {
			o.applied[topology.Ref{Kind: topology.KindSecurityGroup, Name: ident.name}] = applied
		}

		o.addResource(id, topology.SecurityGroup{
			Name:        ident.name,
			Description: description,
			VPC:         o.refByID(group.VpcId),
			Tags:        tags,
			Ownership:   ident.owner,
		})
	}
}
