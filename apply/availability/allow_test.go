package availability

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

var (
	nodes   = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	renamed = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "renamed"}
	batch   = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "batch"}
	shop    = topology.Given("shop")
)

type (
	groups  = map[topology.Ref]Group
	workers = map[string]Worker
	targets = map[string]actual.TargetState
)

const (
	healthy   = actual.TargetHealthy
	unhealthy = actual.TargetUnhealthy
	initial   = actual.TargetState("initial")
)

// sized returns a worker group that keeps its size, and has a maxUnavailable of zero.
func sized(size int, balancers ...topology.Ref) Group {
	return Group{Role: topology.Worker, Size: size, Wanted: size, Balancers: balancers}
}

func (g Group) shrinkingTo(wanted int) Group {
	g.Wanted = wanted
	return g
}

func (g Group) withMaxUnavailable(count int) Group {
	g.MaxUnavailable = count
	return g
}

func ready(group topology.Ref) Worker    { return Worker{Group: group, Ready: true} }
func draining(group topology.Ref) Worker { return Worker{Group: group, Ready: true, Draining: true} }

// attached returns the load balancer shop, attached to groups.
func attached(states targets, to ...topology.Ref) []Balancer {
	return []Balancer{{Balancer: actual.Balancer{Ref: shop, Targets: states, Groups: to}}}
}

// ofService returns the load balancer shop, with which a controller registers the nodes.
func ofService(states targets) []Balancer { return attached(states) }

// local returns the load balancer of a Service with externalTrafficPolicy: Local, whose pods each have a node of their own.
func local(pods int, states targets) []Balancer {
	return []Balancer{{Balancer: actual.Balancer{Ref: shop, Targets: states}, Pods: pods, MaxTargets: pods}}
}

func unreadable(to ...topology.Ref) []Balancer {
	return []Balancer{{Balancer: actual.Balancer{Ref: shop, Groups: to, Err: errors.New("throttled")}}}
}

// An allowCase is one question to Allow. The workers may leave unless want is set.
type allowCase struct {
	name      string
	groups    groups
	workers   workers
	balancers []Balancer
	// owed, neverHealthy and served are what has been recorded for shop.
	owed         int
	neverHealthy []topology.Ref
	served       []string
	leaving      []string
	emptying     confirm.Request

	want     condition.MessageID
	wantText string
}

func runAllowCases(t *testing.T, cases []allowCase) {
	t.Helper()

	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			now := Observation{Groups: tc.groups, Workers: tc.workers, Balancers: tc.balancers, Emptying: tc.emptying}
			leaving := slices.Clone(tc.leaving)

			got := Allow(now, Owed{shop: {Targets: tc.owed, NeverHealthy: tc.neverHealthy, Served: tc.served}}, leaving)

			if got.MessageID != tc.want {
				t.Errorf("Allow() = %q (%s), want %q", got.MessageID, got, tc.want)
			}
			if !strings.Contains(got.String(), tc.wantText) {
				t.Errorf("Allow() = %q, want it to contain %q", got, tc.wantText)
			}
			if !slices.Equal(leaving, tc.leaving) {
				t.Errorf("Allow changed its argument to %q", leaving)
			}
		})
	}
}

