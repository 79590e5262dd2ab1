package health

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

func blackhole(instances ...string) change {
	return func(o *evidence) {
		o.Routes.Blackholes = []actual.Blackhole{{
			Table:       "rtb-1",
			Destination: "0.0.0.0/0",
			Target:      "nat-1",
			IsOwned:     true,
			Instances:   instances,
		}}
	}
}

func TestABlackholeDegradesTheClusterOfItsNodes(t *testing.T) {
	unread := func(o *evidence) { o.Routes.IsUnread = true }
	noAccess := func(o *evidence) { o.NoKubernetesAccess = true }

	cases := []struct {
		name              string
		before, changes   []change
		want              string
		wantWithoutRoutes string
	}{
		{
			name:              "its nodes are ready",
			changes:           []change{blackhole("a", "w1")},
			want:              "Degraded RouteBlackhole",
			wantWithoutRoutes: "Healthy",
		},
		{
			name:              "the table is not the cluster's",
			changes:           []change{blackhole("w1"), func(o *evidence) { o.Routes.Blackholes[0].IsOwned = false }},
			want:              "Degraded ForeignRouteBlackhole",
			wantWithoutRoutes: "Healthy",
		},
		{
			name:              "it comes before the worker that it may have broken",
			changes:           []change{blackhole("w1"), notReady("w1")},
			want:              "Degraded RouteBlackhole WorkerDown",
			wantWithoutRoutes: "Degraded WorkerDown",
		},
		{
			name: "only a bastion depends on it",
			changes: []change{blackhole("bastion"), func(o *evidence) {
				o.Instances = append(o.Instances, topology.Instance{ID: "bastion", Role: topology.Bastion, State: "running"})
			}},
			want:              "Healthy",
			wantWithoutRoutes: "Healthy",
		},
		{
			name:              "it needs no access to Kubernetes",
			before:            []change{noAccess},
			changes:           []change{blackhole("w1"), noAccess},
			want:              "Degraded RouteBlackhole HealthNoAccess",
			wantWithoutRoutes: "Unknown expected HealthNoAccess",
		},
		{
			name:              "a failed read does not end it",
			before:            []change{blackhole("w1")},
			changes:           []change{unread},
			want:              "Degraded RouteBlackhole",
			wantWithoutRoutes: "Healthy",
		},
		{
			name:              "a working route ends it",
			before:            []change{blackhole("w1")},
			want:              "Healthy",
			wantWithoutRoutes: "Healthy",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			report := assessAfter(assessAfter(Report{}, tc.before...), tc.changes...)

			if got := describe(report); got != tc.want {
				t.Errorf("health is %q, want %q", got, tc.want)
			}
			if got := describe(report.WithoutRoutes()); got != tc.wantWithoutRoutes {
				t.Errorf("without routes, health is %q, want %q", got, tc.wantWithoutRoutes)
			}
		})
	}
}
