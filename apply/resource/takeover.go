package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// dnsGracePeriod is how long the old load balancer is kept after DNS records have moved to the new one. Route 53 propagates a
// change within 60 s, and resolvers may cache a load balancer alias for its fixed TTL of another 60 s.
const dnsGracePeriod = 120 * time.Second

type takeoverAPI interface {
	elbTagger
	elb.DescribeTargetHealthAPIClient
	DescribeLoadBalancers(context.Context, *elb.DescribeLoadBalancersInput, ...func(*elb.Options)) (*elb.DescribeLoadBalancersOutput, error)
}

// Takeovers delays the steps of a plan that move traffic to a Network Load Balancer, or that delete the Classic one it replaces,
// until they are safe. It reads AWS on every check. Its only state is the start of the DNS grace period, which it stores in a tag
// on the new load balancer.
type Takeovers struct {
	api      takeoverAPI
	classics classicelb.DescribeInstanceHealthAPIClient
	now      func() time.Time
	ids      func() topology.Bindings
}

// replacementLB describes the load balancer that traffic is moving to.
type replacementLB struct {
	arn          string
	targetGroups map[topology.Ref]string // ARNs of the target groups of its listeners
	// classicName is the AWS name of the Classic load balancer being replaced. It is empty if the plan deletes none.
	classicName string
}

// A Takeover is a step that may move traffic to a load balancer, together with its plan and the desired topology.
type Takeover struct {
	Step order.Step
	Plan diff.Plan
	Want topology.Topology
}

// Check returns nil if the step moves no traffic or may start now, and otherwise a wait error. The new load balancer must be
// ready. A step that deletes the old one must also wait for the DNS grace period.
func (t Takeovers) Check(ctx context.Context, takeover Takeover) error {
	if !takeover.movesTraffic() {
		return nil
	}

	lb, err := takeover.findReplacement(t.ids())
	if err != nil {
		return err
	}

	if err := t.checkReady(ctx, lb); err != nil {
		return fmt.Errorf("check that the new load balancer is ready: %w", err)
	}

	if takeover.Step.Change.Effect == diff.Delete {
		return t.checkDNSGracePeriod(ctx, lb)
	}
	return t.resetGracePeriod(ctx, lb)
}

// Finish removes the grace period tag. Call it after a step has deleted the old load balancer.
func (t Takeovers) Finish(ctx context.Context, takeover Takeover) error {
	if !takeover.movesTraffic() {
		return nil
	}

	lb, err := takeover.findReplacement(t.ids())
	if err != nil {
		return err
	}
	return t.resetGracePeriod(ctx, lb)
}

// movesTraffic reports whether the step moves traffic to a desired load balancer.
func (t Takeover) movesTraffic() bool {
	_, found := topology.Find[topology.LoadBalancer](t.Want, t.Step.Takeover)
	return found
}

// findReplacement returns the load balancer that the step moves traffic to.
func (t Takeover) findReplacement(ids topology.Bindings) (replacementLB, error) {
	ref := t.Step.Takeover
	arn, err := RequireID(ids, ref)
	if err != nil {
		return replacementLB{}, err
	}

	lb := replacementLB{arn: arn, targetGroups: map[topology.Ref]string{}}
	for _, listener := range topology.Of[topology.Listener](t.Want) {
		if listener.LoadBalancer != ref {
			continue
		}

		targetGroup, err := RequireID(ids, listener.TargetGroup)
		if err != nil {
			return replacementLB{}, err
		}
		lb.targetGroups[listener.TargetGroup] = targetGroup
	}

	for _, change := range t.Plan.Changes {
		old, isClassic := change.Have.(topology.ClassicELB)
		if isClassic && change.Effect == diff.Delete && old.Name == ref.Name {
			lb.classicName = old.AWSName
		}
	}
	return lb, nil
}

// checkReady returns a wait error unless the new load balancer is active and, in each of its target groups, all instances that
// must serve traffic are healthy.
func (t Takeovers) checkReady(ctx context.Context, lb replacementLB) error {
	out, err := t.api.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{LoadBalancerArns: []string{lb.arn}})
	if err != nil {
		return RequeueIfBusy(err, NotVisibleYet("the new load balancer"))
	}
	if state := out.LoadBalancers[0].State; state == nil || state.Code != elbtypes.LoadBalancerStateEnumActive {
		return condition.Wait(loadBalancerBusy)
	}

	serving, err := t.healthyClassicInstances(ctx, lb.classicName)
	if err != nil {
		return err
	}
	for _, ref := range topology.SortRefs(slices.Collect(maps.Keys(lb.targetGroups))) {
		if err := t.checkTargetsHealthy(ctx, lb, ref, serving); err != nil {
			return err
		}
	}
	return nil
}