func TestAGroupKeepsItsReadyNodes(t *testing.T) {
	runAllowCases(t, []allowCase{
		{
			name:     "a group at its size can spare no node",
			groups:   groups{nodes: sized(2)},
			workers:  workers{"a": ready(nodes), "b": ready(nodes)},
			leaving:  []string{"a"},
			want:     condition.NodesNeeded,
			wantText: "needs 2 Ready, schedulable nodes and would have 1",
		},
		{
			name:    "a Ready surge frees one node",
			groups:  groups{nodes: sized(2)},
			workers: workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes)},
			leaving: []string{"a"},
		},
		{
			name:     "it does not free two, and the wait names the last",
			groups:   groups{nodes: sized(2)},
			workers:  workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes)},
			leaving:  []string{"a", "b"},
			want:     condition.NodesNeeded,
			wantText: "instance b stays",
		},
		{
			name:    "a surge that is not Ready frees nothing",
			groups:  groups{nodes: sized(1)},
			workers: workers{"a": ready(nodes), "new": {Group: nodes}},
			leaving: []string{"a"},
			want:    condition.NodesNeeded,
		},
		{
			name:    "maxUnavailable frees a node",
			groups:  groups{nodes: sized(2).withMaxUnavailable(1)},
			workers: workers{"a": ready(nodes), "b": ready(nodes)},
			leaving: []string{"a"},
		},
		{
			name:    "a node that is draining uses up maxUnavailable",
			groups:  groups{nodes: sized(2).withMaxUnavailable(1)},
			workers: workers{"a": ready(nodes), "b": draining(nodes)},
			leaving: []string{"a"},
			want:    condition.NodesNeeded,
		},
		{
			name:     "so does one that an operator has cordoned, and the wait says so",
			groups:   groups{nodes: sized(2).withMaxUnavailable(1)},
			workers:  workers{"a": ready(nodes), "b": {Group: nodes, Ready: true, Cordoned: true}},
			leaving:  []string{"a"},
			want:     condition.NodesNeeded,
			wantText: "the node of b is cordoned",
		},
		{
			name:    "the nodes of another group do not count",
			groups:  groups{nodes: sized(1), batch: sized(1)},
			workers: workers{"a": ready(nodes), "x": ready(batch), "y": ready(batch)},
			leaving: []string{"a"},
			want:    condition.NodesNeeded,
		},
		{
			name:    "a node that is not Ready leaves a group that is short",
			groups:  groups{nodes: sized(3)},
			workers: workers{"a": {Group: nodes}, "b": ready(nodes)},
			leaving: []string{"a"},
		},
		{
			name:    "a drain that has begun continues in a group that is short",
			groups:  groups{nodes: sized(3)},
			workers: workers{"a": draining(nodes), "b": ready(nodes)},
			leaving: []string{"a"},
		},
		{
			name:    "a scale-down frees the nodes that are no longer wanted",
			groups:  groups{nodes: sized(3).shrinkingTo(1)},
			workers: workers{"a": ready(nodes), "b": ready(nodes), "c": ready(nodes)},
			leaving: []string{"a", "b"},
		},
		{
			name:    "a scale-down does not keep a broken node instead of a Ready one",
			groups:  groups{nodes: sized(2).shrinkingTo(1)},
			workers: workers{"a": ready(nodes), "b": {Group: nodes}},
			leaving: []string{"a"},
			want:    condition.NodesNeeded,
		},
		{
			name:    "an instance that is terminating has nothing to lose",
			groups:  groups{nodes: sized(2)},
			workers: workers{"b": ready(nodes)},
			leaving: []string{"a"},
		},
		{
			name:    "it does not take another with it",
			groups:  groups{nodes: sized(2)},
			workers: workers{"b": ready(nodes)},
			leaving: []string{"b", "a"},
			want:    condition.NodesNeeded,
		},
		{
			name:      "a load balancer that is down frees no node",
			groups:    groups{nodes: sized(2, shop)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes)},
			balancers: attached(targets{"a": unhealthy, "b": unhealthy}, nodes),
			leaving:   []string{"a"},
			want:      condition.NodesNeeded,
		},
	})
}

