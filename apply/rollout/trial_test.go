package rollout

import (
	"testing"
	"time"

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
