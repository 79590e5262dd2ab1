package resource

import (
	"context"

	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/topology"
)

// Balancers registers instances with load balancers. apply/node deregisters them.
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
	if err != nil {
		return err
	}

	if ref.Kind == topology.KindClassicELB {
		_, err = b.classic.RegisterInstancesWithLoadBalancer(ctx, &classicelb.RegisterInstancesWithLoadBalancerInput{
			LoadBalancerName: &id,
			Instances:        []classictypes.Instance{{InstanceId: &instance}},
		})
	} else {
		_, err = b.targets.RegisterTargets(ctx, &elb.RegisterTargetsInput{
			TargetGroupArn: &id,
			Targets:        []elbtypes.TargetDescription{{Id: &instance}},
		})
	}
	return RequeueIfBusy(err, BalancerBusy)
}
