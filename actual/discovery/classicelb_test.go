package discovery_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	classictypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

var apiELBName = topology.LoadBalancerName("api", cluster)

// createClassicELBNetwork creates a VPC for a Classic load balancer, and returns the IDs of its subnet and security group.
func createClassicELBNetwork(w *world) (subnet, group string) {
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.createInternetGateway(vpc, baseTags(cluster))
	return w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster)), w.createSecurityGroup(vpc, "api-elb."+cluster, baseTags("api-elb."+cluster))
}

// createClassicELB creates a Classic load balancer as kops does, and returns its DNS name.
func (w *world) createClassicELB(name, subnet, group string, tags topology.Tags) string {
	w.t.Helper()
	in := &classicelb.CreateLoadBalancerInput{
		LoadBalancerName: &name, Subnets: []string{subnet}, SecurityGroups: []string{group},
		Listeners: []classictypes.Listener{{LoadBalancerPort: 443, Protocol: aws.String("TCP"), InstancePort: aws.Int32(443), InstanceProtocol: aws.String("TCP")}},
	}
	for key, value := range tags {
		in.Tags = append(in.Tags, classictypes.Tag{Key: &key, Value: &value})
	}
	out := must[*classicelb.CreateLoadBalancerOutput](w)(w.ClassicELB.CreateLoadBalancer(w.t.Context(), in))
	must[*classicelb.ConfigureHealthCheckOutput](w)(w.ClassicELB.ConfigureHealthCheck(w.t.Context(), &classicelb.ConfigureHealthCheckInput{
		LoadBalancerName: &name, HealthCheck: &classictypes.HealthCheck{
			Target: aws.String("SSL:443"), Interval: aws.Int32(10), Timeout: aws.Int32(5), HealthyThreshold: aws.Int32(2), UnhealthyThreshold: aws.Int32(2),
		},
	}))
	must[*classicelb.ModifyLoadBalancerAttributesOutput](w)(w.ClassicELB.ModifyLoadBalancerAttributes(w.t.Context(), &classicelb.ModifyLoadBalancerAttributesInput{
		LoadBalancerName: &name, LoadBalancerAttributes: &classictypes.LoadBalancerAttributes{
			ConnectionDraining: &classictypes.ConnectionDraining{Enabled: true, Timeout: aws.Int32(300)},
			ConnectionSettings: &classictypes.ConnectionSettings{IdleTimeout: aws.Int32(300)},
		},
	}))
	return *out.DNSName
}

func withClassicELBInManifest(s *discovery.Scope) {
	s.NamedInManifest = append(s.NamedInManifest, topology.Ref{Kind: topology.KindClassicELB, Name: "api." + cluster})
}

func TestClassicELBInManifestIsObserved(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		subnet, group := createClassicELBNetwork(w)
		w.createClassicELB(apiELBName, subnet, group, baseTags("api."+cluster))
		state := w.observe(withClassicELBInManifest)
		want := topology.ClassicELB{
			Name: "api." + cluster, AWSName: apiELBName,
			Subnets:        []topology.Ref{{Kind: topology.KindSubnet, Name: "a." + cluster}},
			SecurityGroups: []topology.Ref{{Kind: topology.KindSecurityGroup, Name: "api-elb." + cluster}},
			Listeners:      []topology.ClassicListener{{Port: 443, Protocol: "TCP", InstancePort: 443, InstanceProtocol: "TCP"}},
			HealthCheck:    topology.ClassicCheck{Target: "SSL:443", Interval: 10, Timeout: 5, HealthyThreshold: 2, UnhealthyThreshold: 2},
			IdleTimeout:    300, DrainingTimeout: 300, Tags: baseTags("api." + cluster), Ownership: topology.Owned,
		}
		if d := cmp.Diff([]topology.ClassicELB{want}, topology.Of[topology.ClassicELB](state.Topology)); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	})
}

// A Classic load balancer that is not in the manifest is read only if another resource refers to it.
func TestClassicELBNotInManifestIsFoundByReference(t *testing.T) {
	for name, addReference := range map[string]func(w *world, subnet, group, host string) func(*discovery.Scope){
		"the name of the API": func(w *world, _, _, host string) func(*discovery.Scope) {
			w.createRecord(w.createHostedZone("example.com", ""), aliasRecord("api."+cluster, "Z35SXDOTRQ7X7K", host))
			return withZone(enclosingZone, "api."+cluster)
		},
		"the load balancer that takes its place": func(w *world, subnet, group, _ string) func(*discovery.Scope) {
			w.createLoadBalancer("api-new", []string{subnet}, []string{group}, baseTags("api."+cluster).With(topology.Tags{topology.TagReplaces: apiELBName + "@2026-08-01T12:00:00Z"}))
			return func(*discovery.Scope) {}
		},
		"nothing": nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := newSimulatorWorld(t)
			subnet, group := createClassicELBNetwork(w)
			host := w.createClassicELB(apiELBName, subnet, group, baseTags("api."+cluster))
			scope, want := func(*discovery.Scope) {}, 0
			if addReference != nil {
				scope, want = addReference(w, subnet, group, host), 1
			}
			state := w.observe(scope)
			if got := len(topology.Of[topology.ClassicELB](state.Topology)); got != want {
				t.Errorf("got %d Classic load balancers, want %d", got, want)
			}
			for _, l := range topology.Of[topology.LoadBalancer](state.Topology) {
				if _, hasTag := l.Tags[topology.TagReplaces]; hasTag {
					t.Error("TagReplaces is visible during a takeover, so it would be reported as drift")
				}
			}
			for _, r := range topology.Of[topology.DNSRecord](state.Topology) {
				if r.Alias.Kind != topology.KindClassicELB {
					t.Errorf("the record is an alias of %s, want the Classic load balancer", r.Alias)
				}
			}
		})
	}
}

