package rollout

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// pod returns the pod with this name in the namespace shop.
func (r *rollout) pod(name string) *kube.Pod {
	pods := r.in.Kubernetes.Pods
	return &pods[slices.IndexFunc(pods, func(pod kube.Pod) bool { return pod.Name == "shop/"+name })]
}

// create adds a ready pod, and lets the clock of the API server move on.
func (r *rollout) create(name, node string) {
	r.deploy(name, node, false)
	r.pod(name).Created = r.in.At.Add(time.Second)

	r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, kube.Pod{Name: "jobs/" + name, Created: r.in.At.Add(2 * time.Second)})
}

// move drains and terminates an instance. Its pod is created again on i-new, under the same name.
func (r *rollout) move(id, pod string) {
	r.replace(id)
	r.reconcile(1)
	r.deletePod(pod)
	r.create(pod, "i-new")
}

func (r *rollout) setStarting(pod string) {
	r.setPodState("ContainerCreating", pod)
	r.pod(pod).Starting = true
}

// newWideRollout has one pod of web on each of the six nodes of group a. The first of them has been replaced.
func newWideRollout(t *testing.T) *rollout {
	r := newRollout(t)
	for n := 1; n <= 6; n++ {
		id := fmt.Sprint("i-a", n)
		if n > 2 {
			r.launch(groupA, id, "old")
			r.setFate(groupstatus.Replace, id)
		}
		r.create(fmt.Sprint("web-", n), id)
	}
	r.in.Kubernetes.Replicas = map[string]int{webWorkload: 6}

	r.reconcile(1)
	r.startRollout()
	r.reconcile(requiredSuccesses)
	r.move("i-a1", "web-1")
	r.reconcile(requiredSuccesses)
	return r
}

func TestWhatHoldsUpTheNextDrain(t *testing.T) {
	for name, c := range map[string]struct {
		// happens follows the second drain, which has moved web-2.
		happens func(*rollout)
		want    condition.MessageID
	}{
		"the successor is starting": {
			happens: func(r *rollout) { r.setStarting("web-2") },
		},
		"it is starting, and this is the group's drain canary": {
			happens: func(r *rollout) {
				r.setStarting("web-2")
				r.Record.DrainCanaries[groupA] = &DrainCanary{Instance: "i-a2"}
				r.save()
			},
			want: condition.HealthPending,
		},
		"it has had its time to start": {
			happens: func(r *rollout) { r.setPodState("not ready", "web-2") },
			want:    condition.HealthPending,
		},
		"it crashes, although an earlier successor runs": {
			happens: func(r *rollout) { r.setPodState(crashLoop, "web-2") },
			want:    condition.HealthPending,
		},
		"it is not created, and another pod crashes": {
			happens: func(r *rollout) {
				r.deletePod("web-2")
				r.setPodState(crashLoop, "web-6")
			},
			want: condition.HealthPending,
		},
		"a pod crashes that was never evicted": {
			happens: func(r *rollout) { r.setPodState(crashLoop, "web-6") },
		},
		"a node-critical pod crashes on one old node": {
			happens: func(r *rollout) { r.setPodState(crashLoop, "agent-i-b1") },
		},
		"it crashes on two old nodes": {
			happens: func(r *rollout) { r.setPodState(crashLoop, "agent-i-b") },
			want:    condition.HealthPending,
		},
		"the owners deploy a revision that crashes": {
			happens: func(r *rollout) {
				r.deletePod("web-6")
				r.create("web-next", "i-new")
				r.pod("web-next").Revision = "next"
				r.setPodState(crashLoop, "web-next")
			},
		},
		"the oldest successor crashes after some minutes": {
			happens: func(r *rollout) {
				r.reconcile(requiredSuccesses)
				r.setPodState(crashLoop, "web-1")
			},
			want: condition.HealthPending,
		},
		"one successor crashes later, and an older one lasts": {
			happens: func(r *rollout) {
				r.reconcile(requiredSuccesses)
				r.setPodState(crashLoop, "web-2")
			},
		},
		"two successors crash later, and an older one lasts": {
			happens: func(r *rollout) {
				r.reconcile(1)
				r.move("i-a3", "web-3")
				r.reconcile(requiredSuccesses)
				r.setPodState(crashLoop, "web-2", "web-3")
			},
			want: condition.HealthPending,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newWideRollout(t)
			r.move("i-a2", "web-2")

			c.happens(r)
			r.reconcile(1)

			r.wantWait(groupA, "i-a4", c.want)
		})
	}
}

