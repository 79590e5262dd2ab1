package resource

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

var classicBusy = NotKnown("the Classic load balancer, or what it needs,")

// Classic load balancers are bound to their names, which AWS keeps unique in a region.
func (e env) classicELBs() row {
	l := classicELBs{e}
	return handled(handler[topology.ClassicELB]{
		make: l.make, takeUp: l.takeUp, tag: l.tag,
		fields: []field[topology.ClassicELB]{
			{"securityGroups", calling(l.clients.ClassicELB.ApplySecurityGroupsToLoadBalancer, func(t task[topology.ClassicELB], in *classicelb.ApplySecurityGroupsToLoadBalancerInput) {
				in.LoadBalancerName, in.SecurityGroups = &t.id, t.idsOf(t.want.SecurityGroups)
			}), later},
			{"subnets", calling(l.clients.ClassicELB.AttachLoadBalancerToSubnets, func(t task[topology.ClassicELB], in *classicelb.AttachLoadBalancerToSubnetsInput) {
				in.LoadBalancerName, in.Subnets = &t.id, t.idsOf(missing(t.want.Subnets, t.have.Subnets)) // diff refuses to give a zone up
			}), later},
			{"listeners", l.setListeners, later},
			{"healthCheck", l.setHealthCheck, always},
			{"crossZone idleTimeout drainingTimeout accessLog", l.setAttributes, always},
		},
		remove: l.remove, late: classicBusy, inUse: classicBusy,
	})
}

type classicELBs struct{ env }

func (l classicELBs) make(ctx context.Context, t task[topology.ClassicELB]) (string, error) {
	in := &classicelb.CreateLoadBalancerInput{
		LoadBalancerName: &t.want.AWSName, Subnets: t.idsOf(t.want.Subnets), SecurityGroups: t.idsOf(t.want.SecurityGroups),
		Listeners: classicListeners(t.want.Listeners), Tags: classicTags(t.want.Tags),
	}
	if t.want.Internal {
		in.Scheme = aws.String("internal") // the other one has no word in this API
	}
	_, err := l.clients.ClassicELB.CreateLoadBalancer(ctx, in)
	return t.want.AWSName, err
}

// takeUp accepts the load balancer of that name if it is ours.
func (l classicELBs) takeUp(ctx context.Context, t task[topology.ClassicELB], conflict error) (string, error) {
	out, err := l.clients.ClassicELB.DescribeTags(ctx, &classicelb.DescribeTagsInput{LoadBalancerNames: []string{t.want.AWSName}})
	if err != nil {
		return "", err
	}
	for _, d := range out.TagDescriptions {
		if slices.ContainsFunc(d.Tags, func(t classictypes.Tag) bool { return owns(l.cluster, t.Key, t.Value) }) {
			return t.want.AWSName, nil
		}
	}
	return "", foreignNameError(t.want.Ref(), conflict)
}

func classicListeners(list []topology.ClassicListener) []classictypes.Listener {
	var listeners []classictypes.Listener
	for _, at := range list {
		listeners = append(listeners, classictypes.Listener{
			LoadBalancerPort: int32(at.Port), Protocol: &at.Protocol, InstancePort: aws.Int32(int32(at.InstancePort)),
			InstanceProtocol: &at.InstanceProtocol, SSLCertificateId: awsapi.Present(at.Certificate),
		})
	}
	return listeners
}

func classicTags(tags topology.Tags) []classictypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) classictypes.Tag { return classictypes.Tag{Key: key, Value: value} })
}

func (l classicELBs) setHealthCheck(ctx context.Context, t task[topology.ClassicELB]) error {
	c := t.want.HealthCheck
	_, err := l.clients.ClassicELB.ConfigureHealthCheck(ctx, &classicelb.ConfigureHealthCheckInput{
		LoadBalancerName: &t.id, HealthCheck: &classictypes.HealthCheck{
			Target: &c.Target, Interval: aws.Int32(int32(c.Interval)), Timeout: aws.Int32(int32(c.Timeout)),
			HealthyThreshold: aws.Int32(int32(c.HealthyThreshold)), UnhealthyThreshold: aws.Int32(int32(c.UnhealthyThreshold)),
		},
	})
	return err
}