func TestALoadBalancerKeepsWhatItIsOwed(t *testing.T) {
	two := groups{nodes: sized(2, shop)}
	surged := workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes)}

	runAllowCases(t, []allowCase{
		{
			name:      "a healthy new target frees an old one",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": healthy, "new": healthy}, nodes),
			owed:      2,
			leaving:   []string{"a"},
		},
		{
			name:      "a Ready node that is unhealthy as a target frees none",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": healthy, "new": unhealthy}, nodes),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
			wantText:  "needs 2 healthy targets and would have 1; new is unhealthy",
		},
		{
			name:      "the load balancer of a Service is owed the same",
			groups:    groups{nodes: sized(2)},
			workers:   surged,
			balancers: ofService(targets{"a": healthy, "b": healthy}),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "without a record it is owed what it has",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": healthy, "new": unhealthy}, nodes),
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "one target that was unhealthy from the start does not turn the check off",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": unhealthy, "new": unhealthy}, nodes),
			owed:      1,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "nor does it hold up the others",
			groups:    groups{nodes: sized(2), batch: sized(1)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes), "x": ready(batch)},
			balancers: ofService(targets{"a": healthy, "b": healthy, "new": healthy, "x": unhealthy}),
			owed:      2,
			leaving:   []string{"a"},
		},
		{
			name:      "a target that is not healthy leaves a load balancer that is short",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": unhealthy, "new": unhealthy}, nodes),
			owed:      2,
			leaving:   []string{"b"},
		},
		{
			name:      "maxUnavailable frees a target",
			groups:    groups{nodes: sized(2, shop).withMaxUnavailable(1)},
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": healthy, "new": unhealthy}, nodes),
			owed:      2,
			leaving:   []string{"a"},
		},
		{
			name:      "it does not free the next, while the first has no healthy successor",
			groups:    groups{nodes: sized(2, shop).withMaxUnavailable(1)},
			workers:   workers{"b": ready(nodes), "new": ready(nodes)},
			balancers: attached(targets{"b": healthy, "new": unhealthy}, nodes),
			owed:      2,
			leaving:   []string{"b"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "a cordoned node does not count, although its controller has yet to deregister it",
			groups:    groups{nodes: sized(2)},
			workers:   workers{"a": ready(nodes), "b": draining(nodes), "new": ready(nodes), "newer": ready(nodes)},
			balancers: ofService(targets{"a": healthy, "b": healthy, "new": healthy, "newer": initial}),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "the instance of another cluster does not count",
			groups:    two,
			workers:   surged,
			balancers: attached(targets{"a": healthy, "b": healthy, "foreign": healthy}, nodes),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:    "each of its load balancers must agree",
			groups:  two,
			workers: surged,
			balancers: append(
				attached(targets{"a": healthy, "b": healthy, "new": healthy}, nodes),
				Balancer{Balancer: actual.Balancer{Ref: topology.Given("admin"), Targets: targets{"a": healthy, "b": healthy}}},
			),
			leaving:  []string{"a"},
			want:     condition.TargetsNeeded,
			wantText: "load balancer admin",
		},
		{
			name:      "after a revert, a worker that is registered again does not count until it is healthy",
			groups:    groups{nodes: sized(1, shop)},
			workers:   workers{"returned": ready(nodes), "new": ready(nodes)},
			balancers: attached(targets{"returned": initial, "new": healthy}, nodes),
			owed:      1,
			leaving:   []string{"new"},
			want:      condition.TargetsNeeded,
			wantText:  "returned is initial",
		},
		{
			name:      "a scale-down lowers what is owed",
			groups:    groups{nodes: sized(3, shop).shrinkingTo(1)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes), "c": ready(nodes)},
			balancers: attached(targets{"a": healthy, "b": healthy, "c": healthy}, nodes),
			owed:      3,
			leaving:   []string{"a", "b"},
		},
		{
			name:      "a scale-down does not keep an unhealthy target instead of a healthy one",
			groups:    groups{nodes: sized(2, shop).shrinkingTo(1)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes)},
			balancers: attached(targets{"a": healthy, "b": unhealthy}, nodes),
			owed:      1,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
	})
}

