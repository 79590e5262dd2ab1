package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
)

// placeWeb replaces the pods of the Deployment web with one for each word: a node such as a1, the same with a ! for a pod that
// crashes there, or - for one without a node.
func (r *rollout) placeWeb(nodes string) {
	r.in.Kubernetes.Pods = slices.DeleteFunc(slices.Clone(r.in.Kubernetes.Pods), func(p kube.Pod) bool { return p.Workload == webWorkload })

	for i, word := range strings.Fields(nodes) {
		name := fmt.Sprint("web-", i)
		node, crashes := strings.CutSuffix("i-"+word, "!")
		if word == "-" {
			node = ""
		}

		r.deploy(name, node, false)
		if crashes || node == "" {
			r.setPodState("not ready", name)
		}
	}
}

//nolint:dupword // each word is a pod
func TestPodsLeaveInWaves(t *testing.T) {
	for name, c := range map[string]struct {
		// before is where the pods are before the rollout, and now is where they are while i-a1 and i-a2 are drained.
		before, now      string
		removes, ignored bool
		evicted          int
	}{
		"one node had them from the start":       {before: "a1 a1 a1 b1", now: "a1 a1 a1 b1", evicted: 3},
		"they have gathered":                     {before: "a1 a2 b1 b2", now: "a1 a1 a1 a1", evicted: 1},
		"the same in a scale-down or a rollback": {before: "a1 a2 b1 b2", now: "a1 a1 a1 a1", removes: true, evicted: 1},
		"another node had two":                   {before: "a1 a2 b1 b1", now: "a1 a1 a1 a1", evicted: 2},
		"the nodes of a batch share a wave":      {before: "a1 a2 b1 b2", now: "a1 a2 b1 b2", evicted: 1},
		"the first wave runs again":              {before: "a1 a2 b1 b2", now: "new a1 a1 a1", evicted: 1},
		"it crashes":                             {before: "a1 a2 b1 b2", now: "new! a1 a1 a1"},
		"it finds no node":                       {before: "a1 a2 b1 b2", now: "- a1 a1 a1", removes: true},
		"it needs this node's replacement":       {before: "a1 a2 b1 b2", now: "- a1 a1 b1", evicted: 2},
		"a pod has always crashed":               {before: "a1 a2 b1 b2!", now: "a1 a1 b1 b2!", evicted: 1},
		"the workload was scaled down":           {before: "a1 a2 b1 b2", now: "a1 b1", evicted: 1},
		"it is ignored":                          {before: "a1 a2 b1 b2", now: "a1 a1 a1 a1", ignored: true, evicted: 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			if c.ignored {
				r.plan.ignored = []string{webWorkload}
			}
			r.placeWeb(c.before)
			r.reconcile(1)
			r.startRollout()

			if c.removes {
				r.setFate(groupstatus.Remove, "i-a1")
				r.Removals.RecordRemoval("i-a1", time.Hour)
			} else {
				r.RecordDrain("i-a1")
			}
			r.save()
			r.setDraining(r.in.At)
			r.placeWeb(c.now)
			r.reconcile(1)

			kept := slices.Concat(r.Evictions.ClaimPods("i-a1").All(), r.Evictions.ClaimPods("i-a2").All())
			if got := strings.Count(c.now, "a") - len(kept); got != c.evicted {
				t.Errorf("%d pods are evicted and %v are kept, want %d evicted", got, kept, c.evicted)
			}
		})
	}
}

func TestAFixDoesNotWaitForThePodsThatItWillMend(t *testing.T) {
	r := newRollout(t)
	r.placeWeb("a1 a2 b1 b2")
	r.reconcile(1)
	r.startRollout()
	r.launch(groupA, "i-bad", "new")
	r.replace("i-a1")

	r.placeWeb("new bad! b1 b2")
	r.setFate(groupstatus.Replace, "i-new", "i-bad")
	r.reconcile(1)

	if kept := r.Evictions.ClaimPods("i-new").All(); len(kept) > 0 {
		t.Errorf("the drain keeps %v, want no pod", kept)
	}
}

//nolint:dupword // each word is a pod
func TestARemovalDoesNotHaltWhileItsWavesMove(t *testing.T) {
	r := newScaleDown(t)
	r.placeWeb("a1 a1 a1")
	r.reconcile(1)
	r.Removals.RecordRemoval("i-a1", 10*time.Minute)
	r.save()
	r.setDraining(r.in.At)

	for _, nodes := range []string{"b1! a1 a1", "b1 b1! a1", "b1 b1 b1!"} {
		r.placeWeb(nodes)
		r.reconcile(7)
		if halt := r.Removals.Halt(); halt.IsSet() {
			t.Fatalf("with pods on %s: %s", nodes, halt)
		}
	}

	r.reconcile(7)
	if got := r.Removals.Halt().MessageID; got != condition.RemovalHalted {
		t.Errorf("RemovalHalt() = %q after the pods stood still, want %q", got, condition.RemovalHalted)
	}
}

func TestANodeThatOnlyBootsPostponesNoDrain(t *testing.T) {
	r := newRollout(t)
	r.reconcile(1)
	r.startRollout()

	r.launch(groupB, "i-added", "old")
	r.setFate(groupstatus.Replace, "i-added")
	r.in.Kubernetes.Nodes.ByInstance["i-added"] = kube.Node{Name: "i-added", Instance: "i-added"}
	if r.reconcile(2); r.Evictions.NeedsFixFirst("i-a1") {
		t.Error("a drain makes way for a node that an autoscaler has just added")
	}
	if r.reconcile(10); !r.Evictions.NeedsFixFirst("i-a1") {
		t.Error("no drain makes way for that node once its time is up")
	}
}
