package discovery_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// The cloud controller creates a load balancer for each Service of type LoadBalancer, and gives it the cluster's tags.
func TestLoadBalancersOfServicesAreIgnored(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		gateway := w.createInternetGateway(vpc, baseTags(cluster))
		_ = gateway
		subnets := []string{w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster))}
		service := topology.Tags{"kubernetes.io/service-name": "shop/front"}
		w.createLoadBalancer("a1b2c3", subnets, nil, baseTags("").With(service))
		w.createLoadBalancer("a4b5c6", subnets, nil, baseTags("api."+cluster).With(service)) // a Service with the API's Name tag
		w.createTargetGroup(vpc, "k8s-shop-front-1", baseTags("k8s-shop-front-1").With(service))
		ours := w.createLoadBalancer("api-1", subnets, nil, baseTags("api."+cluster))
		w.createListener(ours, w.createTargetGroup(vpc, "tcp-1", baseTags("tcp-1")))
		w.settle()

		state := w.observe()
		var got []string
		for _, l := range topology.Of[topology.LoadBalancer](state.Topology) {
			got = append(got, l.AWSName)
		}
		for _, g := range topology.Of[topology.TargetGroup](state.Topology) {
			got = append(got, g.Name)
		}
		for _, l := range topology.Of[topology.Listener](state.Topology) {
			got = append(got, l.Ref().String())
		}
		if diff := cmp.Diff([]string{"api-1", "tcp-1", "listener/api." + cluster + ":443"}, got); diff != "" {
			t.Error(diff)
		}
	})
}

// kops creates a new revision of a load balancer if AWS cannot update the existing one.
func TestNewestLoadBalancerRevisionIsObserved(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		w.createInternetGateway(vpc, baseTags(cluster))
		subnets := []string{w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster))}
		targets := w.createTargetGroup(vpc, "tcp-1", baseTags("tcp-1"))
		w.createListener(w.createLoadBalancer("api-old", subnets, nil, baseTags("api."+cluster)), targets)
		w.createLoadBalancer("api-new", subnets, nil, baseTags("api."+cluster).With(topology.Tags{"kops.k8s.io/revision": "1767225600"}))
		w.settle()
		state := w.observe()
		balancers := topology.Of[topology.LoadBalancer](state.Topology)
		if len(balancers) != 1 || balancers[0].AWSName != "api-new" {
			t.Errorf("load balancers = %v, want only api-new", balancers)
		}
		if listeners := topology.Of[topology.Listener](state.Topology); len(listeners) > 0 {
			t.Errorf("listeners = %v, want none: they belong to the old load balancer", listeners)
		}
		if len(state.Leftovers) != 1 || !strings.Contains(state.Leftovers[0].Reason, "1767225600") {
			t.Errorf("leftovers = %v, want one whose reason names the newer revision", state.Leftovers)
		}
	})
}

// ELB returns the tags of at most 20 resources per call.
func TestTagsOfManyTargetGroupsAreRead(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	for n := range 25 {
		name := fmt.Sprintf("tcp-%02d", n)
		w.createTargetGroup(vpc, name, baseTags(name))
	}
	if groups := topology.Of[topology.TargetGroup](w.observe().Topology); len(groups) != 25 {
		t.Errorf("got %d target groups, want 25", len(groups))
	}
}

func TestATargetGroupThatIsDeletedDuringAnObservationHidesNoOther(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.createTargetGroup(vpc, "tcp-1", baseTags("tcp-1"))
	service := w.createTargetGroup(vpc, "k8s-shop-front-1", topology.Tags{"kubernetes.io/service-name": "shop/front"})

	var deletion sync.Once
	w.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
		if c.Service == "elasticloadbalancing" && c.Operation == "DescribeTags" {
			deletion.Do(func() {
				if _, err := w.ELB.DeleteTargetGroup(t.Context(), &elb.DeleteTargetGroupInput{TargetGroupArn: &service}); err != nil {
					t.Error(err)
				}
			})
		}
		return awssim.Proceed
	})

	if groups := topology.Of[topology.TargetGroup](w.observe().Topology); len(groups) != 1 || groups[0].Name != "tcp-1" {
		t.Errorf("target groups = %v, want tcp-1", groups)
	}
}

func TestSharedListingShowsWhatWasJustCreatedAndSavesCalls(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	for n := range 60 {
		name := fmt.Sprintf("other-%02d", n)
		w.createTargetGroup(vpc, name, topology.BaseTags("other.example.com", name))
	}
	balancers := discovery.NewBalancers()
	observe := func() (groups, calls int) {
		before := w.calls.Total()
		state := w.observe(func(s *discovery.Scope) { s.Balancers = balancers })
		return len(topology.Of[topology.TargetGroup](state.Topology)), w.calls.Total() - before
	}
	_, first := observe()
	if _, second := observe(); first-second != 3 {
		t.Errorf("got %d calls and then %d, want the 3 for the other cluster's tags saved", first, second)
	}
	w.createTargetGroup(vpc, "tcp-1", baseTags("tcp-1"))
	if groups, _ := observe(); groups != 1 {
		t.Errorf("got %d target groups, want the new one", groups)
	}
}

// An external target group says nothing about the API. If it counted, its health check would close the quorum gate.
func TestHealthOnlyObservationTellsOwnTargetGroupsFromExternalOnes(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	before := w.observe()
	group := topology.ControlPlaneGroups(before.Topology)[0]

	vpc := before.Bindings[topology.VPC{Name: cluster}.Ref()]
	external := w.createTargetGroup(vpc, "ingress", topology.Tags{"team": "shop"})
	must[*autoscaling.AttachLoadBalancerTargetGroupsOutput](w)(w.AutoScaling.AttachLoadBalancerTargetGroups(t.Context(),
		&autoscaling.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &group.Name, TargetGroupARNs: []string{external}}))

	for _, healthOnly := range []bool{false, true} {
		state := w.observe(func(s *discovery.Scope) { s.HealthOnly = healthOnly })
		observed, _ := topology.Find[topology.AutoScalingGroup](state.Topology, group.Ref())
		if got := actual.BalancersOf(observed); !slices.Equal(got, group.TargetGroups) {
			t.Errorf("with HealthOnly = %t, the group's balancers are %v, want %v", healthOnly, got, group.TargetGroups)
		}
	}
}
