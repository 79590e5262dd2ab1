package availability

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestObserveDescribesAWorker(t *testing.T) {
	inService := topology.Instance{Group: nodes, Role: topology.Worker, State: "running", Lifecycle: "InService", Healthy: true}
	changed := func(change func(*topology.Instance)) topology.Instance {
		instance := inService
		change(&instance)
		return instance
	}

	for _, tc := range []struct {
		name     string
		instance topology.Instance
		node     kube.Node
		noAccess bool
		want     Worker
	}{
		{name: "it is Ready with its node", instance: inService, node: kube.Node{Ready: true}, want: ready(nodes)},
		{name: "it is not Ready before it has joined", instance: inService, want: Worker{Group: nodes}},
		{name: "without Kubernetes it only has to be in service", instance: inService, noAccess: true, want: ready(nodes)},
		{
			name:     "so does a bastion",
			instance: changed(func(i *topology.Instance) { i.Role = topology.Bastion }),
			want:     ready(nodes),
		},
		{
			name:     "an instance that Auto Scaling is about to replace is not Ready",
			instance: changed(func(i *topology.Instance) { i.Healthy = false }),
			node:     kube.Node{Ready: true},
			want:     Worker{Group: nodes, Protected: true},
		},
		{
			name:     "Quorate's cordon is a drain",
			instance: inService,
			node:     kube.Node{Ready: true, Draining: time.Unix(1, 0)},
			want:     draining(nodes),
		},
		{
			name:     "an operator's cordon is not",
			instance: inService,
			node:     kube.Node{Ready: true, PriorCordon: kube.Unschedulable},
			want:     Worker{Group: nodes, Ready: true, Cordoned: true},
		},
		{
			name:     "a node that an autoscaler removes counts as cordoned",
			instance: inService,
			node:     kube.Node{Ready: true, Deleting: true},
			want:     Worker{Group: nodes, Ready: true, Cordoned: true},
		},
		{
			name:     "a detached instance still belongs to its group",
			instance: topology.Instance{Detached: nodes, Role: topology.Worker, State: "running"},
			node:     kube.Node{Ready: true},
			want:     Worker{Group: nodes, Ready: true, Detached: true, Protected: true},
		},
		{
			name:     "an instance that is terminating is left out",
			instance: changed(func(i *topology.Instance) { i.Lifecycle = "Terminating:Wait" }),
			node:     kube.Node{Ready: true},
		},
		{
			name:     "so is one in the warm pool",
			instance: changed(func(i *topology.Instance) { i.Lifecycle = "Warmed:Running" }),
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var in input.Cluster
			tc.instance.ID = "i-1"
			in.Instances = []topology.Instance{tc.instance}
			if !tc.noAccess {
				in.Kubernetes.Nodes.ByInstance = map[string]kube.Node{"i-1": tc.node, "i-other": {Ready: true}}
			}

			if diff := cmp.Diff(tc.want, Observe(in).Workers["i-1"]); diff != "" {
				t.Errorf("worker (-want +got):\n%s", diff)
			}
		})
	}
}

func TestObserveDescribesAGroup(t *testing.T) {
	type group = topology.AutoScalingGroup

	for _, tc := range []struct {
		name         string
		have, wanted group
		isDeleted    bool
		desired      int
		surge        groupstatus.Surge
		// capacity is what the rollout began with.
		capacity int
		settings topology.RollingUpdate
		want     Group
	}{
		{
			name:    "it wants the size that an autoscaler has chosen",
			have:    group{Min: 1, Max: 9},
			wanted:  group{Min: 1, Max: 9},
			desired: 4,
			want:    Group{Size: 4, Wanted: 4, MaxUnavailable: 1},
		},
		{
			name:     "a surge is no part of its size",
			have:     group{Min: 4, Max: 4},
			wanted:   group{Min: 4, Max: 4},
			desired:  5,
			surge:    groupstatus.Surge{Size: 4, Count: 1, Max: 4},
			settings: topology.RollingUpdate{MaxSurge: topology.Count{N: 1}},
			want:     Group{Size: 4, Wanted: 4},
		},
		{
			name:     "a launch that an autoscaler has canceled is",
			have:     group{Min: 1, Max: 9},
			wanted:   group{Min: 1, Max: 9},
			desired:  3,
			capacity: 4,
			want:     Group{Size: 4, Wanted: 4, MaxUnavailable: 1},
		},
		{
			name:     "a lower maxSize lowers what it wants",
			have:     group{Min: 4, Max: 4},
			wanted:   group{Min: 2, Max: 2},
			desired:  4,
			settings: topology.RollingUpdate{MaxUnavailable: topology.Count{N: 50, Percent: true}},
			want:     Group{Size: 4, Wanted: 2, MaxUnavailable: 2},
		},
		{
			name:      "it wants nothing if it is deleted",
			have:      group{Min: 4, Max: 4},
			isDeleted: true,
			desired:   4,
			want:      Group{Size: 4, MaxUnavailable: 1},
		},
		{
			name:   "its load balancers are those of the manifests",
			wanted: group{TargetGroups: []topology.Ref{shop}},
			want:   Group{MaxUnavailable: 1, Balancers: []topology.Ref{shop}},
		},
		{
			name: "Auto Scaling balances its zones",
			have: group{Zones: []string{"a", "b"}},
			want: Group{MaxUnavailable: 1, Zones: []string{"a", "b"}},
		},
		{
			name: "it does not while AZRebalance is suspended",
			have: group{Zones: []string{"a", "b"}, SuspendedProcesses: []string{"AZRebalance"}},
			want: Group{MaxUnavailable: 1},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.have.Name, tc.wanted.Name = nodes.Name, nodes.Name

			var in input.Cluster
			in.Topology = topologyOf(t, tc.have)
			if !tc.isDeleted {
				in.Want = topologyOf(t, tc.wanted)
			}
			in.Facts.Desired = map[topology.Ref]int{nodes: tc.desired}
			in.Facts.Marks = map[topology.Ref]groupstatus.Marks{nodes: {Surge: tc.surge}}
			in.Limits.Groups = map[topology.Ref]input.GroupLimits{nodes: {Capacity: tc.capacity}}
			in.Rolling = map[topology.Ref]topology.RollingUpdate{nodes: tc.settings}

			if diff := cmp.Diff(tc.want, Observe(in).Groups[nodes]); diff != "" {
				t.Errorf("group (-want +got):\n%s", diff)
			}
		})
	}
}

