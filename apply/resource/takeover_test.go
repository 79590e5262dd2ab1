package resource

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// fakeLoadBalancers fakes the AWS APIs for a Classic load balancer and the network load balancer that replaces it.
type fakeLoadBalancers struct {
	state          elbtypes.LoadBalancerStateEnum
	targets        map[string]elbtypes.TargetHealthStateEnum
	instances      map[string]string // instance states at the Classic load balancer
	classicDeleted bool              // the Classic load balancer is deleted
	tags           map[string]string
	healthErr      error
}

func (p *fakeLoadBalancers) DescribeLoadBalancers(context.Context, *elb.DescribeLoadBalancersInput, ...func(*elb.Options)) (*elb.DescribeLoadBalancersOutput, error) {
	return &elb.DescribeLoadBalancersOutput{LoadBalancers: []elbtypes.LoadBalancer{{State: &elbtypes.LoadBalancerState{Code: p.state}}}}, nil
}

func (p *fakeLoadBalancers) DescribeTargetHealth(context.Context, *elb.DescribeTargetHealthInput, ...func(*elb.Options)) (*elb.DescribeTargetHealthOutput, error) {
	out := &elb.DescribeTargetHealthOutput{}
	for id, state := range p.targets {
		out.TargetHealthDescriptions = append(out.TargetHealthDescriptions, elbtypes.TargetHealthDescription{
			Target: &elbtypes.TargetDescription{Id: aws.String(id)}, TargetHealth: &elbtypes.TargetHealth{State: state},
		})
	}
	return out, p.healthErr
}

func (p *fakeLoadBalancers) DescribeInstanceHealth(context.Context, *classicelb.DescribeInstanceHealthInput, ...func(*classicelb.Options)) (*classicelb.DescribeInstanceHealthOutput, error) {
	if p.classicDeleted {
		return nil, &classictypes.AccessPointNotFoundException{}
	}
	out := &classicelb.DescribeInstanceHealthOutput{}
	for id, state := range p.instances {
		out.InstanceStates = append(out.InstanceStates, classictypes.InstanceState{InstanceId: aws.String(id), State: aws.String(state)})
	}
	return out, nil
}

func (p *fakeLoadBalancers) DescribeTags(context.Context, *elb.DescribeTagsInput, ...func(*elb.Options)) (*elb.DescribeTagsOutput, error) {
	var tags []elbtypes.Tag
	for key, value := range p.tags {
		tags = append(tags, elbtypes.Tag{Key: &key, Value: &value})
	}
	return &elb.DescribeTagsOutput{TagDescriptions: []elbtypes.TagDescription{{Tags: tags}}}, nil
}

func (p *fakeLoadBalancers) AddTags(_ context.Context, in *elb.AddTagsInput, _ ...func(*elb.Options)) (*elb.AddTagsOutput, error) {
	for _, tag := range in.Tags {
		p.tags[*tag.Key] = *tag.Value
	}
	return &elb.AddTagsOutput{}, nil
}

func (p *fakeLoadBalancers) RemoveTags(_ context.Context, in *elb.RemoveTagsInput, _ ...func(*elb.Options)) (*elb.RemoveTagsOutput, error) {
	for _, key := range in.TagKeys {
		delete(p.tags, key)
	}
	return &elb.RemoveTagsOutput{}, nil
}

type takeoverTest struct {
	Takeover
	gate Takeovers
}

func (r *takeoverTest) takeover(ctx context.Context, s order.Step) error {
	r.Step = s
	return r.gate.Check(ctx, r.Takeover)
}

// newTakeoverTest returns a takeover by the network load balancer of p. If retiring is true, the plan deletes the Classic one.
func newTakeoverTest(p *fakeLoadBalancers, now time.Time, retiring bool) *takeoverTest {
	group := aSecurityGroup("api-elb")
	balancer := aLoadBalancer(group)
	listener := aListener(balancer)
	want, err := topology.New(aDHCPOptions(), aVPC(), group, balancer, aTargetGroup(), listener)
	if err != nil {
		panic(err)
	}
	ids := topology.Bindings{balancer.Ref(): "arn:new", aTargetGroup().Ref(): "arn:tcp"}
	r := &takeoverTest{
		gate:     Takeovers{api: p, classics: p, now: func() time.Time { return now }, ids: ids.Clone},
		Takeover: Takeover{Want: want},
	}
	if retiring {
		old := aClassicELB(group)
		r.Plan.Changes = []diff.Change{{Ref: old.Ref(), Effect: diff.Delete, Have: old}}
	}
	return r
}

const inService, outOfService = "InService", "OutOfService"

