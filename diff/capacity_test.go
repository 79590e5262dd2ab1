package diff_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestWhichPlansAddCapacity(t *testing.T) {
	change := func(have, want topology.Resource) diff.Change {
		c := (diff.Input{}).CompareResource(want, have)
		return c
	}
	resize := func(role topology.Role, minSize, maxSize int) diff.Change {
		have := topology.AutoScalingGroup{Name: "a", Role: role, Min: 2, Max: 9}
		return change(have, topology.AutoScalingGroup{Name: "a", Role: role, Min: minSize, Max: maxSize})
	}
	edit := func(path, format, from, to string) diff.Change {
		have := topology.StoreFile{Path: path, Content: fmt.Sprintf(format, from)}
		return change(have, topology.StoreFile{Path: path, Content: fmt.Sprintf(format, to)})
	}
	manifest := func(spec string) diff.Change {
		return edit("instancegroup/a", "{kind: InstanceGroup, spec: {"+spec+"}}", "9", "10")
	}
	autoscaler := func(flags string) diff.Change {
		return edit("addons/"+diff.AutoscalerAddon+"/k8s-1.15.yaml", "command: "+flags, "9", "10")
	}
	channel := func(addon string) diff.Change {
		return edit(topology.BootstrapChannel, "spec: {addons: [{name: "+addon+", manifestHash: %s}]}", "a", "b")
	}
	grow := resize(topology.Worker, 3, 10)

	for name, c := range map[string]struct {
		changes    []diff.Change
		security   []security.Finding
		adds, only bool
	}{
		"nothing":                {},
		"both sizes":             {changes: []diff.Change{grow, manifest("role: Node, maxSize: %s")}, adds: true, only: true},
		"a lower minimum":        {changes: []diff.Change{resize(topology.Worker, 1, 10)}, adds: true},
		"API servers":            {changes: []diff.Change{resize(topology.APIServer, 3, 10), manifest("role: APIServer, maxSize: %s")}},
		"another setting":        {changes: []diff.Change{grow, manifest("role: Node, rootVolumeSize: %s")}, adds: true},
		"a new group":            {changes: []diff.Change{{Effect: diff.Create, Want: grow.Want}}},
		"a security finding":     {changes: []diff.Change{grow}, security: []security.Finding{{}}, adds: true},
		"the autoscaler's sizes": {changes: []diff.Change{grow, autoscaler("--nodes=2:%s:a"), channel(diff.AutoscalerAddon)}, adds: true, only: true},
		"the autoscaler's flags": {changes: []diff.Change{grow, autoscaler("--nodes=2:%[1]s:a --v=%[1]s")}, adds: true},
		"another addon":          {changes: []diff.Change{grow, channel("coredns.addons.k8s.io")}, adds: true},
	} {
		plan := diff.Plan{Changes: c.changes, Security: c.security}
		if got := plan.AddsCapacity(); got != c.adds {
			t.Errorf("%s: AddsCapacity() = %t, want %t", name, got, c.adds)
		}
		if got := plan.OnlyAddsCapacity(); got != c.only {
			t.Errorf("%s: OnlyAddsCapacity() = %t, want %t", name, got, c.only)
		}
	}
}

func TestGrowth(t *testing.T) {
	const (
		before  = "command: v1 --nodes=2:4:web"
		grown   = "command: v1 --nodes=2:9:web"
		desired = "command: v2 --nodes=1:9:web --nodes=1:1:new"
	)
	group := func(minSize, maxSize int) topology.Resource {
		return topology.AutoScalingGroup{Name: "web", Role: topology.Worker, Min: minSize, Max: maxSize}
	}
	addon := func(content string) topology.Resource {
		return topology.StoreFile{Path: "addons/" + diff.AutoscalerAddon + "/k8s-1.15.yaml", Content: content}
	}
	channel := func(autoscaler, dns string) topology.Resource {
		const format = "spec: {addons: [{name: %s, manifestHash: %x}, {name: dns, manifestHash: %s}]}"
		content := fmt.Sprintf(format, diff.AutoscalerAddon, sha256.Sum256([]byte(autoscaler)), dns)
		return topology.StoreFile{Path: topology.BootstrapChannel, Content: content}
	}
	untouched := []topology.Resource{group(2, 4), addon(before), channel(before, "old")}
	finished := []topology.Resource{group(2, 9), addon(grown), channel(grown, "old")}

	for name, c := range map[string]struct {
		have    []topology.Resource
		refused topology.Ref
		want    []topology.Resource
	}{
		"the group and the autoscaler get the larger size, and nothing else": {
			have: untouched,
			want: finished,
		},
		"the channel follows after an interruption": {
			have: []topology.Resource{group(2, 9), addon(grown), channel(before, "old")},
			want: []topology.Resource{channel(grown, "old")},
		},
		"nothing is written twice": {
			have: finished,
		},
		"a size that was raised by hand stays out of the addon": {
			have: []topology.Resource{group(2, 50), addon(grown), channel(grown, "old")},
		},
		"another group's refusal does not count": {
			have:    untouched,
			refused: topology.AutoScalingGroup{Name: "db"}.Ref(),
			want:    finished,
		},
		"a group that is refused does not grow": {
			have:    untouched,
			refused: topology.AutoScalingGroup{Name: "web"}.Ref(),
		},
		"a refusal of the whole cluster stops all groups": {
			have:    untouched,
			refused: diff.CompletedSpecRef,
		},
	} {
		t.Run(name, func(t *testing.T) {
			want, err := topology.New(group(1, 9), addon(desired), channel(desired, "new"))
			if err != nil {
				t.Fatal(err)
			}
			have, err := topology.New(c.have...)
			if err != nil {
				t.Fatal(err)
			}

			plan := planner.Between(diff.Policy{}, want, have, nil)
			if !c.refused.IsZero() {
				plan.Refuse(c.refused, condition.Of(condition.AppliedSpecUnknown))
			}

			var got []topology.Resource
			for _, change := range plan.Growth(want, have) {
				got = append(got, change.Want)
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("written resources (-want +got):\n%s", d)
			}
		})
	}
}
