package resource

import (
	"context"
	"strconv"

	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var loadBalancerBusy = BusyWith("the load balancer")

// Load balancers are bound to their ARNs. No step waits while AWS provisions one.
func (e env) loadBalancers() row {
	l := loadBalancers{e}
	return handled(handler[topology.LoadBalancer]{
		make: l.make,
		// AWS keeps the name unique in a region.
		takeUp: func(ctx context.Context, t task[topology.LoadBalancer], conflict error) (string, error) {
			out, err := e.clients.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{Names: []string{t.want.AWSName}})
			if err != nil {
				return "", WaitIfBusy(err, NotShown("the load balancer"))
			}
			return e.takeUpELB(ctx, t.want.Ref(), out.LoadBalancers[0].LoadBalancerArn, conflict)
		},
		tag: e.tagELB,
		// Subnets are added before the address type changes, which all of them must support.
		fields: []field[topology.LoadBalancer]{
			{"subnets", calling(e.clients.ELB.SetSubnets, func(t task[topology.LoadBalancer], in *elb.SetSubnetsInput) {
				in.LoadBalancerArn, in.SubnetMappings = &t.id, mappingsOf(t)
			}), later},
			{"securityGroups", calling(e.clients.ELB.SetSecurityGroups, func(t task[topology.LoadBalancer], in *elb.SetSecurityGroupsInput) {
				in.LoadBalancerArn, in.SecurityGroups = &t.id, t.idsOf(t.want.SecurityGroups)
			}), later},
			{"addressType", calling(e.clients.ELB.SetIpAddressType, func(t task[topology.LoadBalancer], in *elb.SetIpAddressTypeInput) {
				in.LoadBalancerArn = &t.id
				in.IpAddressType = elbtypes.IpAddressType(t.want.AddressType)
			}), later},
			{"crossZone accessLog", l.setAttributes, always},
		},
		remove: calling(e.clients.ELB.DeleteLoadBalancer, func(t task[topology.LoadBalancer], in *elb.DeleteLoadBalancerInput) { in.LoadBalancerArn = &t.id }),
		late:   loadBalancerBusy, inUse: usedBy("something"),
	})
}

type loadBalancers struct{ env }

func (l loadBalancers) make(ctx context.Context, t task[topology.LoadBalancer]) (string, error) {
	want := t.want
	scheme := elbtypes.LoadBalancerSchemeEnumInternetFacing
	if want.Internal {
		scheme = elbtypes.LoadBalancerSchemeEnumInternal
	}
	arn, err := idFrom(ctx, l.clients.ELB.CreateLoadBalancer, &elb.CreateLoadBalancerInput{
		Name: &want.AWSName, Type: elbtypes.LoadBalancerTypeEnumNetwork, Scheme: scheme, SubnetMappings: mappingsOf(t),
		SecurityGroups: t.idsOf(want.SecurityGroups), IpAddressType: elbtypes.IpAddressType(want.AddressType), Tags: elbTags(want.Tags),
	}, func(out *elb.CreateLoadBalancerOutput) *string { return out.LoadBalancers[0].LoadBalancerArn })
	return arn, WaitIfBusy(err, NotKnown("the new subnets or security groups"))
}

func mappingsOf(t task[topology.LoadBalancer]) []elbtypes.SubnetMapping {
	var mappings []elbtypes.SubnetMapping
	for _, m := range t.want.Subnets {
		mappings = append(mappings, elbtypes.SubnetMapping{SubnetId: t.idOf(m.Subnet), AllocationId: t.idOf(m.Allocation), PrivateIPv4Address: awsapi.Present(m.PrivateIPv4)})
	}
	return mappings
}

// setAttributes makes no call when there is nothing to set. A new load balancer has all of them off (AWS's defaults).
func (l loadBalancers) setAttributes(ctx context.Context, t task[topology.LoadBalancer]) error {
	in := &elb.ModifyLoadBalancerAttributesInput{LoadBalancerArn: &t.id}
	set := func(key, value string) {
		in.Attributes = append(in.Attributes, elbtypes.LoadBalancerAttribute{Key: &key, Value: &value})
	}
	if t.want.CrossZone != t.have.CrossZone {
		set("load_balancing.cross_zone.enabled", strconv.FormatBool(t.want.CrossZone))
	}
	if log := t.want.AccessLog; log != t.have.AccessLog {
		set("access_logs.s3.enabled", strconv.FormatBool(log.Bucket != ""))
		if log.Bucket != "" {
			set("access_logs.s3.bucket", log.Bucket)
			set("access_logs.s3.prefix", log.Prefix)
		}
	}
	if len(in.Attributes) == 0 {
		return nil
	}
	_, err := l.clients.ELB.ModifyLoadBalancerAttributes(ctx, in)
	return err
}
