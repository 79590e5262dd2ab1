package bootfiles

import (
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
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

func TestAVersionThatAnotherToolWroteOutdatesNoControlPlaneInstance(t *testing.T) {
	manifest := topology.BootFile{Path: "manifests/etcd/main-a.yaml", Content: "kind: Pod"}
	currentSetup := hashSetup(map[string]string{manifest.Path: manifest.Content})

	for name, tc := range map[string]struct {
		running   topology.LaunchTemplate
		wantSetup string
	}{
		"an instance with the hash keeps it": {
			running:   topology.LaunchTemplate{Name: "a", EtcdSetup: currentSetup},
			wantSetup: currentSetup,
		},
		"an instance with the hash and other tags keeps it": {
			running:   topology.LaunchTemplate{Name: "a", EtcdSetup: currentSetup, Tags: topology.Tags{"team": "shop"}},
			wantSetup: currentSetup,
		},
		"an instance without the hash gets none": {
			running: topology.LaunchTemplate{Name: "a"},
		},
		"an instance with the hash of a reverted setup returns to the version without one": {
			running: topology.LaunchTemplate{Name: "a", EtcdSetup: "reverted"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			latest := topology.LaunchTemplate{Name: "a"}
			group := topology.AutoScalingGroup{
				Name:           "a",
				LaunchTemplate: latest.Ref(),
				Template:       latest.Digest(),
				BootFiles:      []topology.BootFile{manifest},
			}
			resources, err := topology.New(latest, group)
			if err != nil {
				t.Fatal(err)
			}

			instance := topology.Instance{ID: "i-1", Group: group.Ref(), Template: tc.running.Digest()}
			state := actual.State{Topology: resources, Instances: []topology.Instance{instance}}
			state.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{latest.Ref(): {
				"1": {Content: tc.running, Digest: tc.running.Digest()},
				"2": {Content: latest, Digest: latest.Digest()},
			}}

			planned, err := withEtcdSetupHashes(resources, state)
			if err != nil {
				t.Fatal(err)
			}

			got, _ := topology.Find[topology.LaunchTemplate](planned, latest.Ref())
			if got.EtcdSetup != tc.wantSetup {
				t.Errorf("the template has the hash %q, want %q", got.EtcdSetup, tc.wantSetup)
			}
		})
	}
}
