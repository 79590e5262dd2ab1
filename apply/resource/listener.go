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

// listeners returns the handler for load balancer listeners. A listener's ID is its ARN. Listeners are not tagged: they belong
// to the owner of their load balancer.
func (e env) listeners() kindHandler {
	l := listeners{e.clients.ELB}
	return newKindHandler(handler[topology.Listener]{
		create: func(ctx context.Context, t task[topology.Listener]) (string, error) {
			arn, err := callForID(ctx, l.api.CreateListener, &elb.CreateListenerInput{
				LoadBalancerArn: t.idOf(t.want.LoadBalancer), Port: aws.Int32(int32(t.want.Port)), Protocol: elbtypes.ProtocolEnum(t.want.Protocol),
				DefaultActions: forwardActions(t), Certificates: certificatesOf(t.want), SslPolicy: awsapi.StringOrNil(t.want.SSLPolicy),
			}, func(out *elb.CreateListenerOutput) *string { return out.Listeners[0].ListenerArn })
			return arn, WaitIfBusy(err, NotVisibleYet("the new load balancer or target group"))
		},
		adopt:    l.adopt,
		fields:   []fieldUpdater[topology.Listener]{{"*", l.modify, onChange}},
		remove:   sdkCall(l.api.DeleteListener, func(t task[topology.Listener], in *elb.DeleteListenerInput) { in.ListenerArn = &t.id }),
		notReady: loadBalancerBusy, inUse: usedBy("something"),
	})
}

type listeners struct{ api *elb.Client }

// adopt is called when the desired port already has a listener, and returns that listener's ARN. If its settings differ, the next
// reconcile finds that.
func (l listeners) adopt(ctx context.Context, t task[topology.Listener], _ error) (string, error) {
	pages := elb.NewDescribeListenersPaginator(l.api, &elb.DescribeListenersInput{LoadBalancerArn: t.idOf(t.want.LoadBalancer)})
	all, err := awsapi.CollectPages(ctx, pages, func(p *elb.DescribeListenersOutput) []elbtypes.Listener { return p.Listeners })
	if err != nil {
		return "", err
	}
	for _, listener := range all {
		if aws.ToInt32(listener.Port) == int32(t.want.Port) {
			return aws.ToString(listener.ListenerArn), nil
		}
	}
	return "", condition.Wait(NotVisibleYet("the listener"))
}

func forwardActions(t task[topology.Listener]) []elbtypes.Action {
	return []elbtypes.Action{{Type: elbtypes.ActionTypeEnumForward, TargetGroupArn: t.idOf(t.want.TargetGroup)}}
}

func certificatesOf(want topology.Listener) []elbtypes.Certificate {
	if want.Certificate == "" {
		return nil
	}
	return []elbtypes.Certificate{{CertificateArn: &want.Certificate}}
}

// modify sends only the changed settings. When the protocol changes to TCP, AWS removes the certificate and SSL policy itself.
func (l listeners) modify(ctx context.Context, t task[topology.Listener]) error {
	in := &elb.ModifyListenerInput{ListenerArn: &t.id}
	if t.change.Has("protocol") {
		in.Protocol = elbtypes.ProtocolEnum(t.want.Protocol)
	}
	if t.change.Has("targetGroup") {
		in.DefaultActions = forwardActions(t)
	}
	if t.change.Has("certificate") {
		in.Certificates = certificatesOf(t.want)
	}
	if t.change.Has("sslPolicy") {
		in.SslPolicy = awsapi.StringOrNil(t.want.SSLPolicy)
	}
	_, err := l.api.ModifyListener(ctx, in)
	return err
}
