package rollout

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A labelStage is some nodes of a group that gets the label team=shop, with version 2 of its template.
type labelStage struct {
	count int
	// tagged is the version whose tags they have. labeledAgo is set once they have its labels too.
	tagged     string
	labeledAgo time.Duration

	notReady, unjoined, reset, tagsOnly, reverted bool
	// podAge is the age of a crashing DaemonSet pod on each of them, if there is one.
	podAge time.Duration
}

// A labelDecision counts the instances and nodes that a decision writes to.
type labelDecision struct {
	Tagged, Labeled, Finished int
	// First is the first instance that is tagged.
	First string
	Wait  condition.MessageID
}

func TestRelabelInstances(t *testing.T) {
	const settled = 2 * time.Minute

	for name, tc := range map[string]struct {
		stages []labelStage
		// checkFailsFor is how long one of the user's checks has been failing.
		checkFailsFor time.Duration
		bake          time.Duration
		noKubernetes  bool
		// target is the state of the first node in a load balancer in which all nodes were healthy.
		target      actual.TargetState
		isConfirmed bool
		want        labelDecision
	}{
		"tags alone go to all instances at once": {
			stages: []labelStage{{count: 100, tagsOnly: true}},
			want:   labelDecision{Finished: 100},
		},
		"a label goes to one Ready node first": {
			stages: []labelStage{{count: 1, notReady: true}, {count: 99}},
			want:   labelDecision{Tagged: 1, First: "i-1", Wait: condition.Relabeling},
		},
		"a node is labeled once EC2 shows its tags": {
			stages: []labelStage{{count: 1, tagged: "2"}, {count: 99}},
			want:   labelDecision{Labeled: 1, Wait: condition.Relabeling},
		},
		"the first node is watched for a minute": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: 50 * time.Second}, {count: 99}},
			want:   labelDecision{Wait: condition.Relabeling},
		},
		"a quarter of the group follows": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 99}},
			want:   labelDecision{Tagged: 25, First: "i-1", Wait: condition.Relabeling},
		},
		"a new DaemonSet pod that crashes on the first node stops the others": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled, podAge: time.Minute}, {count: 99}},
			want:   labelDecision{Wait: condition.HealthPending},
		},
		"a pod that has crashed since before does not": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled, podAge: time.Hour}, {count: 3}},
			want:   labelDecision{Tagged: 3, First: "i-1", Wait: condition.Relabeling},
		},
		"a first node that turns NotReady stops the others": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled, notReady: true}, {count: 99}},
			want:   labelDecision{Wait: condition.HealthPending},
		},
		"so does one that fails the health check of its load balancer": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 3}},
			target: actual.TargetUnhealthy,
			want:   labelDecision{Wait: condition.HealthPending},
		},
		"a user who has confirmed the loss of the pods is not asked about their load balancer": {
			stages:      []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 3}},
			target:      actual.TargetUnhealthy,
			isConfirmed: true,
			want:        labelDecision{Tagged: 3, First: "i-1", Wait: condition.Relabeling},
		},
		"a load balancer gets two minutes to notice": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: 90 * time.Second}, {count: 3}},
			target: actual.TargetHealthy,
			want:   labelDecision{Wait: condition.Relabeling},
		},
		"the first node bakes": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 3}},
			bake:   time.Hour,
			want:   labelDecision{Wait: condition.CanaryBaking},
		},
		"a revert does not": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled, reverted: true}},
			bake:   time.Hour,
			want:   labelDecision{Finished: 1},
		},
		"one failing node among many does not": {
			stages: []labelStage{
				{count: 25, tagged: "2", labeledAgo: settled},
				{count: 1, tagged: "2", labeledAgo: settled, notReady: true},
				{count: 74},
			},
			want: labelDecision{Tagged: 25, First: "i-26", Wait: condition.Relabeling},
		},
		"a check that fails since the first node stops the others": {
			stages:        []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 3}},
			checkFailsFor: time.Minute,
			want:          labelDecision{Wait: condition.HealthPending},
		},
		"a check that failed before it does not": {
			stages:        []labelStage{{count: 1, tagged: "2", labeledAgo: settled}, {count: 3}},
			checkFailsFor: 10 * time.Minute,
			want:          labelDecision{Tagged: 3, First: "i-1", Wait: condition.Relabeling},
		},
		"the nodes that a failing change has reached get the next commit at once": {
			stages: []labelStage{{count: 74}, {count: 26, tagged: "9", labeledAgo: settled, podAge: time.Minute}},
			want:   labelDecision{Tagged: 26, First: "i-74", Wait: condition.Relabeling},
		},
		"a label that was changed back is set again": {
			stages: []labelStage{{count: 1, tagged: "2", labeledAgo: settled, reset: true}, {count: 3}},
			want:   labelDecision{Labeled: 1, Wait: condition.LabelsReset},
		},
		"the change ends when all nodes have stayed healthy": {
			stages: []labelStage{{count: 4, tagged: "2", labeledAgo: settled}},
			want:   labelDecision{Finished: 4},
		},
		"labels wait for access to Kubernetes": {
			stages:       []labelStage{{count: 3, unjoined: true}},
			noKubernetes: true,
			want:         labelDecision{Wait: condition.LabelsNeedKubernetes},
		},
		"tags need no such access": {
			stages:       []labelStage{{count: 3, unjoined: true, tagsOnly: true}},
			noKubernetes: true,
			want:         labelDecision{Finished: 3},
		},
		"an instance that has not joined is waited for last": {
			stages: []labelStage{{count: 1, unjoined: true}, {count: 3, tagged: "2", labeledAgo: settled}},
			want:   labelDecision{Finished: 3, Wait: condition.NodeNotJoined},
		},
	} {
		t.Run(name, func(t *testing.T) {
			in, change := stageLabelRollout(tc.stages)
			in.Kubernetes.Nodes.HasAccess = !tc.noKubernetes

			record := Record{Active: true, Baseline: newBaseline(in.Instances, nil), Touched: map[topology.Ref]bool{change.Ref: true}}
			record.Baseline.Observed = true
			if tc.target != "" {
				balancers := []topology.Ref{topology.Given("shop")}
				in.Topology = in.Topology.Swap(change.Ref, topology.AutoScalingGroup{Name: "nodes", TargetGroups: balancers})
				in.Want = in.Topology
				in.Balancers = []actual.Balancer{{
					Ref:     balancers[0],
					Groups:  []topology.Ref{change.Ref},
					Targets: map[string]actual.TargetState{"i-0": tc.target, "i-1": actual.TargetHealthy},
				}}
				if tc.isConfirmed {
					in.StrandedWorkloads = []string{"shop/Deployment/front"}
				}
			}
			record.Digest = rolloutDigest(in.Want)
			checks := Checks{Bake: tc.bake}
			if tc.checkFailsFor > 0 {
				checks.Results = []actual.CheckResult{{Name: "errors", State: actual.CheckFailing}}
				record.Watches = map[string]*Watch{"check/errors": {Since: in.At.Add(-tc.checkFailsFor)}}
			}

			_, state := Advance(in, checks, record)
			decision := relabelInstances(Input{Cluster: in}, state, change)

			if d := cmp.Diff(tc.want, summarizeLabelDecision(decision)); d != "" {
				t.Errorf("decision (-want +got):\n%s", d)
			}
		})
	}
}