// topologyOf returns a topology with one group. What the group refers to does not matter here.
func topologyOf(t *testing.T, group topology.AutoScalingGroup) topology.Topology {
	t.Helper()

	cluster, err := topology.New(group)
	if err != nil {
		t.Fatal(err)
	}
	return cluster
}

func TestObserveFindsThePodsThatTargetsFollow(t *testing.T) {
	const port, workload = 30080, "shop/Deployment/web"

	labels := map[string]string{"app": "web"}
	service := kube.Service{Namespace: "shop", Selector: labels, NodePorts: []int{port}}
	on := func(node string) kube.Pod {
		return kube.Pod{Name: "shop/web-" + node, Node: node, Workload: workload, Labels: labels, Ready: true}
	}
	listening := func(node string, port int) kube.Pod {
		pod := on(node)
		pod.HostPorts = []int{port}
		return pod
	}

	for _, tc := range []struct {
		name                string
		services            []kube.Service
		pods                []kube.Pod
		replicas            map[string]int
		wantPods, wantNodes int
	}{
		{name: "an ordinary Service follows none", pods: []kube.Pod{on("a"), on("b")}},
		{
			name:     "a Local Service follows those that it selects",
			services: []kube.Service{service},
			pods:     []kube.Pod{on("a"), on("b"), {Name: "shop/db", Node: "c", Labels: map[string]string{"app": "db"}, Ready: true}},
			wantPods: 2, wantNodes: 2,
		},
		{
			name:     "a Local Service of another load balancer does not matter",
			services: []kube.Service{{Namespace: "shop", Selector: labels, NodePorts: []int{port + 1}}},
			pods:     []kube.Pod{on("a")},
		},
		{
			name:     "a Service selects no pod of another namespace",
			services: []kube.Service{{Namespace: "admin", Selector: labels, NodePorts: []int{port}}},
			pods:     []kube.Pod{on("a")},
		},
		{
			name:     "a Service without a selector selects none",
			services: []kube.Service{{Namespace: "shop", NodePorts: []int{port}}},
			pods:     []kube.Pod{on("a")},
		},
		{
			name:     "pods that share a node make one target",
			services: []kube.Service{service},
			pods:     []kube.Pod{on("a"), on("a"), on("b")},
			wantPods: 3, wantNodes: 2,
		},
		{
			name:     "a replica that is yet to be created may get a node of its own",
			services: []kube.Service{service},
			pods:     []kube.Pod{on("a")},
			replicas: map[string]int{workload: 2},
			wantPods: 2, wantNodes: 2,
		},
		{
			name:     "a pod beyond the replicas does not count",
			services: []kube.Service{service},
			pods:     []kube.Pod{on("a"), on("b")},
			replicas: map[string]int{workload: 1},
			wantPods: 1, wantNodes: 1,
		},
		{
			name:     "it follows pods that listen at its port of their nodes",
			pods:     []kube.Pod{listening("a", port), listening("b", port)},
			wantPods: 2, wantNodes: 2,
		},
		{name: "another hostPort does not matter", pods: []kube.Pod{listening("a", 9100)}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var in input.Cluster
			in.Balancers = []actual.Balancer{{Ref: shop, Ports: []int{port}}}
			in.Kubernetes = actual.Kubernetes{LocalServices: tc.services, Pods: tc.pods, Replicas: tc.replicas}

			got := Observe(in).Balancers[0]

			if got.Pods != tc.wantPods {
				t.Errorf("Pods = %d, want %d", got.Pods, tc.wantPods)
			}
			if got.MaxTargets != tc.wantNodes {
				t.Errorf("MaxTargets = %d, want %d", got.MaxTargets, tc.wantNodes)
			}
		})
	}
}

func TestObserveLeavesOutALoadBalancerInIgnoreHealth(t *testing.T) {
	var in input.Cluster
	in.Balancers = []actual.Balancer{{Ref: topology.Given("arn:aws:elasticloadbalancing:us-east-1:1:targetgroup/admin/1")}, {Ref: shop}}
	in.Rolling = map[topology.Ref]topology.RollingUpdate{nodes: {IgnoreHealth: []string{"load-balancer/admin"}}}

	want := []Balancer{{Balancer: actual.Balancer{Ref: shop}}}
	if diff := cmp.Diff(want, Observe(in).Balancers); diff != "" {
		t.Errorf("load balancers (-want +got):\n%s", diff)
	}
}