// healthyClassicInstances returns the sorted IDs of the instances that a Classic load balancer sends traffic to. It returns none
// if name is empty or the load balancer is gone.
func (t Takeovers) healthyClassicInstances(ctx context.Context, name string) ([]string, error) {
	if name == "" {
		return nil, nil
	}

	found, err := discovery.ReadClassicHealth(ctx, t.classics, name)
	if err != nil {
		return nil, IgnoreNotFound(err, classicBusy)
	}

	maps.DeleteFunc(found, func(_ string, state actual.TargetState) bool { return state != actual.TargetHealthy })
	return slices.Sorted(maps.Keys(found)), nil
}

// checkTargetsHealthy returns a wait error unless the target group has a healthy instance, and every required instance is
// healthy in it. The required instances are those serving behind the Classic load balancer or, if there is none, all registered
// instances that are not draining. An instance that AWS does not list counts as unhealthy.
func (t Takeovers) checkTargetsHealthy(ctx context.Context, lb replacementLB, ref topology.Ref, serving []string) error {
	found, err := discovery.ReadTargetHealth(ctx, t.api, lb.targetGroups[ref])
	if err != nil {
		return RequeueIfBusy(err, NotVisibleYet("the new target group"))
	}

	healthy := func(id string) bool { return found[id] == actual.TargetHealthy }
	instances := slices.Sorted(maps.Keys(found))
	needed := serving
	if lb.classicName == "" {
		needed = slices.DeleteFunc(slices.Clone(instances), func(id string) bool { return found[id] == actual.TargetDraining })
	}

	if i := slices.IndexFunc(needed, func(id string) bool { return !healthy(id) }); i >= 0 {
		return condition.Wait(condition.Of(condition.TargetNotHealthy, "instance", "instance "+needed[i], "balancer", ref))
	}
	if !slices.ContainsFunc(instances, healthy) {
		return condition.Wait(condition.Of(condition.TargetNotHealthy, "instance", "any instance", "balancer", ref))
	}
	return nil
}

// checkDNSGracePeriod returns a wait error while cached DNS answers may still point to the old load balancer. The first call
// records the start of the period in a tag on the new one.
func (t Takeovers) checkDNSGracePeriod(ctx context.Context, lb replacementLB) error {
	tag, err := getELBTag(ctx, t.api, lb.arn, topology.TagReplaces)
	if err != nil {
		return fmt.Errorf("read the start of the DNS grace period: %w", err)
	}

	replaces, recorded := topology.ParseReplacesTag(tag)
	if !recorded || replaces.AWSName != lb.classicName {
		replaces = topology.Replaces{AWSName: lb.classicName, Since: t.now()}
		start := topology.Tags{topology.TagReplaces: replaces.Tag()}
		if err := setELBTags(ctx, t.api, lb.arn, tagChange{set: start}); err != nil {
			return fmt.Errorf("record the start of the DNS grace period: %w", err)
		}
	}

	if until := replaces.Since.Add(dnsGracePeriod); t.now().Before(until) {
		reason := condition.Of(condition.NameRemembered, "time", until.UTC().Format(time.TimeOnly))
		return condition.Wait(reason.WithPeriod(replaces.Since, until))
	}
	return nil
}

// resetGracePeriod removes the tag that records the start of the DNS grace period. It is called when records are about to move,
// and when the old load balancer is gone.
func (t Takeovers) resetGracePeriod(ctx context.Context, lb replacementLB) error {
	if lb.classicName == "" {
		return nil
	}

	tag, err := getELBTag(ctx, t.api, lb.arn, topology.TagReplaces)
	if err != nil {
		return fmt.Errorf("read the start of the DNS grace period: %w", err)
	}
	if tag == "" {
		return nil
	}
	return setELBTags(ctx, t.api, lb.arn, tagChange{drop: []string{topology.TagReplaces}})
}
