package rollout

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestInstancesAreTaggedBeforeTheirSharedFilesChange(t *testing.T) {
	const path = "manifests/channels/kops-channels.yaml"
	group := topology.AutoScalingGroup{Name: "a", Role: topology.ControlPlane}
	withFile := func(content string) topology.Topology {
		resources, err := topology.New(group, topology.StoreFile{Path: path, Content: content})
		if err != nil {
			t.Fatal(err)
		}
		return resources
	}
	roll := []diff.Change{{Ref: group.Ref(), Effect: diff.Roll, Old: []diff.OldInstance{{Outdated: true}}}}
	tag := action.TagInstance{Instance: "i-1", Key: topology.TagBootedWith, Value: topology.SharedBootFiles{path: "old"}.Digest()}

	for name, tc := range map[string]struct {
		stored, tagged string
		changes        []diff.Change
		want           action.Decision
	}{
		"a commit changes the file": {
			stored:  "old",
			changes: roll,
			want:    action.Do(tag),
		},
		"a second commit keeps the first tag": {
			stored:  "old",
			tagged:  "older",
			changes: roll,
		},
		"the group rolls for another reason": {
			stored:  "new",
			changes: roll,
		},
		"drift is corrected in place": {
			stored: "old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var in input.Cluster
			in.Want = withFile("new")
			in.Topology = withFile(tc.stored)
			in.Plan.Changes = tc.changes
			in.Instances = []topology.Instance{{ID: "i-1", Group: group.Ref(), BootedWith: tc.tagged}}

			got := BeforeEtcdChange(in, health.ControlPlane{})

			if !reflect.DeepEqual(got.Actions, tc.want.Actions) {
				t.Errorf("actions = %v, want %v", got.Actions, tc.want.Actions)
			}
		})
	}
}
