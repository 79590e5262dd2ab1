package availability

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/topology"
)

func TestUpdateOwedKeepsTheMostHealthyTargets(t *testing.T) {
	for _, tc := range []struct {
		name         string
		balancers    []Balancer
		before, want Owed
	}{
		{
			name:      "the first observation counts the healthy targets of all groups",
			balancers: ofService(targets{"a": healthy, "b": unhealthy, "x": healthy}),
			want:      Owed{shop: {Targets: 2}},
		},
		{
			name:      "a target that recovers is owed from then on",
			balancers: ofService(targets{"a": healthy, "b": healthy, "x": healthy}),
			before:    Owed{shop: {Targets: 2}},
			want:      Owed{shop: {Targets: 3}},
		},
		{
			name:      "a target that is lost is still owed",
			balancers: ofService(targets{"a": healthy}),
			before:    Owed{shop: {Targets: 3}},
			want:      Owed{shop: {Targets: 3}},
		},
		{
			name:      "a surge does not stand in for the broken target of another group",
			balancers: ofService(targets{"a": healthy, "b": healthy, "new": healthy, "x": unhealthy}),
			before:    Owed{shop: {Targets: 2}},
			want:      Owed{shop: {Targets: 2}},
		},
		{
			name:      "the instance of another cluster is not owed",
			balancers: ofService(targets{"a": healthy, "foreign": healthy}),
			want:      Owed{shop: {Targets: 1, NeverHealthy: []topology.Ref{batch}}},
		},
		{
			name:      "a group is expected to serve from its first healthy target on",
			balancers: ofService(targets{"a": healthy, "x": healthy}),
			before:    Owed{shop: {Targets: 1, NeverHealthy: []topology.Ref{batch}}},
			want:      Owed{shop: {Targets: 2}},
		},
		{
			name:      "a load balancer without a healthy target gets no entry",
			balancers: ofService(targets{"a": unhealthy}),
			want:      Owed{},
		},
		{
			name:      "one that cannot be read keeps its entry",
			balancers: unreadable(),
			before:    Owed{shop: {Targets: 3}},
			want:      Owed{shop: {Targets: 3}},
		},
		{
			name:   "so does one that has not been observed",
			before: Owed{shop: {Targets: 3}},
			want:   Owed{shop: {Targets: 3}},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := Observation{
				Groups:    groups{nodes: sized(2), batch: sized(1)},
				Workers:   workers{"a": ready(nodes), "b": ready(nodes), "new": ready(nodes), "x": ready(batch)},
				Balancers: tc.balancers,
			}
			before := maps.Clone(tc.before)

			if diff := cmp.Diff(tc.want, UpdateOwed(before, now), cmpopts.IgnoreFields(input.Owed{}, "Served")); diff != "" {
				t.Errorf("UpdateOwed() (-want +got):\n%s", diff)
			}
			if !cmp.Equal(before, tc.before) {
				t.Errorf("UpdateOwed changed its argument to %v", before)
			}
		})
	}
}

func TestWhichGroupsServeALoadBalancer(t *testing.T) {
	for _, tc := range []struct {
		name         string
		balancer     []Balancer
		owed         int
		neverHealthy []topology.Ref
		want         map[topology.Ref]bool
	}{
		{
			name:     "only those with a healthy target do",
			balancer: ofService(targets{"a": healthy, "b": healthy, "x": unhealthy}),
			owed:     2,
			want:     map[topology.Ref]bool{nodes: true},
		},
		{
			name:     "all with a target may, once a healthy one is missing",
			balancer: ofService(targets{"a": healthy, "b": unhealthy, "x": unhealthy}),
			owed:     2,
			want:     map[topology.Ref]bool{nodes: true, batch: true},
		},
		{
			name:         "one that has never had a healthy target does not, even then",
			balancer:     ofService(targets{"a": healthy, "b": unhealthy, "x": unhealthy}),
			owed:         2,
			neverHealthy: []topology.Ref{batch},
			want:         map[topology.Ref]bool{nodes: true},
		},
		{
			name:     "an attached group does after its last target has left",
			balancer: attached(nil, nodes),
			owed:     2,
			want:     map[topology.Ref]bool{nodes: true},
		},
		{
			name:     "none does if it never had a healthy target",
			balancer: attached(targets{"a": unhealthy}, nodes),
			want:     map[topology.Ref]bool{},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := Observation{
				Groups:  groups{nodes: sized(2), batch: sized(1)},
				Workers: workers{"a": ready(nodes), "b": ready(nodes), "x": ready(batch)},
			}

			if diff := cmp.Diff(tc.want, now.ListServing(tc.balancer[0], Owed{shop: {Targets: tc.owed, NeverHealthy: tc.neverHealthy}})); diff != "" {
				t.Errorf("ListServing() (-want +got):\n%s", diff)
			}
		})
	}
}

func TestUpdateOwedRemembersTheRunningNodesThatHaveServed(t *testing.T) {
	now := Observation{
		Groups:    groups{nodes: sized(3)},
		Workers:   workers{"failing": ready(nodes), "new": ready(nodes), "never": ready(nodes)},
		Balancers: ofService(targets{"failing": unhealthy, "new": healthy, "never": unhealthy}),
	}

	got := UpdateOwed(Owed{shop: {Targets: 2, Served: []string{"failing", "gone"}}}, now)
	if diff := cmp.Diff([]string{"failing", "new"}, got[shop].Served); diff != "" {
		t.Error(diff)
	}
}
