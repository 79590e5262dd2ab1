package planner_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func workerGroup() topology.AutoScalingGroup {
	return difftest.With(difftest.Group(topology.Worker, difftest.Template("t3.medium")), func(g *topology.AutoScalingGroup) { g.Min, g.Max = 2, 8 })
}

func withScalingTag(g topology.AutoScalingGroup) topology.AutoScalingGroup {
	g.Tags = g.Tags.With(topology.Tags{topology.TagScaling: "true"})
	return g
}

func cpuPolicy(target float64) topology.ScalingPolicy {
	return topology.ScalingPolicy{Name: topology.CPUPolicyName, Group: workerGroup().Ref(), Type: topology.TargetTracking,
		Metric: topology.AverageCPU, Target: target, ScaleIn: true, Enabled: true, Ownership: topology.Owned}
}

// changesByRef maps the reference of each change in a plan to its effect, followed by the paths of its fields.
func changesByRef(p diff.Plan) map[string][]string {
	all := map[string][]string{}
	for _, c := range p.Changes {
		list := []string{c.Effect.String()}
		for _, f := range c.Fields {
			list = append(list, f.Path)
		}
		all[c.Ref.String()] = list
	}
	return all
}

// Policies are found through TagScaling, so the tag is removed only after they have been deleted.
func TestScalingTagIsRemovedAfterPolicies(t *testing.T) {
	want := difftest.NewTopology(t, difftest.Template("t3.medium"), workerGroup())
	plan := planner.Between(diff.Policy{}, want, difftest.NewTopology(t, difftest.Template("t3.medium"), withScalingTag(workerGroup()), cpuPolicy(60)), nil)
	first := map[string][]string{
		"scaling-policy/a.masters.ha.example.com/quorate-cpu-target": {"delete"},
	}
	if diff := cmp.Diff(first, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = planner.Between(diff.Policy{}, want, difftest.NewTopology(t, difftest.Template("t3.medium"), withScalingTag(workerGroup())), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/scaling]"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.Template("t3.medium"), withScalingTag(workerGroup()), cpuPolicy(60)), difftest.NewTopology(t, difftest.Template("t3.medium"), workerGroup(), cpuPolicy(60)), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/scaling]"}}, changesByRef(plan)); diff != "" {
		t.Errorf("want a manually removed TagScaling to be restored (-want +got):\n%s", diff)
	}
}

func TestEffectOfScalingChanges(t *testing.T) {
	for name, c := range map[string]struct {
		want, have topology.Resource
		effect     diff.Effect
	}{
		"another target":        {cpuPolicy(60), cpuPolicy(70), diff.InPlace},
		"somebody disabled it":  {cpuPolicy(60), difftest.With(cpuPolicy(60), func(p *topology.ScalingPolicy) { p.Enabled = false }), diff.InPlace},
		"another type":          {cpuPolicy(60), difftest.With(cpuPolicy(60), func(p *topology.ScalingPolicy) { p.Type = "StepScaling" }), diff.Replace},
		"nothing, so no change": {cpuPolicy(60), cpuPolicy(60), diff.None},
	} {
		plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.Template("t3.medium"), withScalingTag(workerGroup()), c.want), difftest.NewTopology(t, difftest.Template("t3.medium"), withScalingTag(workerGroup()), c.have), nil)
		got := diff.None
		for _, change := range plan.Changes {
			got = change.Effect
		}
		if got != c.effect {
			t.Errorf("%s: effect = %s, want %s", name, got, c.effect)
		}
	}
}

func alarm() topology.Alarm {
	return topology.Alarm{Name: topology.AlarmPrefix(difftest.Cluster) + "instances-lost/a", Watches: workerGroup().Ref(), Threshold: 1, Enabled: true, Ownership: topology.Owned}
}

func TestAlarmsTagIsRemovedAfterAlarms(t *testing.T) {
	watched := difftest.With(workerGroup(), func(g *topology.AutoScalingGroup) { g.Tags = topology.Tags{topology.TagAlarms: "true"} })
	want := difftest.NewTopology(t, difftest.Template("t3.medium"), workerGroup())
	plan := planner.Between(diff.Policy{}, want, difftest.NewTopology(t, difftest.Template("t3.medium"), watched, alarm()), nil)
	if diff := cmp.Diff(map[string][]string{alarm().Ref().String(): {"delete"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = planner.Between(diff.Policy{}, want, difftest.NewTopology(t, difftest.Template("t3.medium"), watched), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/alarms]"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}

func TestAnAlarmThatAUserSilencedIsDrift(t *testing.T) {
	silent := difftest.With(alarm(), func(a *topology.Alarm) { a.Enabled = false })
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, difftest.Template("t3.medium"), workerGroup(), alarm()), difftest.NewTopology(t, difftest.Template("t3.medium"), workerGroup(), silent), nil)
	if diff := cmp.Diff(map[string][]string{alarm().Ref().String(): {"in-place", "enabled"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}
