package diff

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

func workerGroup() topology.AutoScalingGroup {
	return with(group(topology.Worker, template("t3.medium")), func(g *topology.AutoScalingGroup) { g.Min, g.Max = 2, 8 })
}

func withScalingTag(g topology.AutoScalingGroup) topology.AutoScalingGroup {
	g.Tags = g.Tags.With(topology.Tags{topology.TagScaling: "true"})
	return g
}

func groupWithSize(low, high int) topology.AutoScalingGroup {
	return withScalingTag(with(workerGroup(), func(g *topology.AutoScalingGroup) { g.Min, g.Max = low, high }))
}

func scheduledAction(recurrence string, low, high int) topology.ScheduledAction {
	return topology.ScheduledAction{
		Name: topology.ScheduledActionName(recurrence, ""), Group: workerGroup().Ref(), Recurrence: recurrence,
		Min: low, Max: high, Desired: topology.KeepDesired, Ownership: topology.Owned,
	}
}

func cpuPolicy(target float64) topology.ScalingPolicy {
	return topology.ScalingPolicy{Name: topology.CPUPolicyName, Group: workerGroup().Ref(), Type: topology.TargetTracking,
		Metric: topology.AverageCPU, Target: target, ScaleIn: true, Enabled: true, Ownership: topology.Owned}
}

