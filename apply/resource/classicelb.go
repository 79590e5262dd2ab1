package resource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

var classicBusy = NotVisibleYet("the Classic load balancer or a resource that it needs")

// classicELBs returns the handler for Classic load balancers. The ID is the name, which is unique within a region.
func (e env) classicELBs() kindHandler {
	l := classicELBs{e}
	return newKindHandler(handler[topology.ClassicELB]{
		create:     l.create,
		adopt:      l.adopt,
		updateTags: l.updateTags,
		updaters: []fieldUpdater[topology.ClassicELB]{
			{
				fields: []string{"securityGroups"},
				update: l.setSecurityGroups,
			},
			{
				fields: []string{"subnets"},
				update: l.addSubnets,
			},
			{
				fields: []string{"listeners"},
				update: l.setListeners,
			},
			{
				fields:      []string{"healthCheck"},
				update:      l.setHealthCheck,
				afterCreate: true,
			},
			{
				fields:      []string{"crossZone", "idleTimeout", "drainingTimeout", "accessLog"},
				update:      l.setAttributes,
				afterCreate: true,
			},
		},
		remove:   l.remove,
		notReady: classicBusy,
		inUse:    classicBusy,
	})
}

type classicELBs struct{ env }

func (l classicELBs) create(ctx context.Context, t task[topology.ClassicELB]) (string, error) {
	in := &classicelb.CreateLoadBalancerInput{
		LoadBalancerName: &t.want.AWSName,
		Subnets:          t.idsOf(t.want.Subnets),
		SecurityGroups:   t.idsOf(t.want.SecurityGroups),
		Listeners:        classicListeners(t.want.Listeners),
		Tags:             classicTags(t.want.Tags),
	}
	if t.want.Internal {
		in.Scheme = aws.String("internal") // internet-facing is the default
	}

	if _, err := l.clients.ClassicELB.CreateLoadBalancer(ctx, in); err != nil {
		return "", err
	}
	return t.want.AWSName, nil
}

// adopt is called when the desired name is taken. It returns the name if the existing load balancer has the cluster's ownership
// tag, and an error otherwise.
func (l classicELBs) adopt(ctx context.Context, t task[topology.ClassicELB], conflict error) (string, error) {
	out, err := l.clients.ClassicELB.DescribeTags(ctx, &classicelb.DescribeTagsInput{LoadBalancerNames: []string{t.want.AWSName}})
	if err != nil {
		return "", fmt.Errorf("check who owns the existing load balancer: %w", err)
	}

	for _, d := range out.TagDescriptions {
		if slices.ContainsFunc(d.Tags, func(tag classictypes.Tag) bool { return isOwnershipTag(l.cluster, tag.Key, tag.Value) }) {
			return t.want.AWSName, nil
		}
	}
	return "", foreignNameError(t.want.Ref(), conflict)
}

func classicListeners(list []topology.ClassicListener) []classictypes.Listener {
	var listeners []classictypes.Listener
	for _, listener := range list {
		listeners = append(listeners, classictypes.Listener{
			LoadBalancerPort: int32(listener.Port),
			Protocol:         &listener.Protocol,
			InstancePort:     aws.Int32(int32(listener.InstancePort)),
			InstanceProtocol: &listener.InstanceProtocol,
			SSLCertificateId: awsapi.StringOrNil(listener.Certificate),
		})
	}
	return listeners
}

func classicTags(tags topology.Tags) []classictypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) classictypes.Tag { return classictypes.Tag{Key: key, Value: value} })
}

func (l classicELBs) setSecurityGroups(ctx context.Context, t task[topology.ClassicELB]) error {
	_, err := l.clients.ClassicELB.ApplySecurityGroupsToLoadBalancer(ctx, &classicelb.ApplySecurityGroupsToLoadBalancerInput{
		LoadBalancerName: &t.id,
		SecurityGroups:   t.idsOf(t.want.SecurityGroups),
	})
	return err
}

// addSubnets never removes one, because package diff forbids removing a zone.
func (l classicELBs) addSubnets(ctx context.Context, t task[topology.ClassicELB]) error {
	_, err := l.clients.ClassicELB.AttachLoadBalancerToSubnets(ctx, &classicelb.AttachLoadBalancerToSubnetsInput{
		LoadBalancerName: &t.id,
		Subnets:          t.idsOf(lists.Subtract(t.want.Subnets, t.have.Subnets)),
	})
	return err
}

func (l classicELBs) setHealthCheck(ctx context.Context, t task[topology.ClassicELB]) error {
	check := t.want.HealthCheck
	_, err := l.clients.ClassicELB.ConfigureHealthCheck(ctx, &classicelb.ConfigureHealthCheckInput{
		LoadBalancerName: &t.id,
		HealthCheck: &classictypes.HealthCheck{
			Target:             &check.Target,
			Interval:           aws.Int32(int32(check.Interval)),
			Timeout:            aws.Int32(int32(check.Timeout)),
			HealthyThreshold:   aws.Int32(int32(check.HealthyThreshold)),
			UnhealthyThreshold: aws.Int32(int32(check.UnhealthyThreshold)),
		},
	})
	return err
}

