package actual

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestLocateTargetsFindsOnlyTheClustersOwn(t *testing.T) {
	var seen Observation
	seen.Instances = []topology.Instance{
		{ID: "secondary", State: "running", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.7/32")}},
		{ID: "delegated", State: "running", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.1.16/28")}},
		{ID: "gone", State: "terminated", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.2.1/32")}},
	}
	seen.Kubernetes.Nodes.ByInstance = map[string]kube.Node{"overlay": {Name: "node"}}
	seen.Kubernetes.Pods = []kube.Pod{{Workload: "front", Node: "node", Address: netip.MustParseAddr("100.96.0.4"), Ready: true}}

	balancer := Balancer{TargetsPods: true}
	for address, state := range map[string]TargetState{
		"10.0.0.7":   TargetDraining,
		"10.0.1.17":  TargetHealthy,
		"10.0.1.18":  TargetUnhealthy,
		"10.0.2.1":   TargetHealthy,
		"10.0.9.9":   TargetHealthy,
		"100.96.0.4": TargetHealthy,
	} {
		balancer.Addresses = append(balancer.Addresses, AddressTarget{Address: netip.MustParseAddr(address), State: state})
	}

	got := seen.LocateTargets([]Balancer{balancer})[0]

	if diff := cmp.Diff(map[string]TargetState{"delegated": TargetUnhealthy, "overlay": TargetHealthy}, got.Targets); diff != "" {
		t.Errorf("Targets (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string]int{"delegated": 1, "overlay": 1}, got.HealthyPods); diff != "" {
		t.Errorf("HealthyPods (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"front"}, got.Workloads); diff != "" {
		t.Errorf("Workloads (-want +got):\n%s", diff)
	}
}