func TestDNSRecordMovesOnlyOnceTheNewLoadBalancerIsHealthy(t *testing.T) {
	healthy, initial := elbtypes.TargetHealthStateEnumHealthy, elbtypes.TargetHealthStateEnumInitial
	active := elbtypes.LoadBalancerStateEnumActive
	type targets = map[string]elbtypes.TargetHealthStateEnum
	for name, c := range map[string]struct {
		lbs           fakeLoadBalancers
		fromInstances bool // the DNS name points to instances, not to a Classic load balancer
		want          string
	}{
		"all healthy": {lbs: fakeLoadBalancers{state: active, targets: targets{"i-a": healthy, "i-b": healthy}, instances: map[string]string{"i-a": inService, "i-b": inService}}},
		"provisioning": {
			lbs:  fakeLoadBalancers{state: elbtypes.LoadBalancerStateEnumProvisioning, targets: targets{"i-a": healthy}, instances: map[string]string{"i-a": inService}},
			want: "AWS is still busy with the load balancer",
		},
		"one not yet": {
			lbs:  fakeLoadBalancers{state: active, targets: targets{"i-a": healthy, "i-b": initial}, instances: map[string]string{"i-a": inService, "i-b": inService}},
			want: "target-group/tcp-ha-example-com-isubkm does not report instance i-b as healthy yet",
		},
		"one unknown": {
			lbs:  fakeLoadBalancers{state: active, targets: targets{"i-a": healthy}, instances: map[string]string{"i-a": inService, "i-b": inService}},
			want: "target-group/tcp-ha-example-com-isubkm does not report instance i-b as healthy yet",
		},
		"what served nobody before is not waited for": {
			lbs: fakeLoadBalancers{state: active, targets: targets{"i-a": healthy, "i-b": initial}, instances: map[string]string{"i-a": inService, "i-b": outOfService}},
		},
		"nobody served before, nobody does now": {
			lbs:  fakeLoadBalancers{state: active, targets: targets{"i-a": initial}, instances: map[string]string{"i-a": outOfService}},
			want: "target-group/tcp-ha-example-com-isubkm does not report any instance as healthy yet",
		},
		"no instance":     {lbs: fakeLoadBalancers{state: active}, want: "target-group/tcp-ha-example-com-isubkm does not report any instance as healthy yet"},
		"removed by hand": {lbs: fakeLoadBalancers{state: active, classicDeleted: true, targets: targets{"i-a": healthy}}},
		"from instances, all": {
			lbs: fakeLoadBalancers{state: active, targets: targets{"i-a": healthy, "i-c": elbtypes.TargetHealthStateEnumDraining}}, fromInstances: true,
		},
		"from instances, one not yet": {
			lbs: fakeLoadBalancers{state: active, targets: targets{"i-a": healthy, "i-b": initial}}, fromInstances: true,
			want: "target-group/tcp-ha-example-com-isubkm does not report instance i-b as healthy yet",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.lbs.tags = map[string]string{}
			r := newTakeoverTest(&c.lbs, testTime, !c.fromInstances)
			balancer := topology.LoadBalancer{Name: "api." + testCluster}.Ref()
			err := r.takeover(t.Context(), order.Step{Change: diff.Change{Effect: diff.InPlace}, Takeover: balancer})
			wait, waits := errors.AsType[*condition.WaitError](err)
			if got := reasonOf(wait); got != c.want || (err != nil) != waits {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
		})
	}
}

func reasonOf(wait *condition.WaitError) string {
	if wait == nil {
		return ""
	}
	return wait.Reason.String()
}

func TestTakeoverFailsIfTheHealthQueryFails(t *testing.T) {
	queryErr := errors.New("no route")
	p := &fakeLoadBalancers{state: elbtypes.LoadBalancerStateEnumActive, targets: map[string]elbtypes.TargetHealthStateEnum{"i-a": elbtypes.TargetHealthStateEnumHealthy}, healthErr: queryErr}
	err := newTakeoverTest(p, testTime, true).takeover(t.Context(), order.Step{Takeover: topology.LoadBalancer{Name: "api." + testCluster}.Ref()})
	if !errors.Is(err, queryErr) {
		t.Errorf("got %v, want the error of the health query", err)
	}
}

// The start of the grace period is stored in a tag, because a reconcile keeps no state.
func TestOldLoadBalancerIsKeptForTheDNSGracePeriod(t *testing.T) {
	p := &fakeLoadBalancers{
		state: elbtypes.LoadBalancerStateEnumActive, tags: map[string]string{},
		targets: map[string]elbtypes.TargetHealthStateEnum{"i-a": elbtypes.TargetHealthStateEnumHealthy}, instances: map[string]string{"i-a": inService},
	}
	deleteStep := order.Step{Change: diff.Change{Effect: diff.Delete}, Takeover: topology.LoadBalancer{Name: "api." + testCluster}.Ref()}
	for _, c := range []struct {
		after time.Duration
		want  string
	}{
		{0, "until 12:02:00, clients may have cached the address of the Classic load balancer"},
		{119 * time.Second, "until 12:02:00, clients may have cached the address of the Classic load balancer"},
		{120 * time.Second, ""},
	} {
		err := newTakeoverTest(p, testTime.Add(c.after), true).takeover(t.Context(), deleteStep)
		wait, _ := errors.AsType[*condition.WaitError](err)
		if got := reasonOf(wait); got != c.want {
			t.Errorf("after %s: got %q, want %q", c.after, got, c.want)
		}
	}
	if got := p.tags[topology.TagReplaces]; got != "api-ha-example-com-9e692d@2026-08-06T12:00:00Z" {
		t.Errorf("tag = %q, want the old load balancer's name and the start of the grace period", got)
	}

	// Moving the DNS name again restarts the grace period.
	if err := newTakeoverTest(p, testTime, true).takeover(t.Context(), order.Step{Change: diff.Change{Effect: diff.InPlace}, Takeover: deleteStep.Takeover}); err != nil {
		t.Fatal(err)
	}
	if len(p.tags) != 0 {
		t.Errorf("tags = %v, want none", p.tags)
	}
}

func TestTeardownDoesNotWaitForATakeover(t *testing.T) {
	r := newTakeoverTest(&fakeLoadBalancers{}, testTime, true)
	r.Want = topology.Topology{}
	if err := r.takeover(t.Context(), order.Step{Change: diff.Change{Effect: diff.Delete}, Takeover: topology.LoadBalancer{Name: "api." + testCluster}.Ref()}); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
