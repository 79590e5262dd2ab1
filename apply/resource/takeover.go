package resource

import (
	"context"
	"maps"
	"slices"
	"time"

	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// nameGrace is how long the old load balancer stays after its names moved: Route 53 tells all of its servers
// within 60 s, and resolvers may keep what an alias of a load balancer says for another 60 s (its TTL, which
// Route 53 fixes).
const nameGrace = 120 * time.Second

type takeoverAPI interface {
	elbTagger
	elb.DescribeTargetHealthAPIClient
	DescribeLoadBalancers(context.Context, *elb.DescribeLoadBalancersInput, ...func(*elb.Options)) (*elb.DescribeLoadBalancersOutput, error)
}

// Takeovers is the gate in front of every step by which a load balancer takes over the work of something else.
// It observes AWS anew each time, as the gate of the control plane does. The one thing that it has to remember,
// since when names lead to the new load balancer, stands in a tag of that one.
type Takeovers struct {
	api      takeoverAPI
	classics classicelb.DescribeInstanceHealthAPIClient
	now      func() time.Time
	ids      func() topology.Bindings
}

// heir is a load balancer that takes over, and what it takes over from.
type heir struct {
	arn     string
	targets map[topology.Ref]string // ARNs of the target groups of its listeners
	// old is the AWS name of the Classic load balancer that is there still, or empty.
	old string
}

// A Takeover is a step that moves clients to a load balancer, with what the gate needs to know of the plan.
type Takeover struct {
	Step order.Step
	Plan diff.Plan
	Want topology.Topology
}

// Await returns nil if the step may begin now, or moves no clients.
func (t Takeovers) Await(ctx context.Context, to Takeover) error {
	h, ok, err := to.heir(t.ids())
	if err != nil || !ok {
		return err
	}
	if err := t.ready(ctx, h); err != nil {
		return err
	}
	if to.Step.Change.Effect == diff.Delete {
		return t.grace(ctx, h)
	}
	return t.forget(ctx, h)
}

// Finish is called after a step that has deleted the old load balancer.
func (t Takeovers) Finish(ctx context.Context, to Takeover) error {
	h, ok, err := to.heir(t.ids())
	if err != nil || !ok {
		return err
	}
	return t.forget(ctx, h)
}

// heir is not ok if no load balancer takes over.
func (to Takeover) heir(ids topology.Bindings) (h heir, ok bool, err error) {
	ref := to.Step.Takeover
	if _, ok = topology.Find[topology.LoadBalancer](to.Want, ref); !ok {
		return h, false, nil
	}
	if h.arn, err = RequireID(ids, ref); err != nil {
		return h, true, err
	}
	h.targets = map[topology.Ref]string{}
	for _, l := range topology.Of[topology.Listener](to.Want) {
		if l.LoadBalancer != ref {
			continue
		}
		if h.targets[l.TargetGroup], err = RequireID(ids, l.TargetGroup); err != nil {
			return h, true, err
		}
	}
	for _, c := range to.Plan.Changes {
		if old, retires := c.Have.(topology.ClassicELB); retires && c.Effect == diff.Delete && old.Name == ref.Name {
			h.old = old.AWSName
		}
	}
	return h, true, nil
}

// ready waits until the heir can do the work: it is active, and every instance that serves behind the old load
// balancer is healthy behind each port of the heir. Where there is no old one to compare with, every
// registered instance must be. An instance that AWS says nothing of is not healthy.
func (t Takeovers) ready(ctx context.Context, h heir) error {
	out, err := t.api.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{LoadBalancerArns: []string{h.arn}})
	if err != nil {
		return WaitIfBusy(err, NotShown("the new load balancer"))
	}
	if state := out.LoadBalancers[0].State; state == nil || state.Code != elbtypes.LoadBalancerStateEnumActive {
		return condition.Wait(loadBalancerBusy)
	}
	serving, err := t.serving(ctx, h.old)
	if err != nil {
		return err
	}
	for _, ref := range topology.SortRefs(slices.Collect(maps.Keys(h.targets))) {
		if err := t.healthy(ctx, h, ref, serving); err != nil {
			return err
		}
	}
	return nil
}

// serving are the instances that the old load balancer sends connections to.
func (t Takeovers) serving(ctx context.Context, old string) ([]string, error) {
	if old == "" {
		return nil, nil
	}
	found, err := classicHealth(ctx, t.classics, old)
	maps.DeleteFunc(found, func(_ string, state controlplane.TargetState) bool { return state != controlplane.TargetHealthy })
	return slices.Sorted(maps.Keys(found)), IgnoreNotFound(err, classicBusy)
}

func (t Takeovers) healthy(ctx context.Context, h heir, ref topology.Ref, serving []string) error {
	found, err := targetHealth(ctx, t.api, h.targets[ref])
	if err != nil {
		return WaitIfBusy(err, NotShown("the new target group"))
	}
	healthy := func(id string) bool { return found[id] == controlplane.TargetHealthy }
	instances := slices.Sorted(maps.Keys(found))
	needed := serving
	if h.old == "" {
		needed = slices.DeleteFunc(slices.Clone(instances), func(id string) bool { return found[id] == controlplane.TargetDraining })
	}
	if i := slices.IndexFunc(needed, func(id string) bool { return !healthy(id) }); i >= 0 {
		return condition.Wait(condition.Of(condition.TargetNotHealthy, "instance", needed[i], "balancer", ref))
	}
	if !slices.ContainsFunc(instances, healthy) {
		return condition.Wait(condition.Of(condition.NoTargetHealthy, "balancer", ref))
	}
	return nil
}

// grace waits until no client can still be sent to the old load balancer. The first time it notes the time.
func (t Takeovers) grace(ctx context.Context, h heir) error {
	tag, err := elbTag(ctx, t.api, h.arn, topology.TagReplaces)
	if err != nil {
		return err
	}
	replaces, noted := topology.ParseReplaces(tag)
	if !noted || replaces.AWSName != h.old {
		replaces = topology.Replaces{AWSName: h.old, Since: t.now()}
		if err := setELBTags(ctx, t.api, h.arn, tagChange{set: topology.Tags{topology.TagReplaces: replaces.Tag()}}); err != nil {
			return err
		}
	}
	if until := replaces.Since.Add(nameGrace); t.now().Before(until) {
		return condition.Wait(condition.Of(condition.NameRemembered, "time", until.UTC().Format(time.TimeOnly)).Lasting(replaces.Since, until))
	}
	return nil
}

// forget removes the note, because names are about to move, or because the old load balancer is gone.
func (t Takeovers) forget(ctx context.Context, h heir) error {
	if h.old == "" {
		return nil
	}
	tag, err := elbTag(ctx, t.api, h.arn, topology.TagReplaces)
	if err != nil || tag == "" {
		return err
	}
	return setELBTags(ctx, t.api, h.arn, tagChange{drop: []string{topology.TagReplaces}})
}
