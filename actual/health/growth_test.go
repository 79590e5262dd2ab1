package health

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// growingCluster is what AWS shows of a control plane. Each member has a group, an instance and a volume of its own name.
type growingCluster struct {
	actual.Reader
	live      actual.Resources
	want      []topology.Resource
	launch    actual.Launch
	launchErr error
}

func (c *growingCluster) ControlPlane(context.Context, topology.Topology, topology.Bindings) (actual.Resources, error) {
	return c.live, nil
}

func (c *growingCluster) LastLaunch(context.Context, string) (actual.Launch, error) {
	return c.launch, c.launchErr
}

func (c *growingCluster) StatusChecks(context.Context, ...string) map[string]actual.StatusCheck {
	return nil
}

func volumeOf(member string) topology.Ref { return topology.Volume{Name: member}.Ref() }

// newGrowingCluster returns a cluster whose member a has run for a week. The first instances of b and c are booting.
func newGrowingCluster() *growingCluster {
	c := &growingCluster{launch: actual.Launch{Total: 1, IsTotalKnown: true}}
	c.live.Groups = map[string]actual.Group{}
	c.live.Instances = map[string]actual.Instance{}
	c.live.Volumes = map[topology.Ref]actual.Volume{}

	for _, name := range []string{"a", "b", "c"} {
		c.want = append(c.want,
			topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane, Zones: []string{name}},
			topology.Volume{Name: name, EtcdCluster: "main", Member: name, Zone: name},
		)
		c.live.Groups[name] = actual.Group{Instances: []actual.GroupInstance{{ID: name, Lifecycle: "InService", Health: "Healthy"}}}
		c.live.Instances[name] = actual.Instance{ID: name}

		volume := actual.Volume{ID: name, Created: noon, Tags: topology.Tags{"k8s.io/etcd/main": name + "/a,b,c"}}
		if name == "a" {
			volume.Created = noon.AddDate(0, 0, -7)
			volume.Attachments = []actual.Attachment{{Instance: name, State: "attached", Since: volume.Created}}
		}
		c.live.Volumes[volumeOf(name)] = volume
	}
	return c
}

func (c *growingCluster) removeNewInstances() {
	delete(c.live.Instances, "b")
	delete(c.live.Instances, "c")
}

func (c *growingCluster) removeNewVolumes() {
	delete(c.live.Volumes, volumeOf("b"))
	delete(c.live.Volumes, volumeOf("c"))
}

func TestALostProbeDuringGrowth(t *testing.T) {
	cases := []struct {
		name   string
		change func(*growingCluster)
		after  time.Duration
		want   State
	}{
		{
			name: "members whose first instances boot are no dead voters",
			want: Unknown,
		},
		{
			name: "members that have never had an instance are no dead voters",
			change: func(c *growingCluster) {
				c.removeNewInstances()
				c.launch.Total = 0
			},
			want: Unknown,
		},
		{
			name: "members that only the manifests have are no dead voters",
			change: func(c *growingCluster) {
				c.removeNewInstances()
				c.removeNewVolumes()
				c.live.Volumes[volumeOf("a")].Tags["k8s.io/etcd/main"] = "a/a"
			},
			want: Unknown,
		},
		{
			name:   "members whose volumes were deleted are down",
			change: (*growingCluster).removeNewVolumes,
			want:   Down,
		},
		{
			name:   "new members that have lost their instances are down",
			change: (*growingCluster).removeNewInstances,
			want:   Down,
		},
		{
			name:   "new members whose second instances boot are down",
			change: func(c *growingCluster) { c.launch.Total = 2 },
			want:   Down,
		},
		{
			name:   "a new member that has been ready is down without its volume",
			change: func(c *growingCluster) { c.live.Instances["b"] = actual.Instance{ID: "b", HasReadyAfterTag: true} },
			want:   Down,
		},
		{
			name:   "the loss of the only voter is a loss of quorum",
			change: func(c *growingCluster) { delete(c.live.Instances, "a") },
			want:   Down,
		},
		{
			name:   "members that were there from the start are voters",
			change: func(c *growingCluster) { c.live.Volumes[volumeOf("a")].Attachments[0].Since = noon.Add(time.Second) },
			want:   Down,
		},
		{
			name:   "a part of the scaling activities proves nothing",
			change: func(c *growingCluster) { c.launch.IsTotalKnown = false },
			want:   Down,
		},
		{
			name:   "scaling activities that cannot be read prove nothing",
			change: func(c *growingCluster) { c.launchErr = errors.New("throttled") },
			want:   Down,
		},
		{
			name:  "an old volume may have been used",
			after: 25 * time.Hour,
			want:  Down,
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			cluster := newGrowingCluster()
			if tc.change != nil {
				tc.change(cluster)
			}
			want, err := topology.New(cluster.want...)
			if err != nil {
				t.Fatal(err)
			}

			observer := actual.Observer{AWS: cluster, Now: func() time.Time { return noon.Add(tc.after) }}
			seen := observer.Observe(t.Context(), actual.Request{State: actual.State{Topology: want}, Want: want})
			report := Assess(seen, Settings{CanProbeEtcd: true}, Report{})

			if report.State != tc.want {
				t.Errorf("health is %s, want %s", describe(report), tc.want)
			}
		})
	}
}
