package awssim_test

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asg "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	classic "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/google/go-cmp/cmp"
)

func TestGroupAttachesOnlyExistingClassicLoadBalancers(t *testing.T) {
	f := newScalingFixture(t)
	named := func(names ...string) func(*asg.CreateAutoScalingGroupInput) {
		return func(in *asg.CreateAutoScalingGroupInput) { in.LoadBalancerNames = names }
	}
	call(f.create("nodes", 0, 1, named("web"))).wantCode(t, "ValidationError")
	f.AddClassicLoadBalancer("web")
	f.AddClassicLoadBalancer("api")
	f.createGroupAndWait(t, "nodes", 0, 1, named("web"))

	name, ctx := "nodes", t.Context()
	for range 2 { // attaching twice is not an error
		call(f.asg.AttachLoadBalancers(ctx, &asg.AttachLoadBalancersInput{AutoScalingGroupName: &name, LoadBalancerNames: []string{"api"}})).must(t)
	}
	if got := f.describe(t, name).LoadBalancerNames; !slices.Equal(got, []string{"web", "api"}) {
		t.Errorf("attached load balancers = %v, want [web api]", got)
	}
	call(f.asg.AttachLoadBalancers(ctx, &asg.AttachLoadBalancersInput{AutoScalingGroupName: &name, LoadBalancerNames: []string{"gone"}})).wantCode(t, "ValidationError")
	call(f.asg.DetachLoadBalancers(ctx, &asg.DetachLoadBalancersInput{AutoScalingGroupName: &name, LoadBalancerNames: []string{"web"}})).must(t)
	call(f.asg.DetachLoadBalancers(ctx, &asg.DetachLoadBalancersInput{AutoScalingGroupName: &name, LoadBalancerNames: []string{"web"}})).wantCode(t, "ValidationError")
	if got := f.describe(t, name).LoadBalancerNames; !slices.Equal(got, []string{"api"}) {
		t.Errorf("attached load balancers = %v, want [api]", got)
	}
}

// classicFixture is a vpcFixture with a client for Classic load balancers.
type classicFixture struct {
	*vpcFixture
	classic *classic.Client
}

// createBalancer creates a Classic load balancer in the first two subnets, with a health check every five seconds.
func (s *classicFixture) createBalancer(t *testing.T, name string) (host string) {
	t.Helper()
	ctx := t.Context()
	out := call(s.classic.CreateLoadBalancer(ctx, &classic.CreateLoadBalancerInput{
		LoadBalancerName: &name, Subnets: s.subnets[:2],
		Listeners: []types.Listener{{LoadBalancerPort: 443, Protocol: aws.String("TCP"), InstancePort: aws.Int32(443)}},
	})).must(t)
	call(s.classic.ConfigureHealthCheck(ctx, &classic.ConfigureHealthCheckInput{LoadBalancerName: &name, HealthCheck: &types.HealthCheck{
		Target: aws.String("SSL:443"), Interval: aws.Int32(5), Timeout: aws.Int32(2), HealthyThreshold: aws.Int32(2), UnhealthyThreshold: aws.Int32(2),
	}})).must(t)
	return *out.DNSName
}

func (s *classicFixture) states(t *testing.T, name string) map[string]string {
	t.Helper()
	out := call(s.classic.DescribeInstanceHealth(t.Context(), &classic.DescribeInstanceHealthInput{LoadBalancerName: &name})).must(t)
	states := map[string]string{}
	for _, i := range out.InstanceStates {
		states[*i.InstanceId] = *i.State + " " + *i.Description
	}
	return states
}