func stageLabelRollout(stages []labelStage) (input.Cluster, diff.Change) {
	group := topology.AutoScalingGroup{Name: "nodes"}.Ref()
	change := diff.Change{Ref: group, Effect: diff.InPlace}
	team := map[string]string{"team": "shop"}

	in := input.Cluster{Mode: input.ModeApply}
	in.At = time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	in.Topology, _ = topology.New(topology.AutoScalingGroup{Name: "control-plane", Role: topology.ControlPlane})
	in.Facts.LaunchedVersions = map[topology.Ref]string{group: "2"}
	in.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}

	for _, stage := range stages {
		for range stage.count {
			id := fmt.Sprint("i-", len(in.Instances))
			node := kube.Node{Name: id, Instance: id, Ready: !stage.notReady}
			instance := topology.Instance{
				ID:              id,
				Group:           group,
				Role:            topology.Worker,
				TemplateVersion: "1",
				State:           "running",
				Lifecycle:       "InService",
				Healthy:         true,
			}

			if stage.tagged != "" {
				instance.Relabel = topology.Relabel{
					Version: "1",
					Pending: []string{stage.tagged},
					Began:   in.At.Add(-5 * time.Minute),
					Tagged:  stage.tagged,
				}
			}
			if stage.labeledAgo > 0 {
				instance.Relabel.Labeled = in.At.Add(-stage.labeledAgo)
			}
			if stage.labeledAgo > 0 && !stage.reset {
				node.Labels = maps.Clone(team)
			}
			if stage.podAge > 0 {
				in.Kubernetes.Pods = append(in.Kubernetes.Pods, kube.Pod{
					Name:     "shop/agent-" + id,
					Node:     id,
					Created:  in.At.Add(-stage.podAge),
					Workload: "shop/DaemonSet/agent",
					PerNode:  true,
					Problem:  "is not ready: agent (CrashLoopBackOff)",
					State:    "CrashLoopBackOff",
				})
			}

			relabeled := diff.RelabeledInstance{Instance: instance, Tags: diff.KeyChange{Set: team}}
			if !stage.tagsOnly {
				relabeled.Labels.Set = team
				relabeled.GetsNewLabels = !stage.reverted
			}
			if !stage.unjoined {
				in.Kubernetes.Nodes.ByInstance[id] = node
			}
			in.Instances = append(in.Instances, instance)
			change.Relabeled = append(change.Relabeled, relabeled)
		}
	}

	in.Plan.Changes = []diff.Change{change}
	return in, change
}

