package topology_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

// Launch templates do not assign etcd members. An instance boots from kops's files and attaches any matching volumes in its zone.
func TestEtcdVolumesAreAssignedToGroupsByAttachmentAndZone(t *testing.T) {
	group := func(name, zone string) topology.Resource {
		return topology.AutoScalingGroup{Name: name, Role: topology.ControlPlane, Zones: []string{zone}}
	}
	volume := func(etcd, member, zone string) topology.Resource {
		return topology.Volume{Name: member + "." + etcd, EtcdCluster: etcd, Member: member, Zone: zone}
	}
	retired := topology.Volume{Name: "old.main", EtcdCluster: "main", Member: "old", Zone: "1a", Tags: topology.Tags{topology.TagRetired: "2026-11-21T04:00:00Z"}}
	for name, c := range map[string]struct {
		in         []topology.Resource
		attachedTo map[string]string // volume → group
		want       map[string][]string
	}{
		"one group in each zone": {
			[]topology.Resource{
				group("x", "1a"), group("y", "1b"), volume("main", "a", "1a"), volume("events", "a", "1a"), volume("main", "b", "1b"), volume("events", "b", "1b"),
				retired, topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, Zones: []string{"1a"}}, topology.Volume{Name: "data", Zone: "1a"},
			}, nil,
			map[string][]string{"x": {"a.events", "a.main"}, "y": {"b.events", "b.main"}},
		},
		"two groups in a zone, which took each other's volume": {
			[]topology.Resource{group("x", "1a"), group("y", "1a"), volume("main", "a", "1a"), volume("main", "b", "1a")},
			map[string]string{"a.main": "y", "b.main": "x"},
			map[string][]string{"x": {"b.main"}, "y": {"a.main"}},
		},
		"two groups in a zone, one of them without an instance": {
			[]topology.Resource{group("x", "1a"), group("y", "1a"), volume("main", "a", "1a"), volume("main", "b", "1a")},
			map[string]string{"b.main": "x"},
			map[string][]string{"x": {"b.main"}, "y": {"a.main"}},
		},
		"a volume in a zone without a group": {[]topology.Resource{group("x", "1a"), volume("main", "b", "1b")}, nil, map[string][]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			all, err := topology.New(c.in...)
			if err != nil {
				t.Fatal(err)
			}
			got := map[string][]string{}
			for group, volumes := range topology.EtcdVolumesByGroup(all, func(v topology.Volume) topology.Ref {
				if c.attachedTo[v.Name] == "" {
					return topology.Ref{}
				}
				return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: c.attachedTo[v.Name]}
			}) {
				for _, v := range volumes {
					got[group.Name] = append(got[group.Name], v.Name)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("volumes by group (-want +got):\n%s", diff)
			}
		})
	}
}
