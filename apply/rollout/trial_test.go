package rollout

import (
	"testing"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestACommitForAnotherGroupGivesNoDrainsBackToATrial(t *testing.T) {
	r := newRollout(t)
	r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}}
	r.deploy("web-1", "i-a1", false)
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)

	r.replace("i-a1")
	r.webPod().Created = r.in.At
	record := r.Record
	record.Trials[groupA] = TrialRecord{Emptied: map[string]time.Time{"i-a1": r.in.At}}

	for _, digest := range []string{"first", "second"} {
		r.plan.digest = digest
		r.in.At = r.in.At.Add(time.Minute)
		_, state := advance(newView(r.in.WithMachines(record.IsValidated), r.plan, r.checks), record)
		kinds := state.seen.listKinds()
		if got := state.seen.listCohorts(kinds)[kinds[groupA]]; !got.IsOnTrial("shop/Deployment/web", r.in.At) || len(got.Emptied) != 1 {
			t.Errorf("with the %s commit, the trial is %+v, want one that has cost one node", digest, got)
		}
	}
}

func TestOtherGroupsBootOnceOneNewWorkerIsValidated(t *testing.T) {
	for name, c := range map[string]struct {
		hasOwnPace   bool
		bake         time.Duration
		observations int
		want         condition.MessageID
	}{
		"not before":                 {observations: 2, want: condition.CanaryFirst},
		"then they do":               {observations: 3},
		"unless they set a pace":     {observations: 3, hasOwnPace: true, want: condition.CanaryFirst},
		"or the first node is baked": {observations: 3, bake: time.Hour, want: condition.CanaryFirst},
	} {
		r := newRollout(t)
		r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}, groupB: {SlowStart: !c.hasOwnPace}}
		r.checks.Bake = c.bake
		r.reconcile(1)
		r.startRollout()
		r.reconcile(c.observations)

		if got := r.MayReplace(groupB, "i-b1", withoutDrain); got.MessageID != c.want {
			t.Errorf("%s: a boot waits for %q, want %q", name, got.MessageID, c.want)
		}
		r.wantWait(groupB, "i-b1", condition.CanaryFirst)
	}
}

func TestAMemberOfAStatefulSetIsAtRiskUntilItsTrialIsOver(t *testing.T) {
	const db = "shop/StatefulSet/db"
	r := newRollout(t)
	r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}, groupB: {SlowStart: true}}
	for _, node := range []string{"i-a1", "i-b1", "i-b2"} {
		r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, kube.Pod{Name: "shop/db-" + node, Node: node, Workload: db, Movable: true, Ready: true})
	}
	r.in.Kubernetes.Replicas = map[string]int{db: 3}
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)

	r.replace("i-a1")
	for i := range r.in.Kubernetes.Pods {
		r.in.Kubernetes.Pods[i].Created = r.in.At
	}

	for minute, want := range []int{1, 1, 1, 1, 1, 0} {
		r.reconcile(1)
		kinds := r.seen.listKinds()
		if got := r.seen.listSets(kinds, r.seen.listCohorts(kinds))[db]; got.AtRisk != want || got.Replicas != 3 {
			t.Errorf("after %d minutes, the set is %+v, want %d of 3 at risk", minute+1, got, want)
		}
	}
}

func TestTheGroupThatHasTheSurgeGoesFirst(t *testing.T) {
	r := newRollout(t)
	r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}, groupB: {SlowStart: true}}
	r.in.Plan.SlowStarts = map[topology.Ref]bool{groupA: true, groupB: true}
	r.in.Plan.Changes = []diff.Change{{Ref: groupA, Effect: diff.Roll}, {Ref: groupB, Effect: diff.Roll}}
	r.in.Facts.Desired = map[topology.Ref]int{groupB: 3}
	r.in.Facts.Marks = map[topology.Ref]groupstatus.Marks{groupB: {Surge: groupstatus.Surge{Size: 2, Count: 1, Max: 3}}}
	r.reconcile(1)

	r.wantWait(groupA, "i-a1", condition.CanaryFirst)
	r.wantWait(groupB, "i-b1", "")
}

func TestATrialCountsEveryNodeThatHasLostPods(t *testing.T) {
	for name, c := range map[string]struct {
		id     string
		change func(node *kube.Node, now time.Time)
		want   int
	}{
		"a drain that was postponed": {id: "i-a1", want: 1, change: func(node *kube.Node, _ time.Time) { node.DrainPostponed = true }},
		"a node of an earlier commit": {id: "i-new", want: 1, change: func(node *kube.Node, now time.Time) {
			node.Schedulable, node.Draining, node.DrainedAt, node.PodsToEvict = false, now, now, []string{"web"}
		}},
		"a successor that never had a pod": {id: "i-new", change: func(node *kube.Node, now time.Time) {
			node.Schedulable, node.Draining, node.DrainedAt, node.PodsToEvict = false, now, now, []string{}
		}},
	} {
		r := newRollout(t)
		r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {SlowStart: true}}
		r.reconcile(1)
		r.startRollout()
		r.reconcile(3)
		r.setFate(r.in.Dispositions["i-a1"], "i-new")

		node := r.in.Kubernetes.Nodes.ByInstance[c.id]
		c.change(&node, r.in.At)
		r.in.Kubernetes.Nodes.ByInstance[c.id] = node
		r.reconcile(1)

		if got := r.Record.Trials[groupA].Emptied; len(got) != c.want {
			t.Errorf("%s: the trial has cost %v, want %d nodes", name, got, c.want)
		}
		if !r.seen.needsTrial(c.id) {
			t.Errorf("%s: its pods move without a trial", name)
		}
	}
}

func TestAPaceThatIsSetLaterHoldsTheNodesThatWereCordonedAhead(t *testing.T) {
	r := newRollout(t)
	r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {MaxSurge: topology.Count{N: 1}}}
	r.reconcile(1)
	r.startRollout()
	for i := range r.in.Instances {
		r.in.Instances[i].Lifecycle, r.in.Instances[i].Healthy = "InService", true
	}
	r.reconcile(3)

	old := []string{"i-a1", "i-a2"}
	for _, id := range old {
		node := r.in.Kubernetes.Nodes.ByInstance[id]
		node.Schedulable, node.Draining = false, r.in.At
		r.in.Kubernetes.Nodes.ByInstance[id] = node
	}
	r.reconcile(1)

	remove := action.RemoveWorkers{Group: topology.AutoScalingGroup{Name: groupA.Name}, Reason: action.ForRollout, Instances: old}
	got := r.SelectWorkers(r.in.WithMachines(r.Record.IsValidated), remove)
	if len(got.Continue) != 2 || len(got.Held) != 1 || len(got.Return) != 0 {
		t.Errorf("of %v, %v are held and %v return, want one held for maxSurge: 1", got.Continue, got.Held, got.Return)
	}
}
