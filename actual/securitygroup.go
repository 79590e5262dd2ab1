package actual

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeSecurityGroups(ctx context.Context, o *observation) (err error) {
	o.securityGroups, err = union(o.lookups(topology.KindSecurityGroup, "group-id"), func(filters []ec2types.Filter) ([]ec2types.SecurityGroup, error) {
		pages := ec2.NewDescribeSecurityGroupsPaginator(o.clients.EC2, &ec2.DescribeSecurityGroupsInput{Filters: filters, MaxResults: page1000})
		return awsapi.All(ctx, pages, func(p *ec2.DescribeSecurityGroupsOutput) []ec2types.SecurityGroup { return p.SecurityGroups })
	}, func(found ec2types.SecurityGroup) *string { return found.GroupId })
	return err
}

func convertSecurityGroups(o *observation) {
	for _, g := range o.securityGroups {
		id := aws.ToString(g.GroupId)
		tags := ec2Tags(g.Tags)
		found := candidate{kind: topology.KindSecurityGroup, id: id, tags: tags}
		who, ok := o.identify(found)
		if !ok {
			continue
		}
		// Controllers inside Kubernetes make groups with the cluster's tags too, but
		// only kops writes the group's name into its Name tag.
		if name := aws.ToString(g.GroupName); who.owner == topology.Owned && name != who.name {
			o.addLeftover(found, fmt.Sprintf("the group is named %q, unlike its Name tag", name))
			continue
		}
		description := aws.ToString(g.Description)
		if who.owner == topology.Shared {
			description = "" // the words of those whose group it is; no manifest has them
		}
		network := tags[topology.TagNetwork]
		delete(tags, topology.TagNetwork)
		if applied := awsapi.TagOf(g.Tags, topology.TagApplied); applied != "" {
			o.applied[topology.Ref{Kind: topology.KindSecurityGroup, Name: who.name}] = applied
		}
		o.add(id, topology.SecurityGroup{Name: who.name, Description: description, VPC: o.ref(g.VpcId), Network: network, Tags: tags, Ownership: who.owner})
	}
}