// setAttributes sends all of them: one call sets them together.
func (l classicELBs) setAttributes(ctx context.Context, t task[topology.ClassicELB]) error {
	want := t.want
	set := &classictypes.LoadBalancerAttributes{
		CrossZoneLoadBalancing: &classictypes.CrossZoneLoadBalancing{Enabled: want.CrossZone},
		ConnectionSettings:     &classictypes.ConnectionSettings{IdleTimeout: aws.Int32(int32(want.IdleTimeout))},
		ConnectionDraining:     &classictypes.ConnectionDraining{Enabled: want.DrainingTimeout > 0, Timeout: awsapi.Positive(want.DrainingTimeout)},
		AccessLog:              &classictypes.AccessLog{Enabled: want.AccessLog.Bucket != ""},
	}
	if log := want.AccessLog; log.Bucket != "" {
		set.AccessLog.S3BucketName = &log.Bucket
		set.AccessLog.S3BucketPrefix = &log.Prefix
		set.AccessLog.EmitInterval = aws.Int32(int32(log.Interval))
	}
	_, err := l.clients.ClassicELB.ModifyLoadBalancerAttributes(ctx, &classicelb.ModifyLoadBalancerAttributesInput{LoadBalancerName: &t.id, LoadBalancerAttributes: set})
	return err
}

func (l classicELBs) tag(ctx context.Context, name string, tags tagChange) error {
	gone := &classicelb.RemoveTagsInput{LoadBalancerNames: []string{name}}
	for _, key := range tags.drop {
		gone.Tags = append(gone.Tags, classictypes.TagKeyOnly{Key: &key})
	}
	return retag(ctx, tags, l.clients.ClassicELB.AddTags, &classicelb.AddTagsInput{LoadBalancerNames: []string{name}, Tags: classicTags(tags.set)}, l.clients.ClassicELB.RemoveTags, gone)
}

// setListeners changes the certificate of a port that stays, opens new ports, and closes others last.
func (l classicELBs) setListeners(ctx context.Context, t task[topology.ClassicELB]) error {
	without := func(list []topology.ClassicListener, ports []topology.ClassicListener) []topology.ClassicListener {
		return slices.DeleteFunc(slices.Clone(list), func(at topology.ClassicListener) bool {
			return slices.ContainsFunc(ports, func(other topology.ClassicListener) bool { return other.Port == at.Port })
		})
	}
	open := without(t.want.Listeners, t.have.Listeners)
	for _, at := range missing(missing(t.want.Listeners, t.have.Listeners), open) {
		if _, err := l.clients.ClassicELB.SetLoadBalancerListenerSSLCertificate(ctx, &classicelb.SetLoadBalancerListenerSSLCertificateInput{
			LoadBalancerName: &t.id, LoadBalancerPort: int32(at.Port), SSLCertificateId: &at.Certificate,
		}); err != nil {
			return err
		}
	}
	if len(open) > 0 {
		if _, err := l.clients.ClassicELB.CreateLoadBalancerListeners(ctx, &classicelb.CreateLoadBalancerListenersInput{LoadBalancerName: &t.id, Listeners: classicListeners(open)}); err != nil {
			return err
		}
	}
	in := &classicelb.DeleteLoadBalancerListenersInput{LoadBalancerName: &t.id}
	for _, at := range without(t.have.Listeners, t.want.Listeners) {
		in.LoadBalancerPorts = append(in.LoadBalancerPorts, int32(at.Port))
	}
	if len(in.LoadBalancerPorts) == 0 {
		return nil
	}
	_, err := l.clients.ClassicELB.DeleteLoadBalancerListeners(ctx, in)
	return err
}

// remove takes the groups off first, so that connections drain, and so that no group is left attached to
// what is gone, which would keep it from launching instances. AWS is asked which groups those are: the plan
// may be older than the last one of them.
func (l classicELBs) remove(ctx context.Context, t task[topology.ClassicELB]) error {
	if err := newGroups(l.env).DetachClassic(ctx, t.id); err != nil {
		return err
	}
	left, err := classicHealth(ctx, l.clients.ClassicELB, t.id)
	if err != nil {
		return err
	}
	if n := len(left); n > 0 && t.have.DrainingTimeout > 0 {
		limit := printable.Duration(time.Duration(t.have.DrainingTimeout) * time.Second)
		return condition.Wait(condition.Of(condition.ConnectionsDraining, "what", printable.Count(n, "instance")).Suffix(", for at most " + limit))
	}
	_, err = l.clients.ClassicELB.DeleteLoadBalancer(ctx, &classicelb.DeleteLoadBalancerInput{LoadBalancerName: &t.id})
	return err
}

// DetachClassic takes a Classic load balancer off all groups of the cluster.
func (g Groups) DetachClassic(ctx context.Context, name string) error {
	groups, err := groupsOf(ctx, g.api, g.cluster)
	if err != nil {
		return err
	}
	for _, group := range groups {
		if !slices.Contains(group.LoadBalancerNames, name) {
			continue
		}
		if _, err := g.api.DetachLoadBalancers(ctx, &autoscaling.DetachLoadBalancersInput{AutoScalingGroupName: group.AutoScalingGroupName, LoadBalancerNames: []string{name}}); err != nil {
			return WaitIfBusy(err, GroupBusy)
		}
	}
	return nil
}
