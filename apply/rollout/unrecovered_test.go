package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/apply/input"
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

func TestDamageStaysOnRecordUntilTheWorkloadRecovers(t *testing.T) {
	for name, tc := range map[string]struct {
		event       func(*rollout)
		wantOverdue bool
	}{
		"the time runs on outside a window": {
			event:       func(r *rollout) { r.in.Mode = input.ModeFinishInFlight },
			wantOverdue: true,
		},
		"another commit gives no more time": {
			event:       func(r *rollout) { r.plan.digest = "second" },
			wantOverdue: true,
		},
		"the next rollout does not take the damage for normal": {
			event: func(r *rollout) {
				r.Record.Finish()
				r.save()
			},
			wantOverdue: true,
		},
		"a pod that has moved gives more time": {
			event: func(r *rollout) { r.setPodState("", "web-1") },
		},
		"successors that crash later are the rollout's": {
			event: func(r *rollout) {
				r.setPodState("", "web")
				r.reconcile(requiredSuccesses)
				r.setPodState(crashLoop, "web")
				r.reconcile(20)
			},
			wantOverdue: true,
		},
		"a failure after the rollout is not": {
			event: func(r *rollout) {
				r.setPodState("", "web")
				r.reconcile(requiredSuccesses)
				r.Record.Finish()
				r.save()
				r.setPodState(crashLoop, "web")
				r.reconcile(20)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBrokenRollout(t)

			tc.event(r)
			r.reconcile(5)

			damage, found := r.Record.Workloads.Damage()["shop/Deployment/web"]
			if got := found && damage.IsOverdue(r.in.At); got != tc.wantOverdue {
				t.Errorf("overdue = %t, want %t: %+v", got, tc.wantOverdue, damage)
			}
		})
	}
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

	damage, found := r.Record.Workloads.Damage()["shop/Deployment/web"]
	if !found || !damage.IsOverdue(r.in.At) {
		t.Errorf("the workload is not overdue: %+v", damage)
	}
}

func TestADamagedWorkloadKeepsItsLastPodWithoutTheRecordOfItsRollout(t *testing.T) {
	for name, lose := range map[string]func(*rollout){
		"the damage is remembered": func(r *rollout) { *r.Record = Record{Workloads: eviction.FromDamage(r.Record.Workloads.Damage())} },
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
