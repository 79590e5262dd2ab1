package resource

import (
	"errors"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func aClassicELB(group topology.SecurityGroup, subnets ...topology.Subnet) topology.ClassicELB {
	balancer := topology.ClassicELB{
		Name: "api." + testCluster, AWSName: "api-ha-example-com-9e692d", SecurityGroups: []topology.Ref{group.Ref()},
		Listeners:   []topology.ClassicListener{{Port: 443, Protocol: "TCP", InstancePort: 443, InstanceProtocol: "TCP"}},
		HealthCheck: topology.ClassicCheck{Target: "SSL:443", Interval: 10, Timeout: 5, HealthyThreshold: 2, UnhealthyThreshold: 2},
		IdleTimeout: 300, DrainingTimeout: 300, Tags: baseTags("api." + testCluster), Ownership: topology.Owned,
	}
	for _, s := range subnets {
		balancer.Subnets = append(balancer.Subnets, s.Ref())
	}
	return balancer
}

func TestClassicELBIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		a, b := aSubnet("a", "172.20.32.0/19"), aSubnet("b", "172.20.64.0/19")
		b.Zone = testRegion + "b"
		first, second := aSecurityGroup("api-elb"), aSecurityGroup("nodes")
		want := aClassicELB(first, a)
		w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), a, b, first, second)
		if w.simulated { // moto rejects a repeated create call, even with the same settings
			w.createWithLostResponse(t, "CreateLoadBalancer", want)
		}
		w.create(t, want)
		wantClassicELB(t, w, want)

		want.Subnets = append(want.Subnets, b.Ref())
		want.SecurityGroups = topology.SortRefs([]topology.Ref{first.Ref(), second.Ref()})
		want.CrossZone, want.IdleTimeout, want.DrainingTimeout = true, 600, 60
		want.HealthCheck.Target, want.HealthCheck.Interval = "TCP:443", 30
		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		want.Listeners = append(want.Listeners, topology.ClassicListener{Port: 8443, Protocol: "TCP", InstancePort: 443, InstanceProtocol: "TCP"})
		w.update(t, want)
		wantClassicELB(t, w, want)

		want.Listeners, want.DrainingTimeout, want.Tags = want.Listeners[:1], 0, baseTags("api."+testCluster)
		w.update(t, want)
		wantClassicELB(t, w, want)

		w.remove(t, want)
		if left := w.classicELBs(t); len(left) != 0 {
			t.Errorf("still present after deletion: %v", left)
		}
	})
}

func TestClassicELBCertificateIsUpdatedInPlace(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.region.AddBucket("logs")
	a, group := aSubnet("a", "172.20.32.0/19"), aSecurityGroup("api-elb")
	want := aClassicELB(group, a)
	want.Listeners = []topology.ClassicListener{{Port: 443, Protocol: "SSL", InstancePort: 443, InstanceProtocol: "SSL", Certificate: "arn:aws:acm:us-east-1:123456789012:certificate/1"}}
	want.AccessLog = topology.AccessLog{Bucket: "logs", Prefix: "api", Interval: 5}
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), a, group, want)
	wantClassicELB(t, w, want)
	want.Listeners = []topology.ClassicListener{want.Listeners[0]}
	want.Listeners[0].Certificate = "arn:aws:acm:us-east-1:123456789012:certificate/2"
	want.AccessLog = topology.AccessLog{}
	w.update(t, want)
	wantClassicELB(t, w, want)
}

func TestForeignClassicELBIsNotAdopted(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	a, group := aSubnet("a", "172.20.32.0/19"), aSecurityGroup("api-elb")
	w.create(t, aDHCPOptions(), aVPC(), anInternetGateway(), a, group)
	w.region.AddClassicLoadBalancer("api-ha-example-com-9e692d")
	if err := w.tryCreate(t, aClassicELB(group, a)); err == nil {
		t.Error("create adopted a foreign load balancer, want an error")
	}
}

