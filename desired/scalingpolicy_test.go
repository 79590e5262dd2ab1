package desired

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestOnlyGroupsThatScaleGetTheScalingTag(t *testing.T) {
	c := renderOne(t, edit{"  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/scaling-cpu-target: \"62.5\"}\n"})
	for _, g := range topology.Of[topology.AutoScalingGroup](c.Topology) {
		_, tagged := g.Tags[topology.TagScaling]
		if want := g.Name == "nodes.k.example.com"; tagged != want {
			t.Errorf("%s has the scaling tag: %t, want the opposite", g.Name, tagged)
		}
		if _, tagged := g.Tags[topology.TagScaling]; tagged {
			template, _ := topology.Find[topology.LaunchTemplate](c.Topology, g.LaunchTemplate)
			if _, inTemplate := template.Tags[topology.TagScaling]; inTemplate {
				t.Error("the scaling tag is in the launch template, so setting it would replace instances")
			}
		}
	}
	policies := topology.Of[topology.ScalingPolicy](c.Topology)
	if len(policies) != 1 || policies[0].Target != 62.5 || policies[0].Ref().Name != "nodes.k.example.com/quorate-cpu-target" {
		t.Errorf("scaling policies = %+v, want one for the nodes with target 62.5", policies)
	}
}

func TestACPUTargetIsAPercentage(t *testing.T) {
	for value, good := range map[string]bool{"60": true, "0.5": true, "100": true, "0": false, "-1": false, "100.1": false, "60%": false, "": false, "NaN": false} {
		if got := validateCPUTarget(manifest{}, value) == ""; got != good {
			t.Errorf("%q is accepted: %t, want the opposite", value, got)
		}
	}
}

// autoscaledByCPU gives the workers both a CPU target and the cluster autoscaler.
var autoscaledByCPU = []edit{
	{"  name: nodes\n", "  name: nodes\n  annotations: {quorate.dev/scaling-cpu-target: \"60\"}\n"},
	{"  kubernetesVersion:", "  clusterAutoscaler: {enabled: true}\n  kubernetesVersion:"},
}

func TestAGroupThatTheAutoscalerLeavesAloneMayHaveACPUTarget(t *testing.T) {
	c := renderOne(t, append(slices.Clone(autoscaledByCPU), edit{"  maxSize: 6\n", "  maxSize: 6\n  autoscale: false\n"})...)
	if policies := topology.Of[topology.ScalingPolicy](c.Topology); len(policies) != 1 {
		t.Errorf("policies = %v, want one", policies)
	}
}
