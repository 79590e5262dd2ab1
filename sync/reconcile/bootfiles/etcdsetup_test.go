package bootfiles

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

func TestOnlyAnotherEtcdVersionRollsAnAdoptedControlPlane(t *testing.T) {
	const wantedSpec = `{"etcdVersion": "3.6.5"}`
	template := topology.LaunchTemplate{Name: "control-plane"}
	group := topology.AutoScalingGroup{
		Name:           "control-plane",
		LaunchTemplate: template.Ref(),
		Template:       template.Digest(),
		BootFiles:      []topology.BootFile{{Path: "manifests/etcd/main-a.yaml", Content: "kind: Pod"}},
	}
	withSpec := func(spec string) topology.Topology {
		file := topology.StoreFile{Path: "backups/etcd/main/control/etcd-cluster-spec", Content: spec}
		resources, err := topology.New(template, group, file)
		if err != nil {
			t.Fatal(err)
		}
		return resources
	}

	for storedSpec, wantRoll := range map[string]bool{
		wantedSpec:                  false,
		`{"etcdVersion": "3.5.31"}`: true,
		`{"etcdVers`:                false,
		`{}`:                        false,
		``:                          false,
	} {
		planned, err := withEtcdSetupHashes(withSpec(wantedSpec), actual.State{Topology: withSpec(storedSpec)})
		if err != nil {
			t.Fatal(err)
		}

		plannedGroup, _ := topology.Find[topology.AutoScalingGroup](planned, group.Ref())
		if rolls := plannedGroup.Template != group.Template; rolls != wantRoll {
			t.Errorf("with %q in the state store, the group rolls: %t, want %t", storedSpec, rolls, wantRoll)
		}
	}
}
