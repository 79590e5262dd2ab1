package rollout

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// The group has a size of two.
func TestReleaseSurgeGivesBackWhatIsNoLongerNeeded(t *testing.T) {
	template := topology.LaunchTemplate{Name: "nodes"}
	group := topology.AutoScalingGroup{Name: "nodes", Min: 2, Max: 2, LaunchTemplate: template.Ref(), Template: "good", Follows: "3"}
	group.Zones = []string{"a", "b"}
	ref := group.Ref()

	plain := func(id string) topology.Instance {
		return topology.Instance{ID: id, Group: ref, Zone: id[:1], State: "running", Lifecycle: "InService", Template: "good", TemplateVersion: "1"}
	}
	changed := func(id string, change func(*topology.Instance)) topology.Instance {
		instance := plain(id)
		change(&instance)
		return instance
	}
	borrowed := func(id string) topology.Instance {
		return changed(id, func(i *topology.Instance) { i.Protected, i.ProtectedByQuorate = true, true })
	}
	failed := borrowed("failed")
	failed.Template, failed.TemplateVersion = "bad", "2"

	surge := groupstatus.Marks{Surge: groupstatus.Surge{Size: 2, Count: 1, Max: 2}}
	halted := surge.WithHalt(groupstatus.Halt{At: time.Unix(1, 0)})
	rolledBack := halted
	rolledBack.RolledFrom = groupstatus.RollbackPoint{At: time.Unix(1, 0), Version: "1", Copy: "3"}

	protect := func(ids ...string) action.Action { return action.Protect{Group: group.Name, Instances: ids} }
	unprotect := func(ids ...string) action.Action { return action.Unprotect{Group: group.Name, Instances: ids} }
	trim := action.TrimSurge{Group: group}
	unmark := action.Unmark{Group: group.Name, Keys: []string{topology.TagSurge}}

	for _, tc := range []struct {
		name      string
		desired   int
		marks     groupstatus.Marks
		instances []topology.Instance
		old       []diff.OldInstance
		unplanned bool
		want      []action.Action
	}{
		{
			name:      "a group that has lent nothing is left alone",
			desired:   2,
			instances: []topology.Instance{plain("a"), plain("b")},
		},
		{
			name:      "a raised group keeps its surge for its old instances, and protects a new one",
			desired:   3,
			marks:     surge,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), plain("new")},
			old:       []diff.OldInstance{{Instance: plain("a")}},
			want:      []action.Action{protect("new")},
		},
		{
			name:      "an instance cannot be protected while it launches",
			desired:   3,
			marks:     surge,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), changed("new", func(i *topology.Instance) { i.Lifecycle = "Pending" })},
			old:       []diff.OldInstance{{Instance: plain("a")}},
		},
		{
			name:      "the surge stays while the manifests cannot be planned",
			desired:   3,
			marks:     surge,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), borrowed("new")},
			unplanned: true,
		},
		{
			name:      "at the end the protection goes, then the sizes, then the tag",
			desired:   2,
			marks:     surge,
			instances: []topology.Instance{borrowed("a"), borrowed("b")},
			want:      []action.Action{unprotect("a", "b"), trim, unmark},
		},
		{
			name:      "a user's protection stays",
			desired:   2,
			instances: []topology.Instance{borrowed("a"), changed("b", func(i *topology.Instance) { i.Protected = true })},
			want:      []action.Action{unprotect("a")},
		},
		{
			name:      "the tag of a protection that a killed process never set goes too",
			desired:   2,
			instances: []topology.Instance{plain("a"), changed("b", func(i *topology.Instance) { i.ProtectedByQuorate = true })},
			want:      []action.Action{unprotect("b")},
		},
		{
			name:      "a revert trims a surge that has not launched, and keeps the tag until that shows",
			desired:   3,
			marks:     surge,
			instances: []topology.Instance{borrowed("a"), borrowed("b")},
			want:      []action.Action{trim},
		},
		{
			name:      "the protection outlasts the sizes and the tag that kops update cluster has reset",
			desired:   2,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), plain("new")},
			want:      []action.Action{protect("new")},
		},
		{
			name:      "an extra instance is not Quorate's business if it has protected none",
			desired:   2,
			instances: []topology.Instance{plain("a"), plain("b"), plain("c")},
		},
		{
			name:      "it also stays while the zones are unbalanced, and the rollout is not done",
			desired:   2,
			instances: []topology.Instance{borrowed("a1"), borrowed("a2")},
			old:       []diff.OldInstance{{Instance: plain("a1")}},
		},
		{
			name:      "a scale-down keeps the protection",
			desired:   2,
			instances: []topology.Instance{borrowed("a"), borrowed("b")},
			old:       []diff.OldInstance{{Instance: plain("a"), Surplus: true}},
		},
		{
			name:      "a halt trims the surge, and what has launched keeps the protection and the tag",
			desired:   3,
			marks:     halted,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), failed},
			old:       []diff.OldInstance{{Instance: plain("a")}},
			want:      []action.Action{trim},
		},
		{
			name:      "a rollback keeps the surge while it has an instance to replace",
			desired:   3,
			marks:     rolledBack,
			instances: []topology.Instance{borrowed("a"), borrowed("b"), failed},
		},
		{
			name:      "it gives all back afterwards, although the plan still has old instances",
			desired:   2,
			marks:     rolledBack,
			instances: []topology.Instance{borrowed("a"), borrowed("b")},
			old:       []diff.OldInstance{{Instance: plain("a")}},
			want:      []action.Action{unprotect("a", "b"), trim, unmark},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			have, err := topology.New(template, group)
			if err != nil {
				t.Fatal(err)
			}

			in := input.Cluster{Unplanned: tc.unplanned}
			in.Topology, in.Instances = have, tc.instances
			in.Facts.Desired = map[topology.Ref]int{ref: tc.desired}
			in.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: tc.marks}
			in.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{template.Ref(): {"1": {Digest: "good"}}}
			in.Proposed.Plan.Changes = []diff.Change{{Ref: ref, Old: tc.old}}

			if d := cmp.Diff(tc.want, ReleaseSurge(in, group).Actions); d != "" {
				t.Errorf("actions (-want +got):\n%s", d)
			}
		})
	}
}
