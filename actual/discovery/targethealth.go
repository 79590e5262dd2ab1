package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// Targets returns the state of each instance, by instance ID, for each target group or Classic load balancer in refs.
func (r AWSReader) Targets(ctx context.Context, refs []topology.Ref, ids topology.Bindings) (actual.Targets, error) {
	return fetchByKey(ctx, refs, func(ctx context.Context, ref topology.Ref) (map[string]actual.TargetState, error) {
		id, ok := ids.ID(ref)
		if !ok {
			return nil, fmt.Errorf("%s has no id yet", ref)
		}

		// An external target group is given by its ARN, and an external Classic load balancer by its name.
		isExternalClassic := ref.Kind == topology.KindGiven && !strings.HasPrefix(id, "arn:")
		if ref.Kind == topology.KindClassicELB || isExternalClassic {
			return ReadClassicHealth(ctx, r.Clients.ClassicELB, id)
		}
		return ReadTargetHealth(ctx, r.Clients.ELB, id)
	})
}

// ReadTargetHealth returns the state of each instance in a target group, by instance ID.
func ReadTargetHealth(ctx context.Context, api elb.DescribeTargetHealthAPIClient, arn string) (map[string]actual.TargetState, error) {
	states, _, err := readTargetGroup(ctx, api, arn)
	return states, err
}

// readTargetGroup also returns the ports of the targets.
func readTargetGroup(
	ctx context.Context,
	api elb.DescribeTargetHealthAPIClient,
	arn string,
) (states map[string]actual.TargetState, ports []int, _ error) {
	out, err := api.DescribeTargetHealth(ctx, &elb.DescribeTargetHealthInput{TargetGroupArn: &arn})
	if err != nil {
		return nil, nil, fmt.Errorf("read the target health of %s: %w", arn, err)
	}

	states = map[string]actual.TargetState{}
	for _, description := range out.TargetHealthDescriptions {
		if description.Target != nil && description.TargetHealth != nil {
			states[aws.ToString(description.Target.Id)] = actual.TargetState(description.TargetHealth.State)
			ports = append(ports, int(aws.ToInt32(description.Target.Port)))
		}
	}

	slices.Sort(ports)
	return states, slices.Compact(ports), nil
}

// classicDraining is the description of an instance whose connections are being drained. There is no state for this: the
// instance stays InService (docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_InstanceState.html).
const classicDraining = "Instance deregistration currently in progress."

// ReadClassicHealth returns the state of each instance behind a Classic load balancer, by instance ID. The states are translated to
// those of target groups.
func ReadClassicHealth(ctx context.Context, api classicelb.DescribeInstanceHealthAPIClient, name string) (map[string]actual.TargetState, error) {
	out, err := api.DescribeInstanceHealth(ctx, &classicelb.DescribeInstanceHealthInput{LoadBalancerName: &name})
	if err != nil {
		return nil, fmt.Errorf("read the instance health of %s: %w", name, err)
	}

	byInstance := map[string]actual.TargetState{}
	for _, instance := range out.InstanceStates {
		state := actual.TargetUnhealthy
		switch {
		case aws.ToString(instance.Description) == classicDraining:
			state = actual.TargetDraining
		case aws.ToString(instance.State) == "InService":
			state = actual.TargetHealthy
		}
		byInstance[aws.ToString(instance.InstanceId)] = state
	}
	return byInstance, nil
}
