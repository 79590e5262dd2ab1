package planning

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

var noon = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)

// exampleCluster returns the HA example with the given annotations.
func exampleCluster(t *testing.T, annotations string) desired.Cluster {
	t.Helper()
	text := string(examples.HA)
	if annotations != "" {
		text = strings.Replace(text, "name: ha.example.com\n", "name: ha.example.com\n  annotations: {"+annotations+"}\n", 1)
	}
	return sketchtest.Cluster(t, text)
}

// exampleWithInstances returns the topology of the HA example, and up-to-date instances for each of its groups.
func exampleWithInstances(t *testing.T, workers int, edit func(i int, m *topology.Instance)) (topology.Topology, []topology.Instance) {
	t.Helper()
	have := exampleCluster(t, "").Topology
	var instances []topology.Instance
	for _, g := range topology.Of[topology.AutoScalingGroup](have) {
		n := 1
		if g.Role == topology.Worker {
			n = workers
		}
		for i := range n {
			m := topology.Instance{
				ID: fmt.Sprintf("i-%02d", len(instances)), Group: g.Ref(), Role: g.Role, Zone: g.Zones[i%len(g.Zones)], Template: g.Template,
				State: "running", Lifecycle: "InService", Healthy: true, Launched: noon.Add(-time.Hour),
			}
			edit(len(instances), &m)
			instances = append(instances, m)
		}
	}
	return have, instances
}