func TestOnlyASuccessorFreesANodeThatHasServed(t *testing.T) {
	blueAndGreen := groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2)}
	both := workers{"a": ready(nodes), "b": ready(nodes), "x": ready(renamed), "y": ready(renamed)}
	notReady := workers{"a": {Group: nodes}, "b": ready(nodes), "x": ready(renamed), "y": ready(renamed)}
	surged := workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes), "x": ready(batch)}

	runAllowCases(t, []allowCase{
		{
			name:      "a Ready node stays in a short load balancer, although it fails its check just now",
			groups:    blueAndGreen,
			workers:   both,
			balancers: ofService(targets{"a": unhealthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			owed:      2,
			served:    []string{"a", "b"},
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "it leaves once the load balancer has what it is owed",
			groups:    blueAndGreen,
			workers:   both,
			balancers: ofService(targets{"a": unhealthy, "b": healthy, "x": healthy, "y": unhealthy}),
			owed:      2,
			served:    []string{"a", "b"},
			leaving:   []string{"a"},
		},
		{
			name:      "it leaves if it is not Ready",
			groups:    blueAndGreen,
			workers:   notReady,
			balancers: ofService(targets{"a": unhealthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			owed:      2,
			served:    []string{"a", "b"},
			leaving:   []string{"a"},
		},
		{
			name:      "a healthy successor frees a node, whatever another group lacks",
			groups:    groups{nodes: sized(2), batch: sized(1)},
			workers:   surged,
			balancers: ofService(targets{"a": healthy, "b": healthy, "new": healthy, "x": unhealthy}),
			owed:      3,
			leaving:   []string{"a"},
		},
		{
			name:      "a surge in a zone that the load balancer lacks does not keep the old nodes for ever",
			groups:    groups{nodes: sized(2)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes)},
			balancers: ofService(targets{"a": healthy, "b": healthy, "new": actual.TargetUnused}),
			owed:      2,
			leaving:   []string{"a"},
		},
		{
			name:      "but it never frees the last target",
			groups:    groups{nodes: sized(1)},
			workers:   workers{"a": ready(nodes), "new": ready(nodes)},
			balancers: ofService(targets{"a": healthy, "new": actual.TargetUnused}),
			owed:      1,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
	})
}

func TestListFailing(t *testing.T) {
	withHosts := func(balancers []Balancer, id string) []Balancer {
		balancers[0].Hosts = map[string]bool{id: true}
		return balancers
	}

	for name, tc := range map[string]struct {
		balancers []Balancer
		owed      int
		want      []string
	}{
		"a node is unhealthy":               {balancers: ofService(targets{"a": healthy, "b": unhealthy}), owed: 2, want: []string{"b"}},
		"a node is not registered":          {balancers: attached(targets{"a": healthy}, nodes), owed: 2, want: []string{"b"}},
		"a node is in a zone that it lacks": {balancers: ofService(targets{"a": healthy, "b": actual.TargetUnused}), owed: 2},
		"only the pod's node should serve":  {balancers: withHosts(local(1, targets{"a": unhealthy, "b": unhealthy}), "b"), owed: 1, want: []string{"b"}},
	} {
		now := Observation{Groups: groups{nodes: sized(2)}, Workers: workers{"a": ready(nodes), "b": ready(nodes)}}
		if got := now.ListFailing(tc.balancers[0], Owed{shop: {Targets: tc.owed}}); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestALoadBalancerIsOwedItsTargetsAcrossGroups(t *testing.T) {
	bothNames := workers{"a": ready(nodes), "b": ready(nodes), "x": ready(renamed), "y": ready(renamed)}
	twoGroups := workers{"a": ready(nodes), "b": ready(nodes), "x": ready(batch), "y": ready(batch)}
	threeGroups := workers{"a": ready(nodes), "b": ready(nodes), "x": ready(renamed), "y": ready(renamed), "p": ready(batch), "q": ready(batch)}

	runAllowCases(t, []allowCase{
		{
			name:      "a renamed group stays while its successor is unhealthy",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2, shop)},
			workers:   bothNames,
			balancers: attached(targets{"a": healthy, "b": healthy, "x": unhealthy, "y": unhealthy}, nodes, renamed),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "it also stays while its successor does not exist yet",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: {Role: topology.Worker, Wanted: 2, Balancers: []topology.Ref{shop}}},
			workers:   workers{"a": ready(nodes), "b": ready(nodes)},
			balancers: attached(targets{"a": healthy, "b": healthy}, nodes),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "it leaves once its successor is healthy",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2, shop)},
			workers:   bothNames,
			balancers: attached(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy}, nodes, renamed),
			owed:      4,
			leaving:   []string{"a", "b"},
		},
		{
			name:      "a renamed group stays while its successor is unhealthy for a Service",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2)},
			workers:   bothNames,
			balancers: ofService(targets{"a": healthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "it leaves once its successor is healthy for the Service",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2)},
			workers:   bothNames,
			balancers: ofService(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy}),
			owed:      4,
			leaving:   []string{"a", "b"},
		},
		{
			name:      "a group is deleted with a load balancer that no other group gets",
			groups:    groups{nodes: sized(2).shrinkingTo(0), batch: sized(2)},
			workers:   twoGroups,
			balancers: attached(targets{"a": healthy, "b": healthy}, nodes),
			owed:      2,
			leaving:   []string{"a", "b"},
			emptying:  confirm.Request{ID: "targets-1", Value: "targets-1"},
			want:      condition.BalancersEmptied,
		},
		{
			name:      "and someone has confirmed that",
			groups:    groups{nodes: sized(2).shrinkingTo(0), batch: sized(2)},
			workers:   twoGroups,
			balancers: attached(targets{"a": healthy, "b": healthy}, nodes),
			owed:      2,
			leaving:   []string{"a", "b"},
			emptying:  confirm.Request{ID: "targets-1", Confirmed: true},
		},
		{
			name:      "groups that share a load balancer share its maxUnavailable",
			groups:    groups{nodes: sized(2, shop).withMaxUnavailable(1), batch: sized(2, shop).withMaxUnavailable(1)},
			workers:   workers{"a": ready(nodes), "b": ready(nodes), "x": draining(batch), "y": ready(batch)},
			balancers: attached(targets{"a": healthy, "b": healthy, "x": actual.TargetDraining, "y": healthy}, nodes, batch),
			owed:      4,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:         "a scale-down of the one group that runs a Service's DaemonSet lowers what is owed",
			groups:       groups{nodes: sized(2).shrinkingTo(1), batch: sized(2)},
			workers:      twoGroups,
			balancers:    ofService(targets{"a": healthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			owed:         2,
			neverHealthy: []topology.Ref{batch},
			leaving:      []string{"a"},
		},
		{
			name:         "the deletion of that group waits for a successor",
			groups:       groups{nodes: sized(2).shrinkingTo(0), batch: sized(2)},
			workers:      twoGroups,
			balancers:    ofService(targets{"a": healthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			owed:         2,
			neverHealthy: []topology.Ref{batch},
			leaving:      []string{"a"},
			want:         condition.TargetsNeeded,
		},
		{
			name:         "that group is renamed beside one that does not run the DaemonSet",
			groups:       groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2), batch: sized(2)},
			workers:      threeGroups,
			balancers:    ofService(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy, "p": unhealthy, "q": unhealthy}),
			owed:         2,
			neverHealthy: []topology.Ref{batch},
			leaving:      []string{"a", "b"},
		},
		{
			name:      "one of two groups that run the DaemonSet is deleted",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2), batch: sized(2)},
			workers:   threeGroups,
			balancers: ofService(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy, "p": unhealthy, "q": unhealthy}),
			leaving:   []string{"a", "b"},
		},
		{
			name:      "a group is renamed although another has had an unhealthy target all along",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2), batch: sized(2)},
			workers:   threeGroups,
			balancers: ofService(targets{"a": healthy, "b": healthy, "x": healthy, "y": healthy, "p": healthy, "q": unhealthy}),
			owed:      3,
			leaving:   []string{"a", "b"},
		},
		{
			name:      "a Service is still owed the last target that another group has lost",
			groups:    groups{nodes: sized(1).withMaxUnavailable(1), batch: sized(1).withMaxUnavailable(1)},
			workers:   workers{"a": ready(nodes), "new": ready(batch)},
			balancers: ofService(targets{"a": healthy, "new": unhealthy}),
			owed:      2,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:         "a group that does not run the DaemonSet rolls freely",
			groups:       groups{nodes: sized(2), batch: sized(2).withMaxUnavailable(1)},
			workers:      twoGroups,
			balancers:    ofService(targets{"a": healthy, "b": unhealthy, "x": unhealthy, "y": unhealthy}),
			owed:         2,
			neverHealthy: []topology.Ref{batch},
			leaving:      []string{"x"},
		},
	})
}

