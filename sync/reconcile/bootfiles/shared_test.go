package bootfiles

import (
	"cmp"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

func TestSharedBootFilesRollTheirReaders(t *testing.T) {
	const (
		channels = "manifests/channels/kops-channels.yaml"
		sidecar  = "manifests/static/kube-apiserver-healthcheck.yaml"
	)
	template := topology.LaunchTemplate{Name: "a"}
	rolledOut := topology.LaunchTemplate{Name: "a", EtcdSetup: hashSetup(map[string]string{channels: "new"})}

	// The wanted file and the wanted spec are "new". So are the stored ones, unless a case says otherwise.
	for name, tc := range map[string]struct {
		role       topology.Role
		path       string
		file, spec string
		bootedWith string
		written    topology.LaunchTemplate
		rolls      bool
	}{
		"an adopted cluster keeps its template": {},
		"a commit changes the static pod": {
			file:  "old",
			spec:  "old",
			rolls: true,
		},
		"a commit changes something else": {
			spec: "old",
		},
		"a damaged file is only written again": {
			file: "old",
		},
		"the file is written, and the group awaits its turn": {
			bootedWith: "old",
			rolls:      true,
		},
		"a revert spares the instance that was not replaced": {
			file:       "old",
			spec:       "old",
			bootedWith: "new",
		},
		"a written template stays wanted": {
			written: rolledOut,
			rolls:   true,
		},
		"an addon is read at run time": {
			path: "addons/a/b.yaml",
			file: "old",
			spec: "old",
		},
		"an unknown file rolls the control plane": {
			path:  "future/file",
			file:  "old",
			spec:  "old",
			rolls: true,
		},
		"workers do not read the static pod": {
			role: topology.Worker,
			file: "old",
			spec: "old",
		},
		"API servers read what their configuration names": {
			role:  topology.APIServer,
			path:  sidecar,
			file:  "old",
			spec:  "old",
			rolls: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{
				Name:           "a",
				Role:           cmp.Or(tc.role, topology.ControlPlane),
				LaunchTemplate: template.Ref(),
				Template:       template.Digest(),
				BootFiles:      []topology.BootFile{{Path: "igconfig/role/a/nodeupconfig.yaml", Content: "path: " + sidecar}},
			}
			cluster := func(file, spec string) topology.Topology {
				resources, err := topology.New(template, group,
					topology.StoreFile{Path: cmp.Or(tc.path, channels), Content: cmp.Or(file, "new")},
					topology.StoreFile{Path: "cluster-completed.spec", Content: cmp.Or(spec, "new")},
				)
				if err != nil {
					t.Fatal(err)
				}
				return resources
			}

			instance := topology.Instance{ID: "i-1", Group: group.Ref(), Template: group.Template}
			if tc.bootedWith != "" {
				instance.BootedWith = topology.SharedBootFiles{channels: tc.bootedWith}.Digest()
			}
			state := actual.State{Topology: cluster(tc.file, tc.spec), Instances: []topology.Instance{instance}}
			state.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{
				template.Ref(): {"2": {Digest: tc.written.Digest()}},
			}

			planned, err := withEtcdSetupHashes(cluster("new", "new"), state)
			if err != nil {
				t.Fatal(err)
			}

			got, _ := topology.Find[topology.AutoScalingGroup](planned, group.Ref())
			if rolls := got.Template != instance.Template; rolls != tc.rolls {
				t.Errorf("the group rolls: %t, want %t", rolls, tc.rolls)
			}
		})
	}
}
