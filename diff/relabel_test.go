package diff

import (
	"cmp"
	"strconv"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/topology"
)

func TestTagsAndLabelsChangeInPlace(t *testing.T) {
	const teamTag = topology.TagLabelPrefix + "team"
	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)

	var plain nodeSpec
	team := withLabel("team", "shop", "shop")
	cost := nodeSpec{tags: topology.Tags{"cost-center": "42"}}

	addsTeam := []RelabeledInstance{{
		Tags:          KeyChange{Set: map[string]string{teamTag: "shop"}},
		Labels:        KeyChange{Set: map[string]string{"team": "shop"}},
		GetsNewLabels: true,
	}}
	addsCost := []RelabeledInstance{{Tags: KeyChange{Set: map[string]string{"cost-center": "42"}}}}

	for name, tc := range map[string]struct {
		// versions are those of the template in AWS. The group launches the last, and its one instance has the first.
		versions []nodeSpec
		desired  nodeSpec
		pending  []string
		age      time.Duration
		warm     bool
		unjoined bool
		rolling  topology.RollingUpdate

		wantEffect    Effect
		wantRelabeled []RelabeledInstance
		// wantReason is a part of the reason for a replacement.
		wantReason string
		// losesLabel is set if the instance stays, and the plan has the risk of a roll.
		losesLabel bool
	}{
		"a tag is added": {
			versions:      []nodeSpec{plain},
			desired:       cost,
			wantEffect:    InPlace,
			wantRelabeled: addsCost,
		},
		"the template has a label that the instance lacks": {
			versions:      []nodeSpec{plain, team},
			desired:       team,
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"a revert removes what an unfinished change may have set": {
			versions:   []nodeSpec{plain, team, plain},
			pending:    []string{"2"},
			wantEffect: InPlace,
			wantRelabeled: []RelabeledInstance{{
				Tags:   KeyChange{Remove: []string{teamTag}},
				Labels: KeyChange{Remove: []string{"team"}},
			}},
			losesLabel: true,
		},
		"the template has another value for a label of the instance": {
			versions:      []nodeSpec{withLabel("team", "bank", "bank"), team},
			desired:       team,
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
			losesLabel:    true,
		},
		"a held node gets the label": {
			versions:      []nodeSpec{plain},
			desired:       team,
			rolling:       topology.RollingUpdate{Held: true},
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"a held node that awaits its replacement gets it too": {
			versions:      []nodeSpec{plain},
			desired:       team,
			rolling:       topology.RollingUpdate{Held: true, RollAt: []time.Time{now}},
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"an instance in the warm pool gets a tag": {
			versions:      []nodeSpec{plain},
			desired:       cost,
			warm:          true,
			wantEffect:    InPlace,
			wantRelabeled: addsCost,
		},
		"an instance that is booting may still join": {
			versions:      []nodeSpec{plain, team},
			desired:       team,
			age:           4 * time.Minute,
			unjoined:      true,
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"a slow instance may still join while its boot files are there": {
			versions:      []nodeSpec{plain},
			desired:       team,
			age:           6 * time.Minute,
			unjoined:      true,
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"an instance that has missed its boot files is replaced": {
			versions:   []nodeSpec{plain, team},
			desired:    team,
			age:        6 * time.Minute,
			unjoined:   true,
			wantEffect: Roll,
		},
		"an instance in the warm pool is replaced for a label, because it would not boot": {
			versions:   []nodeSpec{plain},
			desired:    team,
			warm:       true,
			wantEffect: Roll,
		},
		"a node is replaced for a label if Quorate does not use Kubernetes": {
			versions:   []nodeSpec{plain},
			desired:    team,
			rolling:    topology.RollingUpdate{CloudOnly: true},
			wantEffect: Roll,
		},
		"a reserved tag is named as the reason for a roll": {
			versions:   []nodeSpec{plain},
			desired:    nodeSpec{tags: topology.Tags{"k8s.io/cluster-autoscaler/enabled": "true"}},
			wantEffect: Roll,
			wantReason: "the tag k8s.io/cluster-autoscaler/enabled is reserved",
		},
		"a node that needs nodeup after a reboot is replaced for a label, and the reason says so": {
			versions:   []nodeSpec{withVolumeMount(plain)},
			desired:    withVolumeMount(team),
			wantEffect: Roll,
			wantReason: "a reboot would lose its volumeMounts",
		},
		"it is still replaced once its group has the label": {
			versions:   []nodeSpec{withVolumeMount(plain), withVolumeMount(team)},
			desired:    withVolumeMount(team),
			wantEffect: Roll,
			wantReason: "a reboot would lose its volumeMounts",
		},
		"it gets a cost tag in place": {
			versions:      []nodeSpec{withVolumeMount(plain)},
			desired:       withVolumeMount(cost),
			wantEffect:    InPlace,
			wantRelabeled: addsCost,
		},
		"it gets a label in place that only cloudLabels set": {
			versions:      []nodeSpec{withVolumeMount(plain)},
			desired:       withVolumeMount(nodeSpec{tags: team.tags}),
			wantEffect:    InPlace,
			wantRelabeled: addsTeam,
		},
		"it stays if a revert restores its nodeup configuration": {
			versions:   []nodeSpec{withVolumeMount(plain), withVolumeMount(team)},
			pending:    []string{"2"},
			desired:    withVolumeMount(plain),
			wantEffect: InPlace,
			wantRelabeled: []RelabeledInstance{{
				Tags:   KeyChange{Remove: []string{teamTag}},
				Labels: KeyChange{Remove: []string{"team"}},
			}},
			losesLabel: true,
		},
		"it stays if it has been relabeled before": {
			versions:   []nodeSpec{withVolumeMount(team), withVolumeMount(plain), withVolumeMount(team)},
			desired:    withVolumeMount(team),
			wantEffect: None,
		},
		"a reboot is not the reason if more than labels differ": {
			versions:   []nodeSpec{withVolumeMount(nodeSpec{maxPods: "50"})},
			desired:    withVolumeMount(team),
			wantEffect: Roll,
			wantReason: "made from an older template",
		},
		"roll-at forces a roll": {
			versions:   []nodeSpec{plain},
			desired:    team,
			rolling:    topology.RollingUpdate{RollAt: []time.Time{now}},
			wantEffect: Roll,
		},
		"a node that awaits another change is replaced": {
			versions:   []nodeSpec{{instanceType: "t3.small"}, plain},
			desired:    team,
			wantEffect: Roll,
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
			render := func(spec nodeSpec) (topology.LaunchTemplate, topology.Topology) {
				template, files := spec.render(t)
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
			policy := Policy{
				Now:              now,
				Rolling:          map[topology.Ref]topology.RollingUpdate{group.Ref(): tc.rolling},
				Unjoined:         map[string]bool{instance.ID: tc.unjoined},
				TemplateVersions: map[topology.Ref]map[string]topology.TemplateVersion{group.LaunchTemplate: versions},
			}

			plan := policy.Between(want, have, []topology.Instance{instance})

			change := plan.Change(group.Ref())
			if got := plan.IndirectRisk() == OverwrittenLabel; got != tc.losesLabel {
				t.Errorf("the risk comes from a label: %t, want %t", got, tc.losesLabel)
			}
			if class := plan.RiskOf(change); tc.wantEffect == InPlace && class != RiskInPlace {
				t.Errorf("as drift it is %s, want %s", class, RiskInPlace)
			}
			if change.Effect != tc.wantEffect {
				t.Errorf("effect = %s, want %s", change.Effect, tc.wantEffect)
			}
			if isReplaced := len(change.Old) > 0; isReplaced != (tc.wantEffect == Roll) {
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
