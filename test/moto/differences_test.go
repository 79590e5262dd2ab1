//go:build integration

package moto

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// A difference is a feature that moto lacks, or in which it behaves differently from AWS.
type difference struct {
	call string
	what string
	// workaround runs after a reconcile and does what the call should have done. It reports whether that was necessary.
	workaround func(*cluster) bool
	// ignoredField is a field that moto does not store, as "KIND PATH" in a plan. Changes to the field are ignored.
	ignoredField string
	// harmless explains why the difference does not affect the scenario.
	harmless string
}

var motoDifferences = []difference{
	{
		call: "CreateDhcpOptions", what: "drops the tags of the call, so that nobody could ever find the set again",
		workaround: tagDHCPOptions,
	},
	{
		call: "ModifySubnetAttribute", what: "takes the host name type and does not keep it",
		ignoredField: "subnet hostnameType",
	},
	{
		call: "ModifySubnetAttribute", what: "takes the wish for AAAA records of host names and does not keep it",
		ignoredField: "subnet resourceNameAAAA",
	},
	{
		call: "UpdateAutoScalingGroup", what: "takes the longest life of an instance and does not keep it",
		ignoredField: "autoscaling-group maxInstanceLifetime",
		harmless:     "no group of the scenarios has one",
	},
	{
		call: "CreateTags", what: "does not reach launch templates, which show the tags they were made with",
		harmless: "a new wish for tags is a new template version as well, and no chapter has one",
	},
	{
		call: "AddClientIDToOpenIDConnectProvider", what: "is not there",
		harmless: "no chapter changes the audiences of tokens; apply's own test does, in the simulator",
	},
	{
		call: "PutMetricAlarm, DescribeAlarms, …", what: "are spoken in CloudWatch's former protocol only, where the SDK's default is the newest",
		harmless: "the client is told to speak it; the simulator speaks the newest",
	},
	{
		call: "DescribePolicies", what: "does not tell whether a policy is enabled",
		harmless: "what is not told is taken for yes, and no chapter disables one",
	},
	{
		call: "CreateSubnet, DescribeSubnets", what: "count more free addresses in a subnet with IPv6 alone than the SDK can read",
		harmless: "in moto the private subnets of the IPv6 cluster have IPv4 as well",
	},
	{
		call: "RunInstances, CreateNatGateway, CreateLoadBalancer, DeleteAutoScalingGroup, …", what: "take no time",
		harmless: "waiting for AWS to settle is the simulator's part of the scenario",
	},
	{
		call: "CreateRoute, CreateNatGateway, CreateLoadBalancer", what: "need no internet gateway",
		harmless: "the simulator insists on it",
	},
}

// dropIgnoredFields removes from a plan the fields that the backend does not store.
func (c *cluster) dropIgnoredFields(p diff.Plan) diff.Plan {
	p.Changes = slices.Clone(p.Changes)
	for i, change := range p.Changes {
		p.Changes[i].Fields = slices.DeleteFunc(slices.Clone(change.Fields), func(f diff.FieldChange) bool {
			return c.isIgnoredField(string(change.Ref.Kind) + " " + f.Path)
		})
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(change diff.Change) bool {
		return change.Effect == diff.InPlace && len(change.Fields) == 0
	})
	return p
}

func (c *cluster) isIgnoredField(field string) bool {
	for _, d := range c.differences {
		if d.ignoredField == field {
			c.seenDifferences[d.call] = true
			return true
		}
	}
	return false
}

// applyWorkarounds runs the workarounds for the backend's known differences.
func (c *cluster) applyWorkarounds() {
	c.Helper()
	for _, d := range c.differences {
		if d.workaround != nil && d.workaround(c) {
			c.seenDifferences[d.call] = true
		}
	}
}

// checkDifferences checks that every difference that is not harmless still occurs, so that the table stays current when moto is
// upgraded.
func (c *cluster) checkDifferences() {
	c.Helper()
	for _, d := range c.differences {
		if d.harmless == "" && !c.seenDifferences[d.call] {
			c.Errorf("%s no longer %q: remove the row from motoDifferences", d.call, d.what)
		}
	}
}

// tagDHCPOptions tags the DHCP options set of the cluster's VPC.
func tagDHCPOptions(c *cluster) (needed bool) {
	c.Helper()
	have := c.observe()
	for _, vpc := range topology.Of[topology.VPC](have.Topology) {
		wanted, ok := topology.Find[topology.VPC](c.want.Topology, vpc.Ref())
		if vpc.DHCPOptions.Kind != topology.KindGiven || !ok {
			continue
		}
		options, _ := topology.Find[topology.DHCPOptions](c.want.Topology, wanted.DHCPOptions)
		var tags []ec2types.Tag
		for k, v := range options.Tags {
			tags = append(tags, ec2types.Tag{Key: &k, Value: &v})
		}
		if _, err := c.clients.EC2.CreateTags(c.Context(), &ec2.CreateTagsInput{Resources: []string{vpc.DHCPOptions.Name}, Tags: tags}); err != nil {
			c.Fatal(err)
		}
		needed = true
	}
	return needed
}
