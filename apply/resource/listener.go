package resource

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// listeners returns the handler for load balancer listeners. A listener's ID is its ARN. Listeners are not tagged: they belong
// to the owner of their load balancer.
func (e env) listeners() kindHandler {
	l := listeners{e.clients.ELB}
	return newKindHandler(handler[topology.Listener]{
		create: l.create,
		adopt:  l.adopt,
		updaters: []fieldUpdater[topology.Listener]{
			{
				fields: []string{anyField},
				update: l.modify,
			},
		},
		remove:   sdkCall(l.api.DeleteListener, func(t task[topology.Listener], in *elb.DeleteListenerInput) { in.ListenerArn = &t.id }),
		notReady: loadBalancerBusy,
		inUse:    usedBy("another resource"),
	})
}

type listeners struct{ api *elb.Client }

func (l listeners) create(ctx context.Context, t task[topology.Listener]) (string, error) {
	if err := l.copyRevision(ctx, t); err != nil {
		return "", err
	}

	out, err := l.api.CreateListener(ctx, &elb.CreateListenerInput{
		LoadBalancerArn: t.idOf(t.want.LoadBalancer),
		Port:            aws.Int32(int32(t.want.Port)),
		Protocol:        elbtypes.ProtocolEnum(t.want.Protocol),
		DefaultActions:  forwardActions(t),
		Certificates:    certificatesOf(t.want),
		SslPolicy:       awsapi.StringOrNil(t.want.SSLPolicy),
	})
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the new load balancer or target group"))
	}
	return aws.ToString(out.Listeners[0].ListenerArn), nil
}

// adopt is called when the desired port already has a listener, and returns that listener's ARN. If its settings differ, the next
// reconcile finds that.
func (l listeners) adopt(ctx context.Context, t task[topology.Listener], _ error) (string, error) {
	pages := elb.NewDescribeListenersPaginator(l.api, &elb.DescribeListenersInput{LoadBalancerArn: t.idOf(t.want.LoadBalancer)})
	all, err := awsapi.CollectPages(ctx, pages, func(p *elb.DescribeListenersOutput) []elbtypes.Listener { return p.Listeners })
	if err != nil {
		return "", fmt.Errorf("find the existing listener on port %d: %w", t.want.Port, err)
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
		if err := l.checkTargets(ctx, t); err != nil {
			return err
		}
		if err := l.copyRevision(ctx, t); err != nil {
			return err
		}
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

// copyRevision gives the listener's target group the revision of its load balancer. kops would replace one that has another.
func (l listeners) copyRevision(ctx context.Context, t task[topology.Listener]) error {
	revision, err := getELBTag(ctx, l.api, aws.ToString(t.idOf(t.want.LoadBalancer)), topology.TagRevision)
	if err != nil {
		return fmt.Errorf("read the revision of %s: %w", t.want.LoadBalancer, err)
	}
	if revision == "" {
		return nil
	}

	targetGroup := aws.ToString(t.idOf(t.want.TargetGroup))
	return setELBTags(ctx, l.api, targetGroup, tagChange{set: topology.Tags{topology.TagRevision: revision}})
}

// checkTargets returns a wait error if moving the listener would take it from healthy targets to none.
func (l listeners) checkTargets(ctx context.Context, t task[topology.Listener]) error {
	if t.have.TargetGroup.IsZero() {
		return nil
	}

	before, err := discovery.ReadTargetHealth(ctx, l.api, aws.ToString(t.idOf(t.have.TargetGroup)))
	if err != nil {
		return fmt.Errorf("read the health of %s: %w", t.have.TargetGroup, err)
	}
	after, err := discovery.ReadTargetHealth(ctx, l.api, aws.ToString(t.idOf(t.want.TargetGroup)))
	if err != nil {
		return fmt.Errorf("read the health of %s: %w", t.want.TargetGroup, err)
	}

	if losesAllTargets(before, after) {
		return condition.WaitIdle(condition.Of(condition.TargetNotHealthy, "instance", "any instance", "balancer", t.want.TargetGroup))
	}
	return nil
}

// losesAllTargets compares the targets of two target groups, by instance ID. AWS checks no target of a group without a listener, so
// such a target counts if it is healthy in the old group.
func losesAllTargets(before, after map[string]actual.TargetState) bool {
	for id, state := range after {
		if state == actual.TargetHealthy || (state == actual.TargetUnused && before[id] == actual.TargetHealthy) {
			return false
		}
	}
	return slices.Contains(slices.Collect(maps.Values(before)), actual.TargetHealthy)
}
