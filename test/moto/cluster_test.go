//go:build integration

package moto

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// maxReconciles is far more than any step needs. A plan that is not empty by then never will be.
const maxReconciles = 12

// A cluster is the cluster under test in one backend.
type cluster struct {
	*testing.T
	backend
	name            string
	want            desired.Cluster
	seenDifferences map[string]bool // the known differences that occurred, by API call
}

// setManifest makes a manifest the desired state.
func (c *cluster) setManifest(manifest string) {
	c.Helper()
	c.want = sketchtest.Cluster(c, manifest)
}

func (c *cluster) observe() actual.State {
	c.Helper()
	state, err := discovery.Observe(c.Context(), c.clients, planning.ScopeOf(c.want))
	if err != nil {
		c.Fatal(err)
	}
	for _, l := range state.Leftovers {
		if l.Kind == actual.KindSnapshot || l.BlocksDeletion {
			continue // these matter only at deletion, where the test checks what remains in the account
		}
		c.Errorf("unexpected leftover %s %s: %s", l.Kind, l.ID, l.Reason)
	}
	return state
}

func (c *cluster) plan(state actual.State) diff.Plan {
	return planner.Between(diff.Policy{}, c.want.Topology, state.Topology, state.Instances)
}

// converge reconciles until the plan is empty, and returns the first plan, formatted.
func (c *cluster) converge(plan func(actual.State) diff.Plan) []string {
	c.Helper()
	var first []string
	var last apply.Report
	for reconcile := range maxReconciles {
		state := c.observe()
		p := c.dropIgnoredFields(plan(state))
		if reconcile == 0 {
			first = c.formatPlan(p)
		}
		if p.Empty() {
			return first
		}
		last = c.applyPlan(p, state)
		c.settle()
		c.applyWorkarounds()
	}
	c.Fatalf("plan is still not empty after %d reconciles (%s):\n%s", maxReconciles, last.Reason(), strings.Join(c.formatPlan(plan(c.observe())), "\n"))
	return nil
}

// applyPlan applies a plan once.
func (c *cluster) applyPlan(p diff.Plan, state actual.State) apply.Report {
	c.Helper()
	applier := apply.New(apply.Config{Clients: c.clients, Cluster: c.name, CheckPause: apply.NeverPaused, Commit: "c0ffee", Etcd: healthyEtcd{}, Now: c.now})
	mode := input.ModeApply
	if p.IsTeardown() {
		mode = input.ModeTeardown
	}
	report := applier.Run(c.Context(), apply.Input{Cluster: input.Cluster{Observation: actual.Observation{State: state}, Target: input.Target{Plan: p, Want: c.want.Topology}}.WithMode(mode)})
	for _, o := range report.Outcomes {
		// A lost response is not a failure: the next reconcile checks the result.
		if o.State == apply.Failed && !awscall.IsLostResponse(o.Err) {
			c.Errorf("%s %s failed: %s", o.Effect, o.Ref, o.Reason)
		}
	}
	if c.Failed() {
		c.FailNow()
	}
	return report
}

// formatPlan returns one line per change, each followed by the fields that differ.
func (c *cluster) formatPlan(p diff.Plan) []string {
	var lines []string
	for _, change := range c.dropIgnoredFields(p).Changes {
		lines = append(lines, fmt.Sprintf("%s %s", change.Effect, change.Ref))
		for _, f := range change.Fields {
			lines = append(lines, fmt.Sprintf("  %s: %s → %s", f.Path, f.Have, f.Want))
		}
	}
	return lines
}

// healthyEtcd reports every etcd member as healthy. These tests replace no instance; the demo covers real members.
type healthyEtcd struct{}

func (healthyEtcd) Observe(_ context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	var reports []etcdstatus.Report
	for _, c := range clusters {
		healthy := topology.EtcdCluster{Name: c.Name}
		for _, m := range c.Members {
			healthy.Members = append(healthy.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: topology.MemberHealthy})
		}
		reports = append(reports, etcdstatus.Report{EtcdCluster: healthy})
	}
	return reports
}

func (healthyEtcd) TransferLeadership(context.Context, etcdstatus.Cluster, string, int) error {
	return nil
}

// revokeIngress causes drift: it removes the rules of a security group that allow TCP traffic to a port.
func (c *cluster) revokeIngress(group string, port int) {
	c.Helper()
	state := c.observe()
	for _, r := range topology.Of[topology.SecurityGroupRule](state.Topology) {
		if r.Group.Name != group || r.FromPort != port || r.Protocol != "tcp" {
			continue
		}
		if _, err := c.clients.EC2.RevokeSecurityGroupIngress(c.Context(), &ec2.RevokeSecurityGroupIngressInput{
			GroupId: aws.String(state.Bindings[r.Group]), SecurityGroupRuleIds: []string{state.Bindings[r.Ref()]},
		}); err != nil {
			c.Fatal(err)
		}
	}
}

// scaleDown causes drift: it sets the minimum and desired size of an Auto Scaling group to 1.
func (c *cluster) scaleDown(group string) {
	c.Helper()
	if _, err := c.clients.AutoScaling.UpdateAutoScalingGroup(c.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &group, MinSize: aws.Int32(1), DesiredCapacity: aws.Int32(1),
	}); err != nil {
		c.Fatal(err)
	}
}

// breakTerminationHandler causes drift in the resources that deliver events to the node termination handler. It disables an
// event rule and removes its target, clears the queue's policy, and deletes the lifecycle hooks of a group.
func (c *cluster) breakTerminationHandler(group string) {
	c.Helper()
	state, ctx := c.observe(), c.Context()
	for _, r := range topology.Of[topology.EventRule](state.Topology)[:1] {
		if _, err := c.clients.EventBridge.RemoveTargets(ctx, &eventbridge.RemoveTargetsInput{Rule: &r.Name, Ids: []string{"1"}}); err != nil {
			c.Fatal(err)
		}
		if _, err := c.clients.EventBridge.DisableRule(ctx, &eventbridge.DisableRuleInput{Name: &r.Name}); err != nil {
			c.Fatal(err)
		}
	}
	for _, q := range topology.Of[topology.Queue](state.Topology) {
		url, err := c.clients.SQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: &q.Name})
		if err != nil {
			c.Fatal(err)
		}
		if _, err := c.clients.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: url.QueueUrl, Attributes: map[string]string{"Policy": ""}}); err != nil {
			c.Fatal(err)
		}
	}
	for _, h := range topology.Of[topology.LifecycleHook](state.Topology) {
		if h.Group.Name != group {
			continue
		}
		if _, err := c.clients.AutoScaling.DeleteLifecycleHook(ctx, &autoscaling.DeleteLifecycleHookInput{AutoScalingGroupName: &group, LifecycleHookName: &h.Name}); err != nil {
			c.Fatal(err)
		}
	}
}

// removeRouteTableTag causes drift: it removes a tag that kops sets on route tables.
func (c *cluster) removeRouteTableTag() {
	c.Helper()
	state := c.observe()
	tables := topology.Of[topology.RouteTable](state.Topology)
	slices.SortFunc(tables, func(a, b topology.RouteTable) int { return strings.Compare(a.Name, b.Name) })
	if _, err := c.clients.EC2.DeleteTags(c.Context(), &ec2.DeleteTagsInput{
		Resources: []string{state.Bindings[tables[0].Ref()]}, Tags: []ec2types.Tag{{Key: aws.String("kubernetes.io/kops/role")}},
	}); err != nil {
		c.Fatal(err)
	}
}