// A group that stays attached to a deleted load balancer cannot launch instances. Open connections also need time to drain.
func TestRemovingAClassicELBDrainsItsGroupsFirst(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	subnet, group := w.createPrerequisites(t)
	elb, template := aClassicELB(group, subnet), aLaunchTemplate(group)
	asg := aGroup(template, subnet)
	asg.ClassicLoadBalancers = []topology.Ref{elb.Ref()}
	w.create(t, anInternetGateway(), elb, template, asg)
	w.advance(5 * time.Minute)

	kindOps := kindHandlers(w.env)[elb.Ref().Kind]
	wait, waits := errors.AsType[*condition.WaitError](kindOps.remove(t.Context(), elb, w.ids))
	if !waits || wait.Reason.String() != "connections are being drained from 1 instance, for at most 5 min" {
		t.Errorf("got %v, want to wait for connection draining", wait)
	}
	found, err := w.env.clients.AutoScaling.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
	if err != nil || len(found.AutoScalingGroups[0].LoadBalancerNames) != 0 {
		t.Errorf("the group is attached to %v (error %v), want no load balancer", found.AutoScalingGroups[0].LoadBalancerNames, err)
	}
	if len(w.classicELBs(t)) != 1 {
		t.Error("the load balancer was deleted while connections were draining")
	}
	w.advance(5 * time.Minute)
	w.remove(t, elb)
	if left := w.classicELBs(t); len(left) != 0 {
		t.Errorf("still present after deletion: %v", left)
	}
}

func (w *world) classicELBs(t *testing.T) []classictypes.LoadBalancerDescription {
	t.Helper()
	out, err := w.env.clients.ClassicELB.DescribeLoadBalancers(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return out.LoadBalancerDescriptions
}

// wantClassicELB checks that exactly one Classic load balancer exists and that it matches want.
func wantClassicELB(t *testing.T, w *world, want topology.ClassicELB) {
	t.Helper()
	found := w.classicELBs(t)
	if len(found) != 1 {
		t.Fatalf("got %d Classic load balancers, want 1", len(found))
	}
	b, refs := found[0], w.refs()
	got := topology.ClassicELB{
		Name: want.Name, AWSName: aws.ToString(b.LoadBalancerName), Internal: aws.ToString(b.Scheme) == "internal",
		HealthCheck: topology.ClassicCheck{
			Target: aws.ToString(b.HealthCheck.Target), Interval: int(*b.HealthCheck.Interval), Timeout: int(*b.HealthCheck.Timeout),
			HealthyThreshold: int(*b.HealthCheck.HealthyThreshold), UnhealthyThreshold: int(*b.HealthCheck.UnhealthyThreshold),
		},
		Tags: w.classicTags(t, *b.LoadBalancerName), Ownership: topology.Owned,
	}
	for _, id := range b.Subnets {
		got.Subnets = append(got.Subnets, refs[id])
	}
	for _, id := range b.SecurityGroups {
		got.SecurityGroups = append(got.SecurityGroups, refs[id])
	}
	got.Subnets, got.SecurityGroups = topology.SortRefs(got.Subnets), topology.SortRefs(got.SecurityGroups)
	for _, d := range b.ListenerDescriptions {
		got.Listeners = append(got.Listeners, topology.ClassicListener{
			Port: int(d.Listener.LoadBalancerPort), Protocol: *d.Listener.Protocol, InstancePort: int(*d.Listener.InstancePort),
			InstanceProtocol: *d.Listener.InstanceProtocol, Certificate: aws.ToString(d.Listener.SSLCertificateId),
		})
	}
	w.readClassicAttributes(t, &got)
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func (w *world) readClassicAttributes(t *testing.T, got *topology.ClassicELB) {
	t.Helper()
	out, err := w.env.clients.ClassicELB.DescribeLoadBalancerAttributes(t.Context(), &classicelb.DescribeLoadBalancerAttributesInput{LoadBalancerName: &got.AWSName})
	if err != nil {
		t.Fatal(err)
	}
	set := out.LoadBalancerAttributes
	got.CrossZone, got.IdleTimeout = set.CrossZoneLoadBalancing.Enabled, int(*set.ConnectionSettings.IdleTimeout)
	if set.ConnectionDraining.Enabled {
		got.DrainingTimeout = int(*set.ConnectionDraining.Timeout)
	}
	if log := set.AccessLog; log.Enabled {
		got.AccessLog = topology.AccessLog{Bucket: *log.S3BucketName, Prefix: *log.S3BucketPrefix, Interval: int(*log.EmitInterval)}
	}
}

func (w *world) classicTags(t *testing.T, name string) topology.Tags {
	t.Helper()
	out, err := w.env.clients.ClassicELB.DescribeTags(t.Context(), &classicelb.DescribeTagsInput{LoadBalancerNames: []string{name}})
	if err != nil {
		t.Fatal(err)
	}
	tags := topology.Tags{}
	for _, tag := range out.TagDescriptions[0].Tags {
		tags[*tag.Key] = aws.ToString(tag.Value)
	}
	return tags
}
