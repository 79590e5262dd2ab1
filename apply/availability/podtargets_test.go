package availability

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

const front = "shop/Deployment/front"

// A podTarget is a ready pod of front. Its state is empty until it is registered.
type podTarget struct {
	instance string
	state    actual.TargetState
}

// observeFront returns three Ready workers, a, b and c, with a load balancer whose ip targets are these pods.
func observeFront(replicas int, owed Owed, pods ...podTarget) Observation {
	var in input.Cluster
	in.Limits.Owed = owed
	in.Kubernetes.Replicas = map[string]int{front: replicas}
	in.Kubernetes.Nodes.ByInstance = map[string]kube.Node{}
	for _, id := range []string{"a", "b", "c"} {
		in.Instances = append(in.Instances, topology.Instance{ID: id, Group: nodes, Role: topology.Worker, State: "running", Healthy: true, Lifecycle: "InService"})
		in.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: "node-" + id, Ready: true, Schedulable: true}
	}

	balancer := actual.Balancer{Ref: shop, TargetsPods: true}
	for i, pod := range pods {
		address := netip.MustParseAddr(fmt.Sprint("10.0.0.", i+1))
		in.Kubernetes.Pods = append(in.Kubernetes.Pods, kube.Pod{Workload: front, Node: "node-" + pod.instance, Address: address, Ready: true})
		if pod.state != "" {
			balancer.Addresses = append(balancer.Addresses, actual.AddressTarget{Address: address, State: pod.state})
		}
	}
	in.Balancers = in.LocateTargets([]actual.Balancer{balancer})

	now := Observe(in)
	now.Groups = groups{nodes: sized(3).withMaxUnavailable(0).shrinkingTo(1)} // so that the number of nodes holds none back
	return now
}

func TestAPodServesOnceItsTargetIsHealthy(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		pods     []podTarget
		leaving  []string
		// want is a part of the wait, and missing has the nodes that the outcome check blames.
		want    string
		missing []string
	}{
		"one node leaves a complete load balancer": {replicas: 3, pods: []podTarget{{"a", healthy}, {"b", healthy}, {"c", healthy}}, leaving: []string{"a"}},
		"with all its pods":                        {replicas: 3, pods: []podTarget{{"a", healthy}, {"a", healthy}, {"c", healthy}}, leaving: []string{"a"}},
		"but not two nodes": {
			replicas: 3, pods: []podTarget{{"a", healthy}, {"b", healthy}, {"c", healthy}}, leaving: []string{"a", "b"}, want: "would have 1",
		},
		"nor the last": {replicas: 3, pods: []podTarget{{"a", healthy}, {"a", healthy}, {"a", healthy}}, leaving: []string{"a"}, want: "no healthy target"},
		"the next waits for the health check of a ready pod": {
			replicas: 3, pods: []podTarget{{"a", healthy}, {"c", healthy}, {"c", initial}}, leaving: []string{"a"}, want: "needs 3", missing: []string{"c"},
		},
		"and for its registration": {
			replicas: 3, pods: []podTarget{{"a", healthy}, {"b", healthy}, {"c", ""}}, leaving: []string{"a"}, want: "needs 3", missing: []string{"c"},
		},
		"fewer replicas are owed fewer targets": {replicas: 2, pods: []podTarget{{"a", healthy}, {"b", healthy}}, leaving: []string{"a"}},
		"a controller that registers nothing":   {replicas: 3, pods: []podTarget{{"b", ""}, {"c", ""}}, leaving: []string{"a"}, missing: []string{"b", "c"}},
	} {
		owed := Owed{shop: {Targets: 3, Workloads: []string{front}}}
		now := observeFront(c.replicas, owed, c.pods...)

		if got := Allow(now, owed, c.leaving); got.IsSet() != (c.want != "") || !strings.Contains(got.String(), c.want) {
			t.Errorf("%s: Allow() = %q, want %q", name, got, c.want)
		}
		if got := now.ListFailing(now.Balancers[0], owed); !slices.Equal(got, c.missing) {
			t.Errorf("%s: ListFailing() = %v, want %v", name, got, c.missing)
		}
	}
}

func TestALoadBalancerIsOwedEachOfItsPods(t *testing.T) {
	pods := slices.Repeat([]podTarget{{"a", healthy}}, 5)

	got := UpdateOwed(nil, observeFront(5, nil, pods...))[shop]

	if got.Targets != 5 || !slices.Equal(got.Workloads, []string{front}) {
		t.Errorf("got %+v, want 5 targets of %s", got, front)
	}
}
