package diff

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestWhichPlansAddCapacity(t *testing.T) {
	change := func(have, want topology.Resource) Change {
		c, _ := Policy{}.diffResource(want, have, true, nil)
		return c
	}
	resize := func(role topology.Role, minSize, maxSize int) Change {
		have := topology.AutoScalingGroup{Name: "a", Role: role, Min: 2, Max: 9}
		return change(have, topology.AutoScalingGroup{Name: "a", Role: role, Min: minSize, Max: maxSize})
	}
	edit := func(path, format, from, to string) Change {
		have := topology.StoreFile{Path: path, Content: fmt.Sprintf(format, from)}
		return change(have, topology.StoreFile{Path: path, Content: fmt.Sprintf(format, to)})
	}
	manifest := func(spec string) Change {
		return edit("instancegroup/a", "{kind: InstanceGroup, spec: {"+spec+"}}", "9", "10")
	}
	autoscaler := func(flags string) Change {
		return edit("addons/"+autoscalerAddon+"/k8s-1.15.yaml", "command: "+flags, "9", "10")
	}
	channel := func(addon string) Change {
		return edit(topology.BootstrapChannel, "spec: {addons: [{name: "+addon+", manifestHash: %s}]}", "a", "b")
	}
	grow := resize(topology.Worker, 3, 10)

	for name, c := range map[string]struct {
		changes    []Change
		security   []SecurityFinding
		adds, only bool
	}{
		"nothing":                {},
		"both sizes":             {changes: []Change{grow, manifest("role: Node, maxSize: %s")}, adds: true, only: true},
		"a lower minimum":        {changes: []Change{resize(topology.Worker, 1, 10)}, adds: true},
		"API servers":            {changes: []Change{resize(topology.APIServer, 3, 10), manifest("role: APIServer, maxSize: %s")}},
		"another setting":        {changes: []Change{grow, manifest("role: Node, rootVolumeSize: %s")}, adds: true},
		"a new group":            {changes: []Change{{Effect: Create, Want: grow.Want}}},
		"a security finding":     {changes: []Change{grow}, security: []SecurityFinding{{}}, adds: true},
		"the autoscaler's sizes": {changes: []Change{grow, autoscaler("--nodes=2:%s:a"), channel(autoscalerAddon)}, adds: true, only: true},
		"the autoscaler's flags": {changes: []Change{grow, autoscaler("--nodes=2:%[1]s:a --v=%[1]s")}, adds: true},
		"another addon":          {changes: []Change{grow, channel("coredns.addons.k8s.io")}, adds: true},
	} {
		plan := Plan{Changes: c.changes, Security: c.security}
		if got := plan.AddsCapacity(); got != c.adds {
			t.Errorf("%s: AddsCapacity() = %t, want %t", name, got, c.adds)
		}
		if got := plan.OnlyAddsCapacity(); got != c.only {
			t.Errorf("%s: OnlyAddsCapacity() = %t, want %t", name, got, c.only)
		}
	}
}