func TestClassicLoadBalancerForwardsToInServiceInstances(t *testing.T) {
	live, network := newEchoFixture(t)
	s := &classicFixture{live, classic.NewFromConfig(live.aws)}
	ctx, name := t.Context(), "api"
	a, b := s.instance(t, s.subnets[0]), s.instance(t, s.subnets[1])
	waitForBoot(t, network, a)
	waitForBoot(t, network, b)
	host := s.createBalancer(t, name)
	if !strings.HasSuffix(host, ".us-east-1.elb.amazonaws.com") {
		t.Errorf("DNS name = %s, want the suffix .us-east-1.elb.amazonaws.com", host)
	}
	both := []types.Instance{{InstanceId: a.InstanceId}, {InstanceId: b.InstanceId}}
	call(s.classic.RegisterInstancesWithLoadBalancer(ctx, &classic.RegisterInstancesWithLoadBalancerInput{LoadBalancerName: &name, Instances: both})).must(t)
	if zone, _ := dialEcho(t, network, s.LookupHost(host)[0]); zone != "" {
		t.Errorf("the instance in %s received a connection before passing a health check", zone)
	}
	s.clock.Advance(time.Minute)
	nodes := s.LookupHost(host)
	var zones []string
	var conns []net.Conn
	for _, node := range nodes {
		zone, conn := dialEcho(t, network, node)
		zones, conns = append(zones, zone), append(conns, conn)
	}
	if diff := cmp.Diff([]string{"us-east-1a", "us-east-1b"}, zones); diff != "" {
		t.Fatal(diff)
	}

	// With connection draining enabled, a deregistered instance keeps its connections until the timeout.
	call(s.classic.ModifyLoadBalancerAttributes(ctx, &classic.ModifyLoadBalancerAttributesInput{LoadBalancerName: &name, LoadBalancerAttributes: &types.LoadBalancerAttributes{
		ConnectionDraining:     &types.ConnectionDraining{Enabled: true, Timeout: aws.Int32(60)},
		CrossZoneLoadBalancing: &types.CrossZoneLoadBalancing{Enabled: true},
	}})).must(t)
	call(s.classic.DeregisterInstancesFromLoadBalancer(ctx, &classic.DeregisterInstancesFromLoadBalancerInput{LoadBalancerName: &name, Instances: both[:1]})).must(t)
	if got := s.states(t, name)[*a.InstanceId]; got != "InService Instance deregistration currently in progress." {
		t.Errorf("state of the deregistered instance = %q, want InService with deregistration in progress", got)
	}
	if zone, _ := dialEcho(t, network, nodes[0]); zone != "us-east-1b" {
		t.Errorf("a new connection went to zone %q, want us-east-1b", zone)
	}
	fmt.Fprintln(conns[0], "still there?")
	if line, err := bufio.NewReader(conns[0]).ReadString('\n'); err != nil || line != "still there?\n" {
		t.Errorf("read %q (error %v) from the draining connection, want the line echoed", line, err)
	}
	s.clock.Advance(time.Minute)
	if _, err := conns[0].Read(make([]byte, 1)); err == nil {
		t.Error("the connection is still open after the draining timeout")
	}

	// An instance that fails its health checks goes out of service. With no healthy instance left, nothing is forwarded.
	s.KillInstance(*b.InstanceId)
	s.clock.Advance(30 * time.Second)
	if got := s.states(t, name)[*b.InstanceId]; !strings.HasPrefix(got, "OutOfService") {
		t.Errorf("state of the killed instance = %q, want OutOfService", got)
	}
	if zone, _ := dialEcho(t, network, nodes[1]); zone != "" {
		t.Errorf("a connection went to zone %q, want none forwarded without a healthy instance", zone)
	}
}

func TestClassicLoadBalancerRejectsInvalidRequests(t *testing.T) {
	base := newVPCFixture(t)
	s := &classicFixture{base, classic.NewFromConfig(base.aws)}
	ctx, name := t.Context(), "api"
	s.createBalancer(t, name)
	call(s.classic.CreateLoadBalancer(ctx, &classic.CreateLoadBalancerInput{LoadBalancerName: &name, Subnets: s.subnets[:1],
		Listeners: []types.Listener{{LoadBalancerPort: 443, Protocol: aws.String("TCP"), InstancePort: aws.Int32(443)}}})).wantCode(t, "DuplicateLoadBalancerName")
	call(s.classic.CreateLoadBalancerListeners(ctx, &classic.CreateLoadBalancerListenersInput{LoadBalancerName: &name,
		Listeners: []types.Listener{{LoadBalancerPort: 443, Protocol: aws.String("TCP"), InstancePort: aws.Int32(8443)}}})).wantCode(t, "DuplicateListener")
	call(s.classic.CreateLoadBalancerListeners(ctx, &classic.CreateLoadBalancerListenersInput{LoadBalancerName: &name,
		Listeners: []types.Listener{{LoadBalancerPort: 8443, Protocol: aws.String("SSL"), InstancePort: aws.Int32(443)}}})).wantCode(t, "ValidationError")
	call(s.classic.SetLoadBalancerListenerSSLCertificate(ctx, &classic.SetLoadBalancerListenerSSLCertificateInput{LoadBalancerName: &name, LoadBalancerPort: 22, SSLCertificateId: aws.String("arn:c")})).wantCode(t, "ListenerNotFound")
	call(s.classic.ConfigureHealthCheck(ctx, &classic.ConfigureHealthCheckInput{LoadBalancerName: &name, HealthCheck: &types.HealthCheck{
		Target: aws.String("SSL:443"), Interval: aws.Int32(5), Timeout: aws.Int32(5), HealthyThreshold: aws.Int32(2), UnhealthyThreshold: aws.Int32(2)}})).wantCode(t, "ValidationError")
	call(s.classic.DetachLoadBalancerFromSubnets(ctx, &classic.DetachLoadBalancerFromSubnetsInput{LoadBalancerName: &name, Subnets: s.subnets[:2]})).wantCode(t, "InvalidConfigurationRequest")
	call(s.classic.DescribeLoadBalancers(ctx, &classic.DescribeLoadBalancersInput{LoadBalancerNames: []string{"gone"}})).wantCode(t, "LoadBalancerNotFound")
	call(s.classic.DeleteLoadBalancer(ctx, &classic.DeleteLoadBalancerInput{LoadBalancerName: aws.String("gone")})).must(t)

	// A Classic and a network load balancer may have the same name. The Classic API lists only its own.
	s.loadBalancer(t, name)
	if got := call(s.classic.DescribeLoadBalancers(ctx, nil)).must(t).LoadBalancerDescriptions; len(got) != 1 {
		t.Errorf("got %d Classic load balancers, want 1", len(got))
	}
	if subnet := errOf(s.ec2.DeleteSubnet(ctx, &ec2.DeleteSubnetInput{SubnetId: &s.subnets[0]})); errorCode(subnet) != "DependencyViolation" {
		t.Errorf("deleting the load balancer's subnet: got error %v, want DependencyViolation", subnet)
	}
}
