package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func observeListeners(ctx context.Context, o *discovery) error {
	responses, err := awsapi.MapConcurrently(ctx, o.ownedLoadBalancers(),
		func(ctx context.Context, l elbtypes.LoadBalancer) ([]elbtypes.Listener, error) {
			pages := elb.NewDescribeListenersPaginator(o.clients.ELB, &elb.DescribeListenersInput{
				LoadBalancerArn: l.LoadBalancerArn,
				PageSize:        page400,
			})
			return awsapi.CollectPages(ctx, pages, func(p *elb.DescribeListenersOutput) []elbtypes.Listener { return p.Listeners })
		})
	o.listeners = slices.Concat(responses...)
	return err
}

// convertListeners adds the listeners of the cluster's current network load balancers to the observed resources.
func convertListeners(o *discovery) {
	for _, l := range o.listeners {
		balancer := o.refByID(l.LoadBalancerArn)
		if balancer.Kind == topology.KindGiven {
			continue // kops has replaced its load balancer with a newer one
		}

		listener := topology.Listener{
			LoadBalancer: balancer,
			Port:         int(aws.ToInt32(l.Port)),
			Protocol:     string(l.Protocol),
			TargetGroup:  o.refByID(defaultTargetGroup(l)),
			Ownership:    topology.Owned,
		}
		if l.Protocol == elbtypes.ProtocolEnumTls {
			listener.Certificate = aws.ToString(firstOrZero(l.Certificates).CertificateArn)
			listener.SSLPolicy = aws.ToString(l.SslPolicy)
		}
		o.addResource(aws.ToString(l.ListenerArn), listener)
	}
}

// defaultTargetGroup returns the ARN of the target group that a listener forwards to, or nil. ELB reports it in either of two
// fields.
func defaultTargetGroup(l elbtypes.Listener) *string {
	for _, action := range l.DefaultActions {
		if action.Type != elbtypes.ActionTypeEnumForward {
			continue
		}
		if action.TargetGroupArn != nil {
			return action.TargetGroupArn
		}
		if action.ForwardConfig != nil {
			return firstOrZero(action.ForwardConfig.TargetGroups).TargetGroupArn
		}
	}
	return nil
}