// changesByRef maps the reference of each change in a plan to its effect, followed by the paths of its fields.
func changesByRef(p Plan) map[string][]string {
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

func TestSizesSetByScheduledActionAreNotDrift(t *testing.T) {
	const g = "autoscaling-group/a.masters.ha.example.com"
	morning, evening := scheduledAction("0 6 * * *", 3, 12), scheduledAction("0 20 * * *", 1, 2)
	both := []topology.Resource{morning, evening}
	for name, c := range map[string]struct {
		want, have []topology.Resource
		group      topology.AutoScalingGroup
		drift      []string
	}{
		"the manifest's own":                            {both, both, groupWithSize(2, 8), nil},
		"those of one action":                           {both, both, groupWithSize(3, 12), nil},
		"those of the other":                            {both, both, groupWithSize(1, 2), nil},
		"one of each":                                   {both, both, groupWithSize(1, 12), []string{"in-place", "min", "max"}},
		"one of an action and one of the manifest":      {both, both, groupWithSize(1, 8), []string{"in-place", "min"}},
		"somebody's":                                    {both, both, groupWithSize(4, 5), []string{"in-place", "min", "max"}},
		"those of an action before its numbers change":  {[]topology.Resource{scheduledAction("0 6 * * *", 4, 16), evening}, both, groupWithSize(3, 12), nil},
		"those of an action that somebody deleted":      {both, []topology.Resource{evening}, groupWithSize(3, 12), nil},
		"those of an action that nobody wants any more": {[]topology.Resource{evening}, both, groupWithSize(3, 12), []string{"in-place", "min", "max"}},
		"those of an action that people made":           {nil, nil, groupWithSize(3, 12), []string{"in-place", "min", "max"}},
	} {
		want := newTopology(t, append([]topology.Resource{template("t3.medium"), groupWithSize(2, 8)}, c.want...)...)
		have := newTopology(t, append([]topology.Resource{template("t3.medium"), c.group}, c.have...)...)
		if diff := cmp.Diff(c.drift, changesByRef((Policy{}).Between(want, have, nil))[g]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestScheduledActionDoesNotExcuseDriftInOtherGroup(t *testing.T) {
	other := with(groupWithSize(2, 8), func(g *topology.AutoScalingGroup) { g.Name = "others." + cluster })
	action := scheduledAction("0 6 * * *", 3, 12)
	drifted := with(other, func(g *topology.AutoScalingGroup) { g.Min, g.Max = 3, 12 })
	plan := Policy{}.Between(newTopology(t, template("t3.medium"), groupWithSize(2, 8), other, action), newTopology(t, template("t3.medium"), groupWithSize(2, 8), drifted, action), nil)
	if diff := cmp.Diff(map[string][]string{other.Ref().String(): {"in-place", "min", "max"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}

// A group that changes for another reason keeps the minimum and maximum that a scheduled action set.
func TestOtherDriftInGroupWithScheduledSizeIsReported(t *testing.T) {
	action := scheduledAction("0 6 * * *", 3, 12)
	scheduled := with(groupWithSize(3, 12), func(g *topology.AutoScalingGroup) { g.CapacityRebalance = true })
	plan := Policy{}.Between(newTopology(t, template("t3.medium"), groupWithSize(2, 8), action), newTopology(t, template("t3.medium"), scheduled, action), nil)
	if diff := cmp.Diff(map[string][]string{scheduled.Ref().String(): {"in-place", "capacityRebalance"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}

// Policies and scheduled actions are found through TagScaling, so the tag is removed only after they have been deleted.
func TestScalingTagIsRemovedAfterPoliciesAndActions(t *testing.T) {
	want := newTopology(t, template("t3.medium"), workerGroup())
	plan := Policy{}.Between(want, newTopology(t, template("t3.medium"), withScalingTag(workerGroup()), cpuPolicy(60), scheduledAction("0 6 * * *", 2, 8)), nil)
	first := map[string][]string{
		"scaling-policy/a.masters.ha.example.com/quorate-cpu-target":  {"delete"},
		"scheduled-action/a.masters.ha.example.com/quorate-0_6_*_*_*": {"delete"},
	}
	if diff := cmp.Diff(first, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = Policy{}.Between(want, newTopology(t, template("t3.medium"), withScalingTag(workerGroup())), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/scaling]"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = Policy{}.Between(newTopology(t, template("t3.medium"), withScalingTag(workerGroup()), cpuPolicy(60)), newTopology(t, template("t3.medium"), workerGroup(), cpuPolicy(60)), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/scaling]"}}, changesByRef(plan)); diff != "" {
		t.Errorf("want a manually removed TagScaling to be restored (-want +got):\n%s", diff)
	}
}

func TestEffectOfScalingChanges(t *testing.T) {
	for name, c := range map[string]struct {
		want, have topology.Resource
		effect     Effect
	}{
		"another target":        {cpuPolicy(60), cpuPolicy(70), InPlace},
		"somebody disabled it":  {cpuPolicy(60), with(cpuPolicy(60), func(p *topology.ScalingPolicy) { p.Enabled = false }), InPlace},
		"another type":          {cpuPolicy(60), with(cpuPolicy(60), func(p *topology.ScalingPolicy) { p.Type = "StepScaling" }), Replace},
		"other sizes":           {scheduledAction("0 6 * * *", 1, 2), scheduledAction("0 6 * * *", 1, 3), InPlace},
		"a capacity more":       {with(scheduledAction("0 6 * * *", 1, 2), func(a *topology.ScheduledAction) { a.Desired = 1 }), scheduledAction("0 6 * * *", 1, 2), InPlace},
		"a capacity less":       {scheduledAction("0 6 * * *", 1, 2), with(scheduledAction("0 6 * * *", 1, 2), func(a *topology.ScheduledAction) { a.Desired = 1 }), Replace},
		"somebody's end":        {scheduledAction("0 6 * * *", 1, 2), with(scheduledAction("0 6 * * *", 1, 2), func(a *topology.ScheduledAction) { a.End = "2026-12-31T00:00:00Z" }), Replace},
		"another time by hand":  {scheduledAction("0 6 * * *", 1, 2), with(scheduledAction("0 6 * * *", 1, 2), func(a *topology.ScheduledAction) { a.Recurrence = "0 7 * * *" }), InPlace},
		"a time zone by hand":   {scheduledAction("0 6 * * *", 1, 2), with(scheduledAction("0 6 * * *", 1, 2), func(a *topology.ScheduledAction) { a.TimeZone = "Europe/Berlin" }), Replace},
		"nothing, so no change": {cpuPolicy(60), cpuPolicy(60), None},
	} {
		plan := Policy{}.Between(newTopology(t, template("t3.medium"), withScalingTag(workerGroup()), c.want), newTopology(t, template("t3.medium"), withScalingTag(workerGroup()), c.have), nil)
		got := None
		for _, change := range plan.Changes {
			got = change.Effect
		}
		if got != c.effect {
			t.Errorf("%s: effect = %s, want %s", name, got, c.effect)
		}
	}
}

func alarm() topology.Alarm {
	return topology.Alarm{Name: topology.AlarmPrefix(cluster) + "instances-lost/a", Watches: workerGroup().Ref(), Threshold: 1, Enabled: true, Ownership: topology.Owned}
}

func TestAlarmsTagIsRemovedAfterAlarms(t *testing.T) {
	watched := with(workerGroup(), func(g *topology.AutoScalingGroup) { g.Tags = topology.Tags{topology.TagAlarms: "true"} })
	want := newTopology(t, template("t3.medium"), workerGroup())
	plan := Policy{}.Between(want, newTopology(t, template("t3.medium"), watched, alarm()), nil)
	if diff := cmp.Diff(map[string][]string{alarm().Ref().String(): {"delete"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
	plan = Policy{}.Between(want, newTopology(t, template("t3.medium"), watched), nil)
	if diff := cmp.Diff(map[string][]string{workerGroup().Ref().String(): {"in-place", "tags[quorate.dev/alarms]"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}

func TestAnAlarmThatAUserSilencedIsDrift(t *testing.T) {
	silent := with(alarm(), func(a *topology.Alarm) { a.Enabled = false })
	plan := Policy{}.Between(newTopology(t, template("t3.medium"), workerGroup(), alarm()), newTopology(t, template("t3.medium"), workerGroup(), silent), nil)
	if diff := cmp.Diff(map[string][]string{alarm().Ref().String(): {"in-place", "enabled"}}, changesByRef(plan)); diff != "" {
		t.Error(diff)
	}
}
