package resource

import (
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

var loadBalancerBusy = BusyWith("the load balancer")

// loadBalancers returns the handler for Network Load Balancers. The ID is the ARN. Creating one does not wait for AWS to
// provision it.
func (e env) loadBalancers() kindHandler {
	l := loadBalancers{e}
	return newKindHandler(handler[topology.LoadBalancer]{
		create:     l.create,
		adopt:      l.adopt,
		updateTags: e.tagELB,
		// Subnets are set before the address type changes, because all subnets must support the new type.
		updaters: []fieldUpdater[topology.LoadBalancer]{
			{
				fields: []string{"subnets"},
				update: l.setSubnets,
			},
			{
				fields: []string{"securityGroups"},
				update: l.setSecurityGroups,
			},
			{
				fields: []string{"addressType"},
				update: l.setAddressType,
			},
			{
				fields:      []string{"crossZone", "accessLog"},
				update:      l.setAttributes,
				afterCreate: true,
			},
		},
		remove: sdkCall(e.clients.ELB.DeleteLoadBalancer, func(t task[topology.LoadBalancer], in *elb.DeleteLoadBalancerInput) {
			in.LoadBalancerArn = &t.id
		}),
		notReady: loadBalancerBusy,
		inUse:    usedBy("another resource"),
	})
}

type loadBalancers struct{ env }

func (l loadBalancers) create(ctx context.Context, t task[topology.LoadBalancer]) (string, error) {
	want := t.want
	scheme := elbtypes.LoadBalancerSchemeEnumInternetFacing
	if want.Internal {
		scheme = elbtypes.LoadBalancerSchemeEnumInternal
	}

	out, err := l.clients.ELB.CreateLoadBalancer(ctx, &elb.CreateLoadBalancerInput{
		Name:           &want.AWSName,
		Type:           elbtypes.LoadBalancerTypeEnumNetwork,
		Scheme:         scheme,
		SubnetMappings: subnetMappings(t),
		SecurityGroups: t.idsOf(want.SecurityGroups),
		IpAddressType:  elbtypes.IpAddressType(want.AddressType),
		Tags:           elbTags(want.Tags),
	})
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the new subnets or security groups"))
	}
	return aws.ToString(out.LoadBalancers[0].LoadBalancerArn), nil
}

// adopt is called when the desired name, which is unique within a region, is taken. It returns the ARN of that load balancer if the
// cluster owns it.
func (l loadBalancers) adopt(ctx context.Context, t task[topology.LoadBalancer], conflict error) (string, error) {
	out, err := l.clients.ELB.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{Names: []string{t.want.AWSName}})
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the load balancer"))
	}
	return l.adoptELB(ctx, t.want.Ref(), out.LoadBalancers[0].LoadBalancerArn, conflict)
}

func (l loadBalancers) setSubnets(ctx context.Context, t task[topology.LoadBalancer]) error {
	_, err := l.clients.ELB.SetSubnets(ctx, &elb.SetSubnetsInput{LoadBalancerArn: &t.id, SubnetMappings: subnetMappings(t)})
	return err
}

func (l loadBalancers) setSecurityGroups(ctx context.Context, t task[topology.LoadBalancer]) error {
	_, err := l.clients.ELB.SetSecurityGroups(ctx, &elb.SetSecurityGroupsInput{
		LoadBalancerArn: &t.id,
		SecurityGroups:  t.idsOf(t.want.SecurityGroups),
	})
	return err
}

func (l loadBalancers) setAddressType(ctx context.Context, t task[topology.LoadBalancer]) error {
	_, err := l.clients.ELB.SetIpAddressType(ctx, &elb.SetIpAddressTypeInput{
		LoadBalancerArn: &t.id,
		IpAddressType:   elbtypes.IpAddressType(t.want.AddressType),
	})
	return err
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