// setAttributes sends all attributes, changed or not, in one call.
func (l classicELBs) setAttributes(ctx context.Context, t task[topology.ClassicELB]) error {
	want := t.want
	attributes := &classictypes.LoadBalancerAttributes{
		CrossZoneLoadBalancing: &classictypes.CrossZoneLoadBalancing{Enabled: want.CrossZone},
		ConnectionSettings:     &classictypes.ConnectionSettings{IdleTimeout: aws.Int32(int32(want.IdleTimeout))},
		ConnectionDraining: &classictypes.ConnectionDraining{
			Enabled: want.DrainingTimeout > 0,
			Timeout: awsapi.Int32OrNil(want.DrainingTimeout),
		},
		AccessLog: &classictypes.AccessLog{Enabled: want.AccessLog.Bucket != ""},
	}
	if log := want.AccessLog; log.Bucket != "" {
		attributes.AccessLog.S3BucketName = &log.Bucket
		attributes.AccessLog.S3BucketPrefix = &log.Prefix
		attributes.AccessLog.EmitInterval = aws.Int32(int32(log.Interval))
	}

	_, err := l.clients.ClassicELB.ModifyLoadBalancerAttributes(ctx, &classicelb.ModifyLoadBalancerAttributesInput{
		LoadBalancerName:       &t.id,
		LoadBalancerAttributes: attributes,
	})
	return err
}

func (l classicELBs) updateTags(ctx context.Context, name string, tags tagChange) error {
	if len(tags.set) > 0 {
		_, err := l.clients.ClassicELB.AddTags(ctx, &classicelb.AddTagsInput{LoadBalancerNames: []string{name}, Tags: classicTags(tags.set)})
		if err != nil {
			return err
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}

	var removed []classictypes.TagKeyOnly
	for _, key := range tags.drop {
		removed = append(removed, classictypes.TagKeyOnly{Key: &key})
	}
	_, err := l.clients.ClassicELB.RemoveTags(ctx, &classicelb.RemoveTagsInput{LoadBalancerNames: []string{name}, Tags: removed})
	return err
}

// setListeners updates the certificates of existing ports, then opens new ports, and finally closes the unwanted ones.
func (l classicELBs) setListeners(ctx context.Context, t task[topology.ClassicELB]) error {
	api := l.clients.ClassicELB
	added := withoutPortsOf(t.want.Listeners, t.have.Listeners)
	addedOrChanged := lists.Subtract(t.want.Listeners, t.have.Listeners)

	for _, listener := range lists.Subtract(addedOrChanged, added) {
		_, err := api.SetLoadBalancerListenerSSLCertificate(ctx, &classicelb.SetLoadBalancerListenerSSLCertificateInput{
			LoadBalancerName: &t.id,
			LoadBalancerPort: int32(listener.Port),
			SSLCertificateId: &listener.Certificate,
		})
		if err != nil {
			return fmt.Errorf("change the certificate of port %d: %w", listener.Port, err)
		}
	}

	if len(added) > 0 {
		_, err := api.CreateLoadBalancerListeners(ctx, &classicelb.CreateLoadBalancerListenersInput{
			LoadBalancerName: &t.id,
			Listeners:        classicListeners(added),
		})
		if err != nil {
			return fmt.Errorf("open the new ports: %w", err)
		}
	}

	var unwantedPorts []int32
	for _, listener := range withoutPortsOf(t.have.Listeners, t.want.Listeners) {
		unwantedPorts = append(unwantedPorts, int32(listener.Port))
	}
	if len(unwantedPorts) == 0 {
		return nil
	}

	_, err := api.DeleteLoadBalancerListeners(ctx, &classicelb.DeleteLoadBalancerListenersInput{
		LoadBalancerName:  &t.id,
		LoadBalancerPorts: unwantedPorts,
	})
	if err != nil {
		return fmt.Errorf("close the ports %v: %w", unwantedPorts, err)
	}
	return nil
}

// withoutPortsOf returns the listeners whose port none of the others has.
func withoutPortsOf(listeners, others []topology.ClassicListener) []topology.ClassicListener {
	return slices.DeleteFunc(slices.Clone(listeners), func(listener topology.ClassicListener) bool {
		return slices.ContainsFunc(others, func(other topology.ClassicListener) bool { return other.Port == listener.Port })
	})
}

// remove detaches the load balancer from all groups, waits for connections to drain, and deletes it. A group that is still
// attached to a deleted load balancer cannot launch instances.
func (l classicELBs) remove(ctx context.Context, t task[topology.ClassicELB]) error {
	if err := newGroups(l.env).DetachClassic(ctx, t.id); err != nil {
		return fmt.Errorf("detach it from its groups: %w", err)
	}

	registered, err := discovery.ReadClassicHealth(ctx, l.clients.ClassicELB, t.id)
	if err != nil {
		return err
	}
	if n := len(registered); n > 0 && t.have.DrainingTimeout > 0 {
		limit := printable.Duration(time.Duration(t.have.DrainingTimeout) * time.Second)
		draining := condition.Of(condition.ConnectionsDraining, "what", printable.Count(n, "instance"))
		return condition.Wait(draining.Suffix(", for at most " + limit))
	}

	_, err = l.clients.ClassicELB.DeleteLoadBalancer(ctx, &classicelb.DeleteLoadBalancerInput{LoadBalancerName: &t.id})
	return err
}
