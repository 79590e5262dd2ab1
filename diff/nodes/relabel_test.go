package nodes_test

import (
	"cmp"
	"strconv"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestTagsAndLabelsChangeInPlace(t *testing.T) {
	const teamTag = topology.TagLabelPrefix + "team"
	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)

	var plain difftest.NodeSpec
	team := difftest.WithLabel("team", "shop", "shop")
	cost := difftest.NodeSpec{Tags: topology.Tags{"cost-center": "42"}}

	addsTeam := []diff.RelabeledInstance{{
		Tags:          diff.KeyChange{Set: map[string]string{teamTag: "shop"}},
		Labels:        diff.KeyChange{Set: map[string]string{"team": "shop"}},
		GetsNewLabels: true,
	}}
	addsCost := []diff.RelabeledInstance{{Tags: diff.KeyChange{Set: map[string]string{"cost-center": "42"}}}}

	for name, tc := range map[string]struct {
		// versions are those of the template in AWS. The group launches the last, and its one instance has the first.
		versions []difftest.NodeSpec
		desired  difftest.NodeSpec
		pending  []string
		age      time.Duration
		warm     bool
		unjoined bool
		rolling  topology.RollingUpdate

		wantEffect    diff.Effect
		wantRelabeled []diff.RelabeledInstance
		// wantReason is a part of the reason for a replacement.
		wantReason string
		// losesLabel is set if the instance stays, and the plan has the risk of a roll.
		losesLabel bool
	}{
		"a tag is added": {
			versions:      []difftest.NodeSpec{plain},
			desired:       cost,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsCost,
		},
		"the template has a label that the instance lacks": {
			versions:      []difftest.NodeSpec{plain, team},
			desired:       team,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"a revert removes what an unfinished change may have set": {
			versions:   []difftest.NodeSpec{plain, team, plain},
			pending:    []string{"2"},
			wantEffect: diff.InPlace,
			wantRelabeled: []diff.RelabeledInstance{{
				Tags:   diff.KeyChange{Remove: []string{teamTag}},
				Labels: diff.KeyChange{Remove: []string{"team"}},
			}},
			losesLabel: true,
		},
		"the template has another value for a label of the instance": {
			versions:      []difftest.NodeSpec{difftest.WithLabel("team", "bank", "bank"), team},
			desired:       team,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
			losesLabel:    true,
		},
		"a held node gets the label": {
			versions:      []difftest.NodeSpec{plain},
			desired:       team,
			rolling:       topology.RollingUpdate{Held: true},
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"a held node that awaits its replacement gets it too": {
			versions:      []difftest.NodeSpec{plain},
			desired:       team,
			rolling:       topology.RollingUpdate{Held: true, RollAt: []time.Time{now}},
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"an instance in the warm pool gets a tag": {
			versions:      []difftest.NodeSpec{plain},
			desired:       cost,
			warm:          true,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsCost,
		},
		"an instance that is booting may still join": {
			versions:      []difftest.NodeSpec{plain, team},
			desired:       team,
			age:           4 * time.Minute,
			unjoined:      true,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"a slow instance may still join while its boot files are there": {
			versions:      []difftest.NodeSpec{plain},
			desired:       team,
			age:           6 * time.Minute,
			unjoined:      true,
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"an instance that has missed its boot files is replaced": {
			versions:   []difftest.NodeSpec{plain, team},
			desired:    team,
			age:        6 * time.Minute,
			unjoined:   true,
			wantEffect: diff.Roll,
		},
		"an instance in the warm pool is replaced for a label, because it would not boot": {
			versions:   []difftest.NodeSpec{plain},
			desired:    team,
			warm:       true,
			wantEffect: diff.Roll,
		},
		"a node is replaced for a label if Quorate does not use Kubernetes": {
			versions:   []difftest.NodeSpec{plain},
			desired:    team,
			rolling:    topology.RollingUpdate{CloudOnly: true},
			wantEffect: diff.Roll,
		},
		"a reserved tag is named as the reason for a roll": {
			versions:   []difftest.NodeSpec{plain},
			desired:    difftest.NodeSpec{Tags: topology.Tags{"k8s.io/cluster-autoscaler/enabled": "true"}},
			wantEffect: diff.Roll,
			wantReason: "the tag k8s.io/cluster-autoscaler/enabled is reserved",
		},
		"a node that needs nodeup after a reboot is replaced for a label, and the reason says so": {
			versions:   []difftest.NodeSpec{difftest.WithVolumeMount(plain)},
			desired:    difftest.WithVolumeMount(team),
			wantEffect: diff.Roll,
			wantReason: "a reboot would lose its volumeMounts",
		},
		"it is still replaced once its group has the label": {
			versions:   []difftest.NodeSpec{difftest.WithVolumeMount(plain), difftest.WithVolumeMount(team)},
			desired:    difftest.WithVolumeMount(team),
			wantEffect: diff.Roll,
			wantReason: "a reboot would lose its volumeMounts",
		},
		"it gets a cost tag in place": {
			versions:      []difftest.NodeSpec{difftest.WithVolumeMount(plain)},
			desired:       difftest.WithVolumeMount(cost),
			wantEffect:    diff.InPlace,
			wantRelabeled: addsCost,
		},
		"it gets a label in place that only cloudLabels set": {
			versions:      []difftest.NodeSpec{difftest.WithVolumeMount(plain)},
			desired:       difftest.WithVolumeMount(difftest.NodeSpec{Tags: team.Tags}),
			wantEffect:    diff.InPlace,
			wantRelabeled: addsTeam,
		},
		"it stays if a revert restores its nodeup configuration": {
			versions:   []difftest.NodeSpec{difftest.WithVolumeMount(plain), difftest.WithVolumeMount(team)},
			pending:    []string{"2"},
			desired:    difftest.WithVolumeMount(plain),
			wantEffect: diff.InPlace,
			wantRelabeled: []diff.RelabeledInstance{{
				Tags:   diff.KeyChange{Remove: []string{teamTag}},
				Labels: diff.KeyChange{Remove: []string{"team"}},
			}},
			losesLabel: true,
		},
		"it stays if it has been relabeled before": {
			versions:   []difftest.NodeSpec{difftest.WithVolumeMount(team), difftest.WithVolumeMount(plain), difftest.WithVolumeMount(team)},
			desired:    difftest.WithVolumeMount(team),
			wantEffect: diff.None,
		},
		"a reboot is not the reason if more than labels differ": {
			versions:   []difftest.NodeSpec{difftest.WithVolumeMount(difftest.NodeSpec{MaxPods: "50"})},
			desired:    difftest.WithVolumeMount(team),
			wantEffect: diff.Roll,
			wantReason: "made from an older template",
		},
		"roll-at forces a roll": {
			versions:   []difftest.NodeSpec{plain},
			desired:    team,
			rolling:    topology.RollingUpdate{RollAt: []time.Time{now}},
			wantEffect: diff.Roll,
		},
		"a node that awaits another change is replaced": {
			versions:   []difftest.NodeSpec{{InstanceType: "t3.small"}, plain},
			desired:    team,
			wantEffect: diff.Roll,
		},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{
				Name:           "nodes",
				Role:           topology.Worker,
				LaunchTemplate: topology.LaunchTemplate{Name: "nodes"}.Ref(),
				Follows:        topology.LatestVersion,
				Zones:          []string{"a"},
				Max:            1,
			}
			render := func(spec difftest.NodeSpec) (topology.LaunchTemplate, topology.Topology) {
				template, files := spec.Render(t)
				group.Template = template.Digest()
				group.BootFiles = files

				resources, err := topology.New(template, group)
				if err != nil {
					t.Fatal(err)
				}
				return template, resources
			}

			var have topology.Topology
			versions := map[string]topology.TemplateVersion{}
			for i, spec := range tc.versions {
				var template topology.LaunchTemplate
				template, have = render(spec)
				versions[strconv.Itoa(i+1)] = topology.TemplateVersion{Content: template, Digest: template.Digest()}
			}
			_, want := render(tc.desired)

			instance := topology.Instance{
				ID:              "i-1",
				Group:           group.Ref(),
				Role:            topology.Worker,
				Zone:            "a",
				Template:        versions["1"].Digest,
				TemplateVersion: "1",
				Relabel:         topology.Relabel{Pending: tc.pending},
				Launched:        now.Add(-cmp.Or(tc.age, time.Hour)),
			}
			if tc.warm {
				instance.Lifecycle = "Warmed:Stopped"
			}
			policy := diff.Policy{
				Now:              now,
				Rolling:          map[topology.Ref]topology.RollingUpdate{group.Ref(): tc.rolling},
				Unjoined:         map[string]bool{instance.ID: tc.unjoined},
				TemplateVersions: map[topology.Ref]map[string]topology.TemplateVersion{group.LaunchTemplate: versions},
			}

			plan := planner.Between(policy, want, have, []topology.Instance{instance})

			change := plan.Change(group.Ref())
			if got := plan.IndirectRisk() == diff.OverwrittenLabel; got != tc.losesLabel {
				t.Errorf("the risk comes from a label: %t, want %t", got, tc.losesLabel)
			}
			if class := plan.RiskOf(change); tc.wantEffect == diff.InPlace && class != diff.RiskInPlace {
				t.Errorf("as drift it is %s, want %s", class, diff.RiskInPlace)
			}
			if change.Effect != tc.wantEffect {
				t.Errorf("effect = %s, want %s", change.Effect, tc.wantEffect)
			}
			if isReplaced := len(change.Old) > 0; isReplaced != (tc.wantEffect == diff.Roll) {
				t.Errorf("replaced instances = %v, but the effect is to be %s", change.Old, tc.wantEffect)
			}
			for _, old := range change.Old {
				if !strings.Contains(old.Reason, tc.wantReason) {
					t.Errorf("reason = %q, want it to contain %q", old.Reason, tc.wantReason)
				}
			}
			onlyKeys := gocmp.Options{cmpopts.EquateEmpty(), cmpopts.IgnoreTypes(topology.Instance{})}
			if d := gocmp.Diff(tc.wantRelabeled, change.Relabeled, onlyKeys); d != "" {
				t.Errorf("relabeled instances (-want +got):\n%s", d)
			}
		})
	}
}
