package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Listeners are bound to their ARNs. They carry no tags: whose the load balancer is,
// his are its listeners.
func (e env) listeners() row {
	l := listeners{e.clients.ELB}
	return handled(handler[topology.Listener]{
		make: func(ctx context.Context, t task[topology.Listener]) (string, error) {
			arn, err := idFrom(ctx, l.api.CreateListener, &elb.CreateListenerInput{
				LoadBalancerArn: t.idOf(t.want.LoadBalancer), Port: aws.Int32(int32(t.want.Port)), Protocol: elbtypes.ProtocolEnum(t.want.Protocol),
				DefaultActions: forwardTo(t), Certificates: certificatesOf(t.want), SslPolicy: awsapi.Present(t.want.SSLPolicy),
			}, func(out *elb.CreateListenerOutput) *string { return out.Listeners[0].ListenerArn })
			return arn, WaitIfBusy(err, NotKnown("the new load balancer or target group"))
		},
		takeUp: l.takeUp,
		fields: []field[topology.Listener]{{"*", l.modify, later}},
		remove: calling(l.api.DeleteListener, func(t task[topology.Listener], in *elb.DeleteListenerInput) { in.ListenerArn = &t.id }),
		late:   loadBalancerBusy, inUse: usedBy("something"),
	})
}

type listeners struct{ api *elb.Client }

// takeUp accepts the listener on the port. If it is made otherwise than wanted, the
// next plan tells.
func (l listeners) takeUp(ctx context.Context, t task[topology.Listener], _ error) (string, error) {
	pages := elb.NewDescribeListenersPaginator(l.api, &elb.DescribeListenersInput{LoadBalancerArn: t.idOf(t.want.LoadBalancer)})
	all, err := awsapi.All(ctx, pages, func(p *elb.DescribeListenersOutput) []elbtypes.Listener { return p.Listeners })
	if err != nil {
		return "", err
	}
	for _, listener := range all {
		if aws.ToInt32(listener.Port) == int32(t.want.Port) {
			return aws.ToString(listener.ListenerArn), nil
		}
	}
	return "", condition.Wait(NotShown("the listener"))
}

func forwardTo(t task[topology.Listener]) []elbtypes.Action {
	return []elbtypes.Action{{Type: elbtypes.ActionTypeEnumForward, TargetGroupArn: t.idOf(t.want.TargetGroup)}}
}

func certificatesOf(want topology.Listener) []elbtypes.Certificate {
	if want.Certificate == "" {
		return nil
	}
	return []elbtypes.Certificate{{CertificateArn: &want.Certificate}}
}

// modify sends only what differs; going back to TCP, AWS drops certificate and policy
// by itself.
func (l listeners) modify(ctx context.Context, t task[topology.Listener]) error {
	in := &elb.ModifyListenerInput{ListenerArn: &t.id}
	if t.change.Has("protocol") {
		in.Protocol = elbtypes.ProtocolEnum(t.want.Protocol)
	}
	if t.change.Has("targetGroup") {
		in.DefaultActions = forwardTo(t)
	}
	if t.change.Has("certificate") {
		in.Certificates = certificatesOf(t.want)
	}
	if t.change.Has("sslPolicy") {
		in.SslPolicy = awsapi.Present(t.want.SSLPolicy)
	}
	_, err := l.api.ModifyListener(ctx, in)
	return err
}