// The group can always spare its nodes here, so only the load balancer decides.
func TestTargetsThatFollowPodsLeaveOneAtATime(t *testing.T) {
	three := groups{nodes: sized(3)}
	surged := workers{"a": ready(nodes), "b": ready(nodes), "c": ready(nodes), "new": ready(nodes), "newer": ready(nodes)}
	oneDraining := workers{"a": draining(nodes), "b": ready(nodes), "c": ready(nodes), "new": ready(nodes), "newer": ready(nodes)}

	runAllowCases(t, []allowCase{
		{
			name:      "the node of a single replica leaves",
			groups:    three,
			workers:   surged,
			balancers: local(1, targets{"a": healthy, "b": unhealthy, "new": unhealthy}),
			owed:      1,
			leaving:   []string{"a"},
		},
		{
			name:      "one of two leaves, although no new node is healthy",
			groups:    three,
			workers:   surged,
			balancers: local(2, targets{"a": healthy, "b": healthy, "new": unhealthy}),
			owed:      2,
			leaving:   []string{"a"},
		},
		{
			name:      "the other of two stays",
			groups:    three,
			workers:   oneDraining,
			balancers: local(2, targets{"a": healthy, "b": healthy, "new": unhealthy}),
			owed:      2,
			leaving:   []string{"b"},
			want:      condition.TargetsNeeded,
			wantText:  "would have no healthy target",
		},
		{
			name:      "maxUnavailable never frees the last",
			groups:    groups{nodes: sized(3).withMaxUnavailable(3)},
			workers:   surged,
			balancers: local(2, targets{"a": healthy, "b": healthy}),
			owed:      2,
			leaving:   []string{"a", "b"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "a node that runs both pods stays",
			groups:    three,
			workers:   surged,
			balancers: []Balancer{{Balancer: actual.Balancer{Ref: shop, Targets: targets{"a": healthy}}, Pods: 2, MaxTargets: 1}},
			owed:      1,
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
			wantText:  "move one of its pods to another node first",
		},
		{
			name:      "one of three leaves",
			groups:    three,
			workers:   surged,
			balancers: local(3, targets{"a": healthy, "b": healthy, "c": healthy}),
			owed:      3,
			leaving:   []string{"a"},
		},
		{
			name:      "two of three do not leave together",
			groups:    three,
			workers:   surged,
			balancers: local(3, targets{"a": healthy, "b": healthy, "c": healthy}),
			owed:      3,
			leaving:   []string{"a", "b"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "they do if maxUnavailable allows it",
			groups:    groups{nodes: sized(3).withMaxUnavailable(2)},
			workers:   surged,
			balancers: local(3, targets{"a": healthy, "b": healthy, "c": healthy}),
			owed:      3,
			leaving:   []string{"a", "b"},
		},
		{
			name:      "the second of three waits until the count has returned",
			groups:    three,
			workers:   oneDraining,
			balancers: local(3, targets{"a": unhealthy, "b": healthy, "c": healthy, "new": initial}),
			owed:      3,
			leaving:   []string{"b"},
			want:      condition.TargetsNeeded,
			wantText:  "needs 3 healthy targets and would have 1",
		},
		{
			name:      "it also waits while the first is still a healthy target",
			groups:    three,
			workers:   oneDraining,
			balancers: local(3, targets{"a": healthy, "b": healthy, "c": healthy, "new": healthy}),
			owed:      3,
			leaving:   []string{"b"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "it leaves once the pod of the first is healthy elsewhere",
			groups:    three,
			workers:   oneDraining,
			balancers: local(3, targets{"a": actual.TargetDraining, "b": healthy, "c": healthy, "new": healthy}),
			owed:      3,
			leaving:   []string{"b"},
		},
		{
			name:      "fewer replicas lower what is owed",
			groups:    three,
			workers:   surged,
			balancers: local(2, targets{"a": healthy, "b": healthy, "c": unhealthy}),
			owed:      3,
			leaving:   []string{"a"},
		},
		{
			name:      "so do pods that have come to share a node",
			groups:    three,
			workers:   surged,
			balancers: []Balancer{{Balancer: actual.Balancer{Ref: shop, Targets: targets{"a": healthy, "new": healthy}}, Pods: 3, MaxTargets: 2}},
			owed:      3,
			leaving:   []string{"a"},
		},
	})
}

func TestALoadBalancerThatCannotBeReadKeepsItsNodes(t *testing.T) {
	spare := groups{nodes: sized(1).withMaxUnavailable(1)}

	runAllowCases(t, []allowCase{
		{
			name:      "a Ready node may be its last target",
			groups:    spare,
			workers:   workers{"a": ready(nodes)},
			balancers: unreadable(nodes),
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
			wantText:  "cannot be read: throttled",
		},
		{
			name:      "that of a Service may have any node",
			groups:    spare,
			workers:   workers{"a": ready(nodes)},
			balancers: unreadable(),
			leaving:   []string{"a"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "that of another group holds up nothing",
			groups:    spare,
			workers:   workers{"a": ready(nodes)},
			balancers: unreadable(batch),
			leaving:   []string{"a"},
		},
		{
			name:      "a node that is not Ready leaves",
			groups:    spare,
			workers:   workers{"a": {Group: nodes}, "b": ready(nodes)},
			balancers: unreadable(nodes),
			leaving:   []string{"a"},
		},
		{
			name:      "a drain that has begun continues",
			groups:    spare,
			workers:   workers{"a": draining(nodes)},
			balancers: unreadable(nodes),
			leaving:   []string{"a"},
		},
	})
}

func TestNoWorkerLeavesIfAutoScalingWouldThenEndAnother(t *testing.T) {
	zoned := func(size int) groups {
		return groups{nodes: {Size: size, Wanted: size, MaxUnavailable: 1, Zones: []string{"a", "b"}}}
	}
	in := func(zone string) Worker { return Worker{Group: nodes, Zone: zone, Ready: true} }
	protected := Worker{Group: nodes, Zone: "a", Ready: true, Protected: true}
	detached := Worker{Group: nodes, Zone: "a", Ready: true, Detached: true}

	runAllowCases(t, []allowCase{
		{
			name:    "a worker leaves the larger zone",
			groups:  zoned(2),
			workers: workers{"a1": in("a"), "a2": in("a"), "b1": in("b")},
			leaving: []string{"a1"},
		},
		{
			name:    "a difference of one is balanced",
			groups:  zoned(3),
			workers: workers{"a1": in("a"), "a2": in("a"), "b1": in("b"), "b2": in("b")},
			leaving: []string{"b1"},
		},
		{
			name:     "it does not leave its zone two short",
			groups:   zoned(2),
			workers:  workers{"a1": in("a"), "a2": in("a"), "b1": in("b")},
			leaving:  []string{"b1"},
			want:     condition.ZonesUnbalanced,
			wantText: "until a1 has scale-in protection",
		},
		{
			name:    "it does if all of the larger zone are protected",
			groups:  zoned(2),
			workers: workers{"a1": protected, "a2": protected, "b1": in("b")},
			leaving: []string{"b1"},
		},
		{
			name:     "one without protection is enough to keep it",
			groups:   zoned(2),
			workers:  workers{"a1": protected, "a2": in("a"), "b1": in("b")},
			leaving:  []string{"b1"},
			want:     condition.ZonesUnbalanced,
			wantText: "until a2 has",
		},
		{
			name:    "it leaves a group that does not rebalance",
			groups:  groups{nodes: sized(2)},
			workers: workers{"a1": in("a"), "a2": in("a"), "b1": in("b")},
			leaving: []string{"b1"},
		},
		{
			name:    "it leaves if its successor will fill the zone",
			groups:  zoned(3),
			workers: workers{"a1": in("a"), "a2": in("a"), "b1": in("b")},
			leaving: []string{"b1"},
		},
		{
			name:    "a detached instance is in no zone of the group",
			groups:  zoned(1),
			workers: workers{"a1": in("a"), "a2": detached, "b1": in("b")},
			leaving: []string{"b1"},
		},
		{
			name:    "so its termination changes no balance",
			groups:  zoned(2),
			workers: workers{"a1": in("a"), "a2": in("a"), "a3": detached},
			leaving: []string{"a3"},
		},
	})
}

func TestFailingTargetsDoNotKeepEachOtherInService(t *testing.T) {
	old := ready(nodes)
	old.IsOld = true
	draining := old
	draining.Draining = true
	oldGreen := ready(renamed)
	oldGreen.IsOld = true
	oneAtATime := sized(2)
	oneAtATime.MaxUnavailable = 1

	reverted := workers{"a": old, "b": old, "new": ready(nodes)}
	afterSurge := targets{"a": unhealthy, "b": unhealthy, "new": healthy}
	cases := []allowCase{
		{name: "a revert has surged by one", workers: reverted, balancers: ofService(afterSurge)},
		{name: "the other old node has never served", workers: reverted, balancers: ofService(afterSurge), served: []string{"a"}},
		{
			name:      "the successor fails too",
			workers:   reverted,
			balancers: ofService(targets{"a": unhealthy, "b": unhealthy, "new": unhealthy}),
			served:    []string{"a", "b", "new"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "the successor stands in for another already",
			workers:   workers{"a": old, "b": draining, "new": ready(nodes), "newer": ready(nodes)},
			balancers: ofService(targets{"a": unhealthy, "b": unhealthy, "new": healthy, "newer": unhealthy}),
			want:      condition.TargetsNeeded,
		},
		{
			name:      "a healthy target does not count on a failing one",
			workers:   reverted,
			balancers: ofService(targets{"a": healthy, "b": unhealthy, "new": healthy}),
			want:      condition.TargetsNeeded,
		},
		{
			name:      "without a surge, and while another group fails too",
			groups:    groups{nodes: oneAtATime, batch: sized(2)},
			workers:   workers{"a": old, "b": old, "x": ready(batch), "y": ready(batch)},
			balancers: ofService(targets{"a": unhealthy, "b": unhealthy, "x": unhealthy, "y": unhealthy}),
			owed:      4,
		},
		{
			name:      "the revert also shrinks the group",
			groups:    groups{nodes: sized(2).shrinkingTo(1)},
			workers:   workers{"a": old, "b": old},
			balancers: ofService(targets{"a": unhealthy, "b": unhealthy}),
		},
		{
			name:      "a deleted group does not count on the failing targets of its successor",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(2)},
			workers:   workers{"a": old, "b": old, "x": oldGreen, "y": oldGreen},
			balancers: ofService(targets{"a": unhealthy, "b": healthy, "x": unhealthy, "y": unhealthy}),
			served:    []string{"a", "b", "x", "y"},
			want:      condition.TargetsNeeded,
		},
		{
			name:      "nor on one of its own that has never served",
			groups:    groups{nodes: sized(2).shrinkingTo(0), renamed: sized(1)},
			workers:   workers{"a": old, "b": old, "x": ready(renamed)},
			balancers: ofService(targets{"a": unhealthy, "b": unhealthy, "x": unhealthy}),
			served:    []string{"a"},
			want:      condition.TargetsNeeded,
		},
	}

	for i, c := range cases {
		if c.groups == nil {
			c.groups = groups{nodes: sized(2)}
		}
		if c.served == nil {
			c.served = []string{"a", "b"}
		}
		c.owed, c.leaving = max(2, c.owed), []string{"a"}
		cases[i] = c
	}
	runAllowCases(t, cases)
}
