package order

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestOrderWithANewEtcdRelease(t *testing.T) {
	installing := func(zone, release string) topology.AutoScalingGroup {
		group := controlPlane(zone)
		group.BootFiles = []topology.BootFile{{Path: "manifests/etcd/main.yaml", Content: "mountPath: /opt/etcd-v" + release}}
		return group
	}

	cases := []struct {
		name      string
		release   string
		unhealthy string
		want      string
	}{
		{
			name:    "the leading etcd-manager gets a new release last",
			release: "3.6.12",
			want:    "master-c master-b master-a",
		},
		{
			name:    "without a new release the leader of etcd is last",
			release: "3.6.5",
			want:    "master-a master-c master-b",
		},
		{
			name:      "an unhealthy node is still first",
			release:   "3.6.12",
			unhealthy: "no volume",
			want:      "master-a master-c master-b",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			var plan diff.Plan
			for _, zone := range []string{"a", "b", "c"} {
				roll := change(diff.Roll, installing(zone, "3.6.5"))
				roll.Want = installing(zone, tc.release)
				plan.Changes = append(plan.Changes, roll)
			}
			status := Status{
				controlPlane("a").Ref(): {LeadsEtcdManager: true, Unhealthy: tc.unhealthy},
				controlPlane("b").Ref(): {LedEtcdClusters: []string{"main"}},
			}

			if got := strings.Join(rolloutOrder(Steps(plan, status)), " "); got != tc.want {
				t.Errorf("rollout order = %s, want %s", got, tc.want)
			}
		})
	}
}
