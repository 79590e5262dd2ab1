package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Balancers reads the health of instances at load balancers, and registers instances. apply/node deregisters them.
type Balancers struct {
	targets *elb.Client
	classic *classicelb.Client
	ids     func() topology.Bindings
}

// BalancerBusy is the reason to wait while a load balancer refuses to register or deregister an instance.
var BalancerBusy = BusyWith("the load balancer, or does not know the instance yet")

// WithBindings returns a copy that takes the AWS IDs of load balancers from ids. It is for load balancers that are not the
// cluster's own.
func (b Balancers) WithBindings(ids topology.Bindings) Balancers {
	b.ids = func() topology.Bindings { return ids }
	return b
}

// Register registers an instance with the target group or Classic load balancer that ref refers to.
func (b Balancers) Register(ctx context.Context, ref topology.Ref, instance string) error {
	id, err := RequireID(b.ids(), ref)
	switch {
	case err != nil:
		return err
	case ref.Kind == topology.KindClassicELB:
		_, err = b.classic.RegisterInstancesWithLoadBalancer(ctx, &classicelb.RegisterInstancesWithLoadBalancerInput{
			LoadBalancerName: &id, Instances: []classictypes.Instance{{InstanceId: &instance}},
		})
	default:
		_, err = b.targets.RegisterTargets(ctx, &elb.RegisterTargetsInput{TargetGroupArn: &id, Targets: []elbtypes.TargetDescription{{Id: &instance}}})
	}
	return WaitIfBusy(err, BalancerBusy)
}

// Health returns the state of each instance, by instance ID, for each target group or Classic load balancer in refs.
func (b Balancers) Health(ctx context.Context, refs []topology.Ref) (map[topology.Ref]map[string]controlplane.TargetState, error) {
	ids := b.ids()
	results, err := awsapi.MapConcurrently(ctx, refs, func(ctx context.Context, ref topology.Ref) (map[string]controlplane.TargetState, error) {
		id, ok := ids.ID(ref)
		switch {
		case !ok:
			return nil, fmt.Errorf("%s has no id yet", ref)
		case ref.Kind == topology.KindClassicELB:
			return classicHealth(ctx, b.classic, id)
		}
		return targetHealth(ctx, b.targets, id)
	})
	targets := map[topology.Ref]map[string]controlplane.TargetState{}
	for i, ref := range refs {
		targets[ref] = results[i]
	}
	return targets, err
}

// targetHealth returns the state of each instance in a target group, by instance ID.
func targetHealth(ctx context.Context, api elb.DescribeTargetHealthAPIClient, arn string) (map[string]controlplane.TargetState, error) {
	out, err := api.DescribeTargetHealth(ctx, &elb.DescribeTargetHealthInput{TargetGroupArn: &arn})
	if err != nil {
		return nil, err
	}
	byInstance := map[string]controlplane.TargetState{}
	for _, d := range out.TargetHealthDescriptions {
		if d.Target != nil && d.TargetHealth != nil {
			byInstance[aws.ToString(d.Target.Id)] = controlplane.TargetState(d.TargetHealth.State)
		}
	}
	return byInstance, nil
}

// classicDraining is the description of an instance whose connections are being drained. There is no state for this: the
// instance stays InService (docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_InstanceState.html).
const classicDraining = "Instance deregistration currently in progress."

// classicHealth returns the state of each instance behind a Classic load balancer, by instance ID. The states are translated to
// those of target groups.
func classicHealth(ctx context.Context, api classicelb.DescribeInstanceHealthAPIClient, name string) (map[string]controlplane.TargetState, error) {
	out, err := api.DescribeInstanceHealth(ctx, &classicelb.DescribeInstanceHealthInput{LoadBalancerName: &name})
	if err != nil {
		return nil, err
	}
	byInstance := map[string]controlplane.TargetState{}
	for _, s := range out.InstanceStates {
		state := controlplane.TargetUnhealthy
		switch {
		case aws.ToString(s.Description) == classicDraining:
			state = controlplane.TargetDraining
		case aws.ToString(s.State) == "InService":
			state = controlplane.TargetHealthy
		}
		byInstance[aws.ToString(s.InstanceId)] = state
	}
	return byInstance, nil
}
