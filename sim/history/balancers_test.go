package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/sim/awssim"
)

// postDrainDelay is how long kops waits between a drain and the termination.
const postDrainDelay = 5 * time.Second

// balancers has the ARNs of the target groups before a cluster's workers. Either may be empty.
type balancers struct {
	// ingress is attached to the group nodes.
	ingress string
	// service belongs to the cloud controller, which registers every worker that is not cordoned.
	service string
}

func (c *cluster) addIngressBalancer() {
	nodes := c.group("nodes")
	c.balancers.ingress = c.createBalancer("ingress")
	nodes.hasIngress = true
	c.mustCall(c.aws.AutoScaling.AttachLoadBalancerTargetGroups(c.t.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{
		AutoScalingGroupName: &nodes.Name,
		TargetGroupARNs:      []string{c.balancers.ingress},
	}))
}

func (c *cluster) addServiceBalancer() { c.balancers.service = c.createBalancer("service") }

// createBalancer creates a network load balancer beside that of the API, and returns the ARN of its target group.
func (c *cluster) createBalancer(purpose string) string {
	ctx := c.t.Context()
	name := purpose + "-" + strings.TrimSuffix(c.name, domain)

	all, err := c.aws.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{})
	c.must(err)

	var api elbtypes.LoadBalancer
	for _, each := range all.LoadBalancers {
		if strings.HasPrefix(*each.LoadBalancerName, "api-"+strings.TrimSuffix(c.name, domain)) {
			api = each
		}
	}

	var subnets []string
	for _, zone := range api.AvailabilityZones {
		subnets = append(subnets, *zone.SubnetId)
	}

	group, err := c.aws.ELB.CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{Name: &name, Protocol: "TCP", Port: new(int32(30080)), VpcId: api.VpcId})
	c.must(err)
	balancer, err := c.aws.ELB.CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{Name: &name, Type: "network", Scheme: "internal", Subnets: subnets})
	c.must(err)

	arn := group.TargetGroups[0].TargetGroupArn
	c.mustCall(c.aws.ELB.CreateListener(ctx, &elb.CreateListenerInput{
		LoadBalancerArn: balancer.LoadBalancers[0].LoadBalancerArn,
		Protocol:        "TCP",
		Port:            new(int32(80)),
		DefaultActions:  []elbtypes.Action{{Type: "forward", TargetGroupArn: arn}},
	}))
	return *arn
}

// runServiceController keeps the targets of the Service in step with the nodes.
func (c *cluster) runServiceController() {
	arn := c.balancers.service
	if arn == "" || !c.isAPIUp() {
		return
	}

	for _, i := range c.instances {
		belongs := !i.isControlPlane() && i.hasJoined && !i.isCordoned && i.State == "running"
		targets := []elbtypes.TargetDescription{{Id: &i.ID}}

		switch isRegistered := c.isRegistered(arn, i); {
		case belongs && !isRegistered:
			c.mustCall(c.aws.ELB.RegisterTargets(c.t.Context(), &elb.RegisterTargetsInput{TargetGroupArn: &arn, Targets: targets}))
		case !belongs && isRegistered:
			c.mustCall(c.aws.ELB.DeregisterTargets(c.t.Context(), &elb.DeregisterTargetsInput{TargetGroupArn: &arn, Targets: targets}))
		}
	}
}

func (c *cluster) isRegistered(arn string, i *instance) bool {
	state := c.region.TargetState(arn, i.ID)
	return state != "" && state != "draining"
}

// hasLeftIngress reports whether a worker should be a target of its group's load balancer, and is not.
func (c *cluster) hasLeftIngress(i *instance) bool {
	isEntering := strings.HasPrefix(i.group.Lifecycles[i.ID], "Pending")
	return i.group.hasIngress && !isEntering && !c.isRegistered(c.balancers.ingress, i)
}

// size returns the desired capacity of a group without what Quorate has added for a surge.
func (g *group) size() int { return g.Desired - g.raised }

// recordSurge attributes a change of a group's sizes. It reports whether that only serves a surge.
func (c *cluster) recordSurge(g *group, before awssim.Group, by actor) (isForSurge bool) {
	wasRaised := g.raised > 0 || g.isMaxRaised
	raises := g.hasIngress && by == byQuorate && g.Desired > before.Desired && g.Min == before.Min

	switch {
	case raises && g.isSurgeCanceled:
		g.raised = max(0, g.Desired-g.filledCapacity)
	case raises:
		g.raised += g.Desired - before.Desired
	case g.Desired < before.Desired:
		g.raised -= before.Desired - g.Desired
	}
	g.raised = max(0, min(g.raised, g.Desired-g.Min))

	if g.Max != before.Max {
		g.isMaxRaised = by == byQuorate && (raises || (wasRaised && g.raised > 0 && g.Max == g.Desired))
	}
	return g.Min == before.Min && (raises || (by == byQuorate && wasRaised && g.Max < before.Max && g.Max >= g.Desired))
}

// losesTargets is [exceedsUnavailable] for the healthy targets of a group's load balancer.
func losesTargets(c *cluster, taken *instance) string {
	g := taken.group
	if !g.hasIngress || !taken.wasHealthyTarget || !c.isPaced(g) {
		return ""
	}

	healthy := c.count(g, func(i *instance) bool {
		return i != taken && i.stays() && !i.isCordoned && c.region.TargetState(c.balancers.ingress, i.ID) == "healthy"
	})
	if healthy >= g.size()-c.operator.head().Unavailable {
		return ""
	}
	return fmt.Sprintf("Quorate took %s out of its load balancer, which has only %d of %d healthy targets left", taken.name, healthy, g.size())
}

// cutsWorkerConnections finds a worker that is terminated while a load balancer uses it, or sooner after its drain than kops would.
func cutsWorkerConnections(c *cluster, removed *instance) string {
	if removed.isControlPlane() || !removed.works() || !removed.isCordoned {
		return ""
	}

	if time.Since(removed.takenOutAt) < postDrainDelay {
		return fmt.Sprintf("Quorate terminated %s right after its cordon", removed.name)
	}
	if state := c.region.TargetState(c.balancers.service, removed.ID); state != "" {
		return fmt.Sprintf("Quorate terminated %s, which is %s in the load balancer of a Service", removed.name, state)
	}
	return ""
}

// exposesSurge finds a surge that the autoscaler may remove, although the rollout is about to need it.
func exposesSurge(c *cluster, g *group) string {
	hasSurge := g.raised > 0 || c.count(g, (*instance).isDetached) > 0
	isNew := func(i *instance) bool { return i.stays() && !i.isOutdated() && i.launchedAt.After(g.switchedAt) }
	allJoined := c.count(g, func(i *instance) bool { return isNew(i) && i.works() }) == c.count(g, isNew)
	if !hasSurge || !allJoined || c.count(g, isNew) == 0 || c.count(g, (*instance).isOutdated) == 0 {
		return ""
	}

	isWanted := g.Launches == c.operator.wanted(g) && !c.operator.head().Groups[g.name].Held
	isProtected := c.count(g, func(i *instance) bool { return isNew(i) && c.kube.protected[i.ID] }) > 0
	if isProtected || !isWanted || c.hasFaults() || !c.mustApply() {
		return ""
	}
	return "no node of the surge of " + g.name + " is protected from the autoscaler"
}
