package discovery

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func observeListeners(ctx context.Context, o *discovery) (err error) {
	o.listeners, err = fetchLists(ctx, o.ownedLoadBalancers(), o.listListeners)
	return err
}

func (o *discovery) listListeners(ctx context.Context, balancer elbtypes.LoadBalancer) ([]elbtypes.Listener, error) {
	pages := elb.NewDescribeListenersPaginator(o.clients.ELB, &elb.DescribeListenersInput{
		LoadBalancerArn: balancer.LoadBalancerArn,
		PageSize:        page400,
	})
	listeners, err := awsapi.CollectPages(ctx, pages, func(p *elb.DescribeListenersOutput) []elbtypes.Listener { return p.Listeners })
	if err != nil {
		return nil, fmt.Errorf("list the listeners of load balancer %s: %w", aws.ToString(balancer.LoadBalancerName), err)
	}
	return listeners, nil
}

// convertListeners adds the listeners of the cluster's current network load balancers to the observed resources.
func convertListeners(o *discovery) {
	for _, found := range o.listeners {
		balancer := o.refByID(found.LoadBalancerArn)
		if balancer.Kind == topology.KindGiven {
			continue // kops has replaced its load balancer with a newer one
		}

		listener := topology.Listener{
			LoadBalancer: balancer,
			Port:         int(aws.ToInt32(found.Port)),
			Protocol:     string(found.Protocol),
			TargetGroup:  o.refByID(defaultTargetGroup(found)),
			Ownership:    topology.Owned,
		}
		if found.Protocol == elbtypes.ProtocolEnumTls {
			listener.Certificate = aws.ToString(firstOrZero(found.Certificates).CertificateArn)
			listener.SSLPolicy = aws.ToString(found.SslPolicy)
		}
		o.addResource(aws.ToString(found.ListenerArn), listener)
	}
}

// defaultTargetGroup returns the ARN of the target group that a listener forwards to, or nil. ELB reports it in either of two
// fields.
func defaultTargetGroup(listener elbtypes.Listener) *string {
	for _, action := range listener.DefaultActions {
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
