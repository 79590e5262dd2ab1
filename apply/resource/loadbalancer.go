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

// loadBalancers returns the handler for Network Load Balancers. The ID is the ARN. Creating one does not wait for AWS to
// provision it.
func (e env) loadBalancers() kindHandler {
	l := loadBalancers{e}
	return newKindHandler(handler[topology.LoadBalancer]{
		create: l.create,
		// Names are unique within a region.
		adopt: func(ctx context.Context, t task[topology.LoadBalancer], conflict error) (string, error) {
			out, err := e.clients.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{Names: []string{t.want.AWSName}})
			if err != nil {
				return "", WaitIfBusy(err, NotVisibleYet("the load balancer"))
			}
			return e.adoptELB(ctx, t.want.Ref(), out.LoadBalancers[0].LoadBalancerArn, conflict)
		},
		updateTags: e.tagELB,
		// Subnets are set before the address type changes, because all subnets must support the new type.
		fields: []fieldUpdater[topology.LoadBalancer]{
			{"subnets", sdkCall(e.clients.ELB.SetSubnets, func(t task[topology.LoadBalancer], in *elb.SetSubnetsInput) {
				in.LoadBalancerArn = &t.id
				in.SubnetMappings = subnetMappings(t)
			}), onChange},
			{"securityGroups", sdkCall(e.clients.ELB.SetSecurityGroups, func(t task[topology.LoadBalancer], in *elb.SetSecurityGroupsInput) {
				in.LoadBalancerArn = &t.id
				in.SecurityGroups = t.idsOf(t.want.SecurityGroups)
			}), onChange},
			{"addressType", sdkCall(e.clients.ELB.SetIpAddressType, func(t task[topology.LoadBalancer], in *elb.SetIpAddressTypeInput) {
				in.LoadBalancerArn = &t.id
				in.IpAddressType = elbtypes.IpAddressType(t.want.AddressType)
			}), onChange},
			{"crossZone accessLog", l.setAttributes, onCreateAndChange},
		},
		remove: sdkCall(e.clients.ELB.DeleteLoadBalancer, func(t task[topology.LoadBalancer], in *elb.DeleteLoadBalancerInput) {
			in.LoadBalancerArn = &t.id
		}),
		notReady: loadBalancerBusy,
		inUse:    usedBy("something"),
	})
}

type loadBalancers struct{ env }

func (l loadBalancers) create(ctx context.Context, t task[topology.LoadBalancer]) (string, error) {
	want := t.want
	scheme := elbtypes.LoadBalancerSchemeEnumInternetFacing
	if want.Internal {
		scheme = elbtypes.LoadBalancerSchemeEnumInternal
	}

	arn, err := callForID(ctx, l.clients.ELB.CreateLoadBalancer, &elb.CreateLoadBalancerInput{
		Name:           &want.AWSName,
		Type:           elbtypes.LoadBalancerTypeEnumNetwork,
		Scheme:         scheme,
		SubnetMappings: subnetMappings(t),
		SecurityGroups: t.idsOf(want.SecurityGroups),
		IpAddressType:  elbtypes.IpAddressType(want.AddressType),
		Tags:           elbTags(want.Tags),
	}, func(out *elb.CreateLoadBalancerOutput) *string { return out.LoadBalancers[0].LoadBalancerArn })
	return arn, WaitIfBusy(err, NotVisibleYet("the new subnets or security groups"))
}

func subnetMappings(t task[topology.LoadBalancer]) []elbtypes.SubnetMapping {
	var mappings []elbtypes.SubnetMapping
	for _, m := range t.want.Subnets {
		mappings = append(mappings, elbtypes.SubnetMapping{
			SubnetId:           t.idOf(m.Subnet),
			AllocationId:       t.idOf(m.Allocation),
			PrivateIPv4Address: awsapi.StringOrNil(m.PrivateIPv4),
		})
	}
	return mappings
}

// setAttributes sends the attributes that changed, if any. On a new load balancer they are all off by default.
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