func planAtNoon(t *testing.T, annotations string, have topology.Topology, instances []topology.Instance) Planned {
	t.Helper()
	cluster := exampleCluster(t, annotations)
	p := &draft{manifests: cluster, Planned: Planned{Cluster: cluster, State: actual.State{Topology: have, Instances: instances}, At: noon}}
	err := Planner{Kops: sketchtest.New(t)}.computeDiff(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	p.Steps = order.Steps(p.Plan, nil)
	return p.Planned
}

const rollNow = `quorate.dev/roll-at: "2026-11-21T12:00:00Z"`

// stageSummary has the fields of a rollout stage that tests compare.
type stageSummary struct {
	Role                     topology.Role
	Instances, Each, Seconds int
	Learned                  int
	Pace                     string
	Margins                  []render.Margin
}

func summarizeStages(r render.Rollout) []stageSummary {
	var out []stageSummary
	for _, s := range r.Stages {
		b := stageSummary{Role: s.Role, Instances: len(s.Instances), Each: s.SecondsPerInstance, Seconds: s.Seconds, Learned: s.SampleSize, Margins: s.Margins}
		if s.Pace != nil {
			b.Pace = s.Pace.String()
		}
		out = append(out, b)
	}
	return out
}

func TestPlanDescribesEveryRolloutStage(t *testing.T) {
	took := []time.Duration{4 * time.Minute, 0, 6 * time.Minute, 3 * time.Minute, 2 * time.Minute, 90 * time.Second}
	have, instances := exampleWithInstances(t, 6, func(i int, m *topology.Instance) {
		if i < len(took) {
			m.ReadyAfter = took[i]
		}
	})
	p := planAtNoon(t, rollNow, have, instances)
	got := describeRollout(p)
	full := []render.Margin{{Etcd: "events", Voters: 3, Majority: 2, Before: 3, During: 2, After: 3}, {Etcd: "main", Voters: 3, Majority: 2, Before: 3, During: 2, After: 3}}
	controlPlane := stageSummary{Role: topology.ControlPlane, Instances: 1, Each: 360, Seconds: 360, Learned: 2, Margins: full}
	want := []stageSummary{controlPlane, controlPlane, controlPlane, {
		Role: topology.Worker, Instances: 6, Each: 120, Seconds: 720, Learned: 3,
		Pace: "1 extra instance at a time, 6 batches, starting with a single instance",
	}}
	if diff := cmp.Diff(want, summarizeStages(got)); diff != "" {
		t.Error(diff)
	}
	if got.Seconds != 3*360+720 {
		t.Errorf("total = %d seconds, want the sum of the control-plane stages and the worker stage", got.Seconds)
	}
	if got.Stages[0].Instances[0].Reason != "launched before 2026-11-21T12:00:00Z (quorate.dev/roll-at)" || got.Stages[0].ReadyWithin != 900 {
		t.Errorf("first stage = %+v, want the roll-at reason and ReadyWithin 900", got.Stages[0])
	}
}

func TestRolloutEstimateUsesADefaultWithoutSamples(t *testing.T) {
	have, instances := exampleWithInstances(t, 3, func(int, *topology.Instance) {})
	for _, s := range describeRollout(planAtNoon(t, rollNow, have, instances)).Stages {
		if s.SecondsPerInstance != 300 || s.SampleSize != 0 {
			t.Errorf("stage = %+v, want 300 seconds per instance and no samples", s)
		}
	}
}

func TestRolloutEstimateCountsTheWaitsForALoadBalancer(t *testing.T) {
	for name, tc := range map[string]struct {
		role topology.Role
		want int
	}{
		"a worker waits for its health checks":     {role: topology.Worker, want: 450},
		"the API's load balancer has short delays": {role: topology.ControlPlane, want: 300},
	} {
		t.Run(name, func(t *testing.T) {
			group := topology.AutoScalingGroup{Role: tc.role, TargetGroups: []topology.Ref{{Kind: topology.KindTargetGroup, Name: "shop"}}}

			if got := describeStage(Planned{}, order.Step{}, group).SecondsPerInstance; got != tc.want {
				t.Errorf("got %d seconds for each instance, want %d", got, tc.want)
			}
		})
	}
}

func TestAPlanThatReplacesNothingHasNoRollout(t *testing.T) {
	have, instances := exampleWithInstances(t, 3, func(int, *topology.Instance) {})
	if got := describeRollout(planAtNoon(t, "", have, instances)); len(got.Stages) > 0 || got.Seconds > 0 {
		t.Errorf("rollout = %+v, want it empty", got)
	}
}

// A healthy instance that is already up to date proves the template, so no canary is needed.
func TestAProvenTemplateNeedsNoCanary(t *testing.T) {
	have, instances := exampleWithInstances(t, 6, func(i int, m *topology.Instance) {
		if i == 8 {
			m.Launched = noon
		}
	})
	stages := describeRollout(planAtNoon(t, rollNow, have, instances)).Stages
	if pace := stages[len(stages)-1].Pace; pace.Canary || pace.Batches != 5 {
		t.Errorf("pace = %+v, want 5 batches and no canary", pace)
	}
}

// The unhealthy member recovers when its instance is replaced. No other instance is replaced before that.
func TestQuorumMarginsFollowTheReplacementOrder(t *testing.T) {
	group := func(zone string) topology.Ref {
		return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: zone}
	}
	seen := health.ControlPlane{ControlPlane: actual.ControlPlane{At: noon}}
	for _, m := range []struct {
		zone    string
		health  topology.MemberHealth
		learner bool
	}{{"a", topology.MemberHealthy, false}, {"b", topology.MemberUnhealthy, false}, {"c", topology.MemberHealthy, false}, {"d", topology.MemberHealthy, true}} {
		seen.Nodes = append(seen.Nodes, health.Node{Group: group(m.zone), Members: []health.Member{{Etcd: "main", Name: m.zone, Health: m.health, Learner: m.learner}}})
	}
	margins := observedVoters(seen)
	var got []string
	for _, zone := range []string{"b", "a", "d", "c"} {
		for _, m := range margins.marginsWithout(group(zone)) {
			got = append(got, zone+": "+m.String())
		}
	}
	if diff := cmp.Diff([]string{
		"b: main 2/3 → 2/3 → 3/3, majority 2",
		"a: main 3/3 → 2/3 → 3/3, majority 2",
		"c: main 3/3 → 2/3 → 3/3, majority 2",
	}, got); diff != "" {
		t.Error(diff)
	}
	if margins.source != "members as etcd answered at 12:00:00 UTC" {
		t.Error(margins.source)
	}
}

func TestThePlanShowsThePeakOfTheSurgeAndItsCost(t *testing.T) {
	have, instances := exampleWithInstances(t, 12, func(int, *topology.Instance) {})
	p := planAtNoon(t, rollNow, have, instances)
	workers := p.Steps[len(p.Steps)-1].Change.Ref
	p.prices = prices.Region{Currency: "USD", Hourly: map[string]float64{"t3.medium": 0.5}}
	p.State.Facts.Desired = map[topology.Ref]int{workers: 12}

	for room, want := range map[int]string{
		100: "up to 12 extra instances for 6.00 USD an hour, and 3 drains at a time",
		5:   "up to 5 extra instances for 2.50 USD an hour, and 3 drains at a time",
		1:   "1 extra instance at a time, 12 batches, starting with a single instance",
	} {
		p.surgeRoom = map[topology.Ref]int{workers: room}
		stages := describeRollout(p).Stages
		if got := stages[len(stages)-1].Pace.String(); got != want {
			t.Errorf("with room for %d, the pace is %q, want %q", room, got, want)
		}
	}
}