func TestAPodThatWasNeverEvictedIsReported(t *testing.T) {
	r := newWideRollout(t)

	r.setPodState(crashLoop, "web-6")
	r.reconcile(1)

	const want = "failing, but not because of a drain: web-6: CrashLoopBackOff on i-a6"
	if got := r.Summarize().UnrelatedFailures; got != want {
		t.Errorf("UnrelatedFailures = %q, want %q", got, want)
	}
}

func TestHowManyPodsABatchEvicts(t *testing.T) {
	for name, c := range map[string]struct {
		// scaledTo is the number of replicas when the batch begins. The added ones are on nodes of another group.
		scaledTo int
		crashing []string
		want     int
	}{
		"a small workload loses what one node had":         {scaledTo: 6, want: 1},
		"a larger one loses a quarter":                     {scaledTo: 12, want: 3},
		"a pod that was never evicted uses up no wave":     {scaledTo: 6, crashing: []string{"web-6"}, want: 1},
		"a successor that has crashed does":                {scaledTo: 6, crashing: []string{"web-1"}},
		"the last pod stays, whatever has broken the rest": {scaledTo: 6, crashing: []string{"web-1", "web-3", "web-4", "web-5", "web-6"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newWideRollout(t)
			for n := 6; n < c.scaledTo; n++ {
				r.create(fmt.Sprint("web-added-", n), "i-b1")
			}
			r.in.Kubernetes.Replicas[webWorkload] = c.scaledTo
			r.setPodState(crashLoop, c.crashing...)
			r.reconcile(1)

			evicted := 0
			for _, id := range []string{"i-a2", "i-a3", "i-a4", "i-a5"} {
				r.RecordDrain(id)
				evicted += len(r.seen.ledger.ListReadyPods(r.seen.node(id).Name)) - len(r.Evictions.ClaimPods(id).All())
			}

			if evicted != c.want {
				t.Errorf("%d ready pods are evicted, want %d", evicted, c.want)
			}
		})
	}
}

func TestAWorkloadThatIsNeverCompleteWhileDrainsOverlapDoesNotHalt(t *testing.T) {
	r := newWideRollout(t)

	for n := 2; n <= 5; n++ {
		pod := fmt.Sprint("web-", n)
		r.move(fmt.Sprint("i-a", n), pod)
		r.setPodState("", "web")
		r.setStarting(pod)
		r.reconcile(4)
	}

	r.wantWait(groupA, "i-a6", "")
}

func TestAllPodsAreReadUnlessWorkersOnlyBoot(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*rollout)
		want    bool
	}{
		"the group can spare no node":           {happens: func(*rollout) {}, want: true},
		"the new node is about to be validated": {happens: func(r *rollout) { r.reconcile(1) }},
		"it is late":                            {happens: func(r *rollout) { r.in.At = r.in.At.Add(time.Hour) }},
		"the autoscaler has freed a node":       {happens: func(r *rollout) { r.plan.groups[0].Desired-- }},
		"a node is draining":                    {happens: func(r *rollout) { r.setDraining(r.in.At) }},
		"evicted pods have not recovered":       {happens: func(r *rollout) { r.Record.Workloads[webWorkload] = eviction.Entry{Moving: true} }},
		"a fix replaces the new node":           {happens: func(r *rollout) { r.setFate(groupstatus.Replace, "i-new") }},
		"the change is reverted":                {happens: func(r *rollout) { r.plan.groups[0].IsReverted = true }},
		"another commit has arrived":            {happens: func(r *rollout) { r.plan.digest = "second" }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {MaxSurge: topology.Count{N: 1}}}
			r.reconcile(1)
			r.startRollout()
			r.reconcile(1)

			c.happens(r)

			if got := r.Record.isOnlyBooting(r.in, r.plan); got != c.want {
				t.Errorf("isOnlyBooting() = %t, want %t", got, c.want)
			}
		})
	}
}

func TestHowManyObservationsValidateANode(t *testing.T) {
	for name, c := range map[string]struct{ pods, want int }{
		"a cluster that is observed often needs three": {pods: 14_000, want: 3},
		"one with 15,000 pods needs two":               {pods: 15_000, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.in.Kubernetes.Pods = append(r.in.Kubernetes.Pods, make([]kube.Pod, c.pods)...)
			r.reconcile(1)
			r.startRollout()

			for count := 1; count <= c.want; count++ {
				r.reconcile(1)
				if got := r.Record.IsValidated("i-new"); got != (count == c.want) {
					t.Errorf("IsValidated(i-new) = %t after %d observations", got, count)
				}
			}
		})
	}
}