func TestAChangeInPlaceDoesNotUndoARollback(t *testing.T) {
	for name, tc := range map[string]struct {
		haltedGroup string
		wantsWrite  bool
	}{
		"the group that has halted keeps its template": {haltedGroup: "nodes"},
		"any other group gets its new one":             {haltedGroup: "batch", wantsWrite: true},
	} {
		t.Run(name, func(t *testing.T) {
			cluster, change := stageLabelRollout([]labelStage{{count: 1, tagsOnly: true}})
			change.Fields = []diff.FieldChange{{Path: "template", Effect: diff.InPlace}}
			halted := topology.AutoScalingGroup{Name: tc.haltedGroup}.Ref()
			cluster.Facts.Marks = map[topology.Ref]groupstatus.Marks{halted: groupstatus.ParseMarks(topology.Tags{topology.TagHalted: "at=2027-01-02T11:00:00Z"})}
			in := Input{Cluster: cluster, Blocked: cluster.Halt()}

			_, state := Advance(cluster, Checks{}, Record{})
			decision := relabelGroup(in, state, change)

			if writes := len(decision.Actions) > 0; writes != tc.wantsWrite {
				t.Errorf("writes = %t, want %t: %s", writes, tc.wantsWrite, decision)
			}
			if !tc.wantsWrite && !decision.Wait.Is(condition.RollStillHalted) {
				t.Errorf("waits for %q, want the halt", decision.Wait)
			}
		})
	}
}

func summarizeLabelDecision(decision action.Decision) labelDecision {
	summary := labelDecision{Wait: decision.Wait.MessageID}
	for _, a := range decision.Actions {
		switch a := a.(type) {
		case action.LabelNode:
			summary.Labeled++
		case action.Retag:
			record, _ := topology.ParseRelabel(a.Tags.Set[topology.TagRelabeled])
			if record.Version == "2" {
				summary.Finished += len(a.IDs)
			}
			if record.Tagged == "2" && record.Labeled.IsZero() {
				summary.Tagged += len(a.IDs)
				summary.First = a.IDs[0]
			}
		}
	}
	return summary
}

func TestFindLostLabels(t *testing.T) {
	team := map[string]string{"team": "shop"}
	began := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	plan := diff.Plan{Changes: []diff.Change{{Relabeled: []diff.RelabeledInstance{{
		Instance: topology.Instance{ID: "i-1", Relabel: topology.Relabel{Pending: []string{"2"}, Began: began}},
		Labels:   diff.KeyChange{Remove: []string{"team"}},
	}}}}}

	for name, tc := range map[string]struct {
		pod kube.Pod
		// otherNode has the labels of a node that the plan leaves alone.
		otherNode    map[string]string
		want         []string
		wantStranded int
	}{
		"a pod that selects no label is not affected": {},
		"a DaemonSet loses its pods": {
			pod:          kube.Pod{PerNode: true, Placement: kube.Placement{NodeSelector: team}},
			want:         []string{"shop/web selects a label that goes away, as on node one: Kubernetes deletes its pods from those nodes"},
			wantStranded: 1,
		},
		"a DaemonSet that the unfinished change has started does not hold up its revert": {
			pod:  kube.Pod{PerNode: true, Created: began, Placement: kube.Placement{NodeSelector: team}},
			want: []string{"shop/web selects a label that goes away, as on node one: Kubernetes deletes its pods from those nodes"},
		},
		"a Deployment loses its last node": {
			pod: kube.Pod{Placement: kube.Placement{NodeSelector: team}},
			want: []string{
				"shop/web selects a label that goes away, as on node one: its pods keep running, but no node would accept a successor",
			},
			wantStranded: 1,
		},
		"a Deployment has another node": {
			pod:       kube.Pod{Placement: kube.Placement{NodeSelector: team}},
			otherNode: team,
			want: []string{
				"shop/web selects a label that goes away, as on node one: its pods keep running, and their successors go to other nodes",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := map[string]kube.Node{
				"i-1": {Name: "one", Labels: team},
				"i-2": {Name: "two", Labels: tc.otherNode},
			}
			tc.pod.Node = "one"
			tc.pod.Ready = true
			tc.pod.Workload = "shop/web"

			got := FindLostLabels(plan, nodes, []kube.Pod{tc.pod, tc.pod})

			if d := cmp.Diff(tc.want, got.Warnings); d != "" {
				t.Errorf("warnings (-want +got):\n%s", d)
			}
			if len(got.Stranded) != tc.wantStranded {
				t.Errorf("stranded workloads = %q, want %d", got.Stranded, tc.wantStranded)
			}
		})
	}
}