// After a takeover, TagReplaces is drift. The plan then removes the tag, which stops the reads of the Classic load balancer.
func TestTagOfFinishedTakeoverIsDrift(t *testing.T) {
	w := newSimulatorWorld(t)
	subnet, group := createClassicELBNetwork(w)
	w.createLoadBalancer("api-new", []string{subnet}, []string{group}, baseTags("api."+cluster).With(topology.Tags{topology.TagReplaces: apiELBName + "@2026-08-01T12:00:00Z"}))
	balancers := topology.Of[topology.LoadBalancer](w.observe().Topology)
	if len(balancers) != 1 || balancers[0].Tags[topology.TagReplaces] == "" {
		t.Errorf("load balancers = %+v, want one that has TagReplaces", balancers)
	}
}

func TestClassicELBOfServiceIsIgnored(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		subnet, group := createClassicELBNetwork(w)
		w.createClassicELB(apiELBName, subnet, group, baseTags("api."+cluster).With(topology.Tags{"kubernetes.io/service-name": "default/api"}))
		state := w.observe(withClassicELBInManifest)
		if got := topology.Of[topology.ClassicELB](state.Topology); len(got) > 0 {
			t.Errorf("Classic load balancers = %+v, want none", got)
		}
	})
}

func TestClassicELBAttachedToGroupIsObserved(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	state := w.observe()
	controlPlaneGroups := slices.DeleteFunc(topology.Of[topology.AutoScalingGroup](state.Topology), func(g topology.AutoScalingGroup) bool { return g.Role != topology.ControlPlane })
	subnet, group := state.Bindings[controlPlaneGroups[0].Subnets[0]], state.Bindings[topology.Of[topology.SecurityGroup](state.Topology)[0].Ref()]
	w.createClassicELB("api-of-old", subnet, group, baseTags("api."+cluster))
	before := w.calls.Total()
	w.observe()
	baselineCalls := w.calls.Total() - before
	must[*autoscaling.AttachLoadBalancersOutput](w)(w.AutoScaling.AttachLoadBalancers(t.Context(), &autoscaling.AttachLoadBalancersInput{
		AutoScalingGroupName: &controlPlaneGroups[0].Name, LoadBalancerNames: []string{"api-of-old"},
	}))
	before = w.calls.Total()
	state = w.observe()
	if extra := w.calls.Total() - before - baselineCalls; extra != 3 {
		t.Errorf("the attached load balancer cost %d extra calls, want 3", extra)
	}
	got, _ := topology.Find[topology.AutoScalingGroup](state.Topology, controlPlaneGroups[0].Ref())
	want := []topology.Ref{{Kind: topology.KindClassicELB, Name: "api." + cluster}}
	if d := cmp.Diff(want, got.ClassicLoadBalancers); d != "" || !strings.HasPrefix(state.Bindings[want[0]], "api-of-old") {
		t.Errorf("(-want +got):\n%s bound to %s", d, state.Bindings[want[0]])
	}
}

func TestAnInstanceInAZoneThatAClassicELBLacksIsUnused(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.createInternetGateway(vpc, baseTags(cluster))
	subnets := []string{
		w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster)),
		w.createSubnet(vpc, zones[1], "172.20.1.0/24", baseTags("b."+cluster)),
	}
	w.createClassicELB("shop", subnets[0], w.createSecurityGroup(vpc, "shop", baseTags("shop")), baseTags("shop"))

	var instances []classictypes.Instance
	for _, subnet := range subnets {
		out := must[*ec2.RunInstancesOutput](w)(w.EC2.RunInstances(t.Context(), &ec2.RunInstancesInput{
			ImageId: &w.ami, InstanceType: "t3.medium", SubnetId: &subnet, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		}))
		instances = append(instances, classictypes.Instance{InstanceId: out.Instances[0].InstanceId})
	}
	must[*classicelb.RegisterInstancesWithLoadBalancerOutput](w)(w.ClassicELB.RegisterInstancesWithLoadBalancer(t.Context(),
		&classicelb.RegisterInstancesWithLoadBalancerInput{LoadBalancerName: aws.String("shop"), Instances: instances}))
	w.settle()

	got, err := discovery.ReadClassicHealth(t.Context(), w.ClassicELB, "shop")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []actual.TargetState{actual.TargetHealthy, actual.TargetUnused} {
		if state := got[*instances[i].InstanceId]; state != want {
			t.Errorf("the instance in %s is %s, want %s", zones[i], state, want)
		}
	}
}
