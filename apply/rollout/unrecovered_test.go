package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
)

// newBrokenRollout has evicted two of three pods, which have crashed for eight of their ten minutes.
func newBrokenRollout(t *testing.T) *rollout {
	r := newRollout(t)
	r.deploy("web-1", "i-a1", false)
	r.deploy("web-2", "i-a1", false)
	r.deploy("web-3", "i-a2", false)
	r.reconcile(1)

	r.startRollout()
	r.replace("i-a1")
	r.setPodState(crashLoop, "web-1", "web-2")
	r.reconcile(8)
	return r
}

func TestAPostponedDrainGivesAFailingWorkloadNoMoreTime(t *testing.T) {
	r := newRollout(t)
	r.deploy("web-1", "i-a1", false)
	r.deploy("web-2", "i-a1", false)
	r.reconcile(1)

	// The first pod moves and crashes, so its disruption budget keeps the second on the node.
	r.startRollout()
	r.RecordDrain("i-a1")
	r.save()
	r.setDraining(r.in.At)
	first := slices.IndexFunc(r.in.Kubernetes.Pods, func(pod kube.Pod) bool { return pod.Name == "shop/web-1" })
	r.in.Kubernetes.Pods[first].Node = "i-new"
	r.setPodState(crashLoop, "web-1")
	r.reconcile(8)

	node := r.in.Kubernetes.Nodes.ByInstance["i-a1"]
	node.Draining = time.Time{}
	node.DrainPostponed = true
	r.in.Kubernetes.Nodes.ByInstance["i-a1"] = node
	r.reconcile(5)

	r.wantWait(groupA, "i-a2", condition.HealthRegressed)
}

func TestADamagedWorkloadKeepsItsLastPodWithoutTheRecordOfItsRollout(t *testing.T) {
	for name, lose := range map[string]func(*rollout){
		"the damage is remembered": func(r *rollout) {
			*r.Record = Record{}
			r.in.Watch.Best = map[string]int{"shop/Deployment/web": 3}
		},
		"nothing is recorded in a pause": func(r *rollout) {
			*r.Record = Record{}
			r.in.Mode = input.ModeFinishInFlight
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBrokenRollout(t)
			lose(r)
			r.save()
			r.reconcile(1)

			r.RecordDrain("i-a2")

			if kept := r.Evictions.ClaimPods("i-a2").LastReplicas; len(kept) != 1 {
				t.Errorf("the drain keeps %v, want the last ready pod", kept)
			}
		})
	}
}

func TestDamageStopsOnlyTheAttemptDuringWhichItBegan(t *testing.T) {
	r := newRollout(t)
	r.reconcile(2)

	damage := condition.Of(condition.TargetsMissing, "why", "load balancer shop lacks healthy targets", "id", "load-balancer/shop")
	r.in.Watch.Damage = []condition.Condition{damage.WithSince(r.in.At)}
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)

	r.plan.digest = "a commit for another group"
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", condition.HealthRegressed)

	r.plan.groups[slices.IndexFunc(r.plan.groups, func(g trackedGroup) bool { return g.Ref == groupA })].WantedTemplate = "the fix"
	r.reconcile(1)
	r.wantWait(groupA, "i-a1", "")
}
