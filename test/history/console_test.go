package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
)

// This file has what a colleague does in the AWS console, and the rules about what a status says.

// deleteGroup deletes a group with its instances. The world remembers it, so that it has its past if it returns.
func deleteGroup(c *cluster, target string) {
	g := find(c.groups, func(g *group) bool { return selects(target, g.name) && g.Desired > 0 })
	if g == nil || slices.Contains(c.deletedGroups, g) {
		return
	}

	c.recordDamage(g.name)
	c.excuse(unnoticed, g.name)
	g.disturbedAt = time.Now()
	g.isShrinking = false
	clear(g.change.writes)

	c.deletedGroups = append(c.deletedGroups, g)
	c.mustCall(c.aws.AutoScaling.DeleteAutoScalingGroup(c.t.Context(), &autoscaling.DeleteAutoScalingGroupInput{
		AutoScalingGroupName: &g.Name,
		ForceDelete:          new(true),
	}))
	c.observe(byWorld)
}

// recallGroup returns the group of this name that was deleted in the console, or a new one.
func (c *cluster) recallGroup(name string) *group {
	g := find(c.deletedGroups, func(g *group) bool { return g.name == name })
	if g == nil {
		return newGroup(name)
	}

	c.deletedGroups = slices.DeleteFunc(c.deletedGroups, func(other *group) bool { return other == g })
	c.recordDamage(name)
	g.hasIngress = false // the attachment went with the group
	return g
}

// findMissingGroup returns a group that was deleted in the console, and that Git has wanted ever since.
func (c *cluster) findMissingGroup() *group {
	return find(c.deletedGroups, func(g *group) bool {
		isDropped := func(made *commit) bool { return made.Groups[g.name] == groupSpec{} }
		return c.group(g.name) == nil && !slices.ContainsFunc(c.operator.commits[g.settledCommit:], isDropped)
	})
}

func hidesDeletedGroup(c *cluster) string {
	g := c.findMissingGroup()
	if g == nil || !c.showsHealthy() || c.lostAt(records...).After(c.began) {
		return ""
	}
	return "the cluster is Healthy, but " + g.name + " has been deleted"
}

func withholdsDeletedGroup(c *cluster) string {
	g := c.findMissingGroup()
	if g == nil || !c.mayAct() || c.operator.head().Annotations["drift"] == "report" {
		return ""
	}
	if c.outages != (outages{}) || c.lostAt(records...).After(c.began) || c.isExcused(restoring, "cp") {
		return ""
	}
	return g.name + " has been deleted, and is not created again"
}

func fromAnywhere(port int32) []ec2types.IpPermission {
	return []ec2types.IpPermission{{
		IpProtocol: new("tcp"),
		FromPort:   &port,
		ToPort:     &port,
		IpRanges:   []ec2types.IpRange{{CidrIp: new("0.0.0.0/0")}},
	}}
}

// openPort opens a port of the control plane to the internet.
func openPort(c *cluster, value string) {
	if c.faults.openPort != 0 {
		return
	}

	port, err := strconv.ParseInt(value, 10, 32)
	c.must(err)
	c.faults.openPort = int32(port)
	c.mustCall(c.aws.EC2.AuthorizeSecurityGroupIngress(c.t.Context(), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId:       controlPlaneSecurityGroup(c),
		IpPermissions: fromAnywhere(c.faults.openPort),
	}))
}

func closePort(c *cluster) {
	_, err := c.aws.EC2.RevokeSecurityGroupIngress(c.t.Context(), &ec2.RevokeSecurityGroupIngressInput{
		GroupId:       controlPlaneSecurityGroup(c),
		IpPermissions: fromAnywhere(c.faults.openPort),
	})
	if awscall.Code(err) != "InvalidPermission.NotFound" {
		c.must(err)
	}
}

func controlPlaneSecurityGroup(c *cluster) (id *string) {
	items := c.region.Inventory()
	at := slices.IndexFunc(items, func(i awssim.Item) bool { return i.Type == "security-group" && i.Name == "masters."+c.name })
	return &items[at].ID
}

func hidesOpenPort(c *cluster) string {
	if c.faults.openPort == 0 || !c.showsSynced() {
		return ""
	}
	return fmt.Sprintf("the cluster is Synced, but port %d is open to the internet", c.faults.openPort)
}

// deleteRule revokes the rule that lets the control plane reach the internet. Nothing in the world needs it.
func deleteRule(c *cluster, _ string) {
	if c.lacksRule() {
		return
	}

	c.excuse(faulted, "cp")
	c.isRuleDeleted = true
	c.mustCall(c.aws.EC2.RevokeSecurityGroupEgress(c.t.Context(), &ec2.RevokeSecurityGroupEgressInput{
		GroupId:              controlPlaneSecurityGroup(c),
		SecurityGroupRuleIds: []string{c.findEgressRule()},
	}))
}

// findEgressRule returns the ID of the rule that [deleteRule] revokes, or "".
func (c *cluster) findEgressRule() string {
	name := "from-masters." + c.name + "-egress-all-0to0-0.0.0.0/0"
	items := c.region.Inventory()
	if at := slices.IndexFunc(items, func(i awssim.Item) bool { return i.Name == name }); at >= 0 {
		return items[at].ID
	}
	return ""
}

func (c *cluster) lacksRule() bool {
	c.isRuleDeleted = c.isRuleDeleted && c.findEgressRule() == ""
	return c.isRuleDeleted
}

func hidesDeletedRule(c *cluster) string {
	if !c.showsSynced() || !c.lacksRule() {
		return ""
	}
	return "the cluster is Synced, but a rule of the control plane's security group has been deleted"
}

// listShownConditions returns everything that the status has a reason for.
func (c *cluster) listShownConditions() []condition.Condition {
	shown := c.status
	return slices.Concat(shown.Health.Findings, shown.Health.Pending, shown.Conditions, shown.Notices)
}

// showsLongReason also finds a reason that was cut to fit.
func showsLongReason(c *cluster) string {
	const limit = 120
	for _, shown := range c.listShownConditions() {
		described := shown.Describe(c.name)
		if utf8.RuneCountInString(described.Reason) > limit || strings.HasSuffix(described.Reason, "…") {
			return fmt.Sprintf("the reason of %s is too long: %s", shown.MessageID, described.Details)
		}
	}
	return ""
}

// advisesRefusedRevert finds the advice to revert an upgrade that has reached the control plane. Quorate would refuse the downgrade.
func advisesRefusedRevert(c *cluster) string {
	hasUpgraded := func(i *instance) bool {
		before := c.operator.commits[i.group.settledCommit].Cluster.Version
		return i.isControlPlane() && i.version > before
	}
	if !slices.ContainsFunc(c.instances, hasUpgraded) || c.lostAt(records...).After(c.began) {
		return ""
	}

	for _, shown := range c.listShownConditions() {
		if strings.Contains(shown.Remedy(), "revert the change") {
			return fmt.Sprintf("%s advises a revert, and the control plane has been upgraded: %s", shown.MessageID, shown.Remedy())
		}
	}
	return ""
}
