package render

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestAvailabilityWhileEtcdGrows(t *testing.T) {
	volume := func(members ...string) topology.Resource {
		return topology.Volume{Name: "a", EtcdCluster: "main", Member: "a", Members: members, Ownership: topology.Owned}
	}
	spec := func(count string) topology.Resource {
		return topology.StoreFile{
			Path:      "backups/etcd/main/control/etcd-cluster-spec",
			Content:   `{"memberCount": ` + count + `}`,
			Ownership: topology.Owned,
		}
	}

	cases := []struct {
		name     string
		from, to topology.Resource
		want     string
	}{
		{
			name: "one member loses its leader when a second is added",
			from: volume("a"),
			to:   volume("a", "b", "c"),
			want: "etcd has no leader",
		},
		{
			name: "it does so too if only the count is left to write",
			from: spec("1"),
			to:   spec("3"),
			want: "etcd has no leader",
		},
		{
			name: "three members are a majority of four",
			from: spec("3"),
			to:   spec("5"),
			want: "No downtime is expected.",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			plan := planOf(t, []topology.Resource{tc.from}, []topology.Resource{tc.to})

			if got := plan.availabilityLine(); !strings.Contains(got, tc.want) {
				t.Errorf("availability is %q, want %q", got, tc.want)
			}
		})
	}
}

func TestAvailabilityWhileEtcdIsUpgraded(t *testing.T) {
	cases := []struct {
		name    string
		version string
		want    string
	}{
		{
			name:    "a node leaves the load balancer before its members stop",
			version: "3.5.31",
			want:    "No API downtime is expected.",
		},
		{
			name:    "etcd-manager restarts members whose API servers are in use",
			version: "3.6.12",
			want:    "Some API requests may time out",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			plan := planOf(t, stored("{}", "3.5.31"), stored("{}", tc.version))
			plan.Rollout.Stages = []Stage{{Margins: []Margin{{Voters: 3, Majority: 2, During: 2}}}}

			if got := plan.availabilityLine(); !strings.Contains(got, tc.want) {
				t.Errorf("availability is %q, want %q", got, tc.want)
			}
		})
	}
}
