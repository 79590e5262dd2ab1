package rollout

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
)

const webWorkload = "shop/Deployment/web"

func (r *rollout) deletePod(name string) {
	r.in.Kubernetes.Pods = slices.DeleteFunc(slices.Clone(r.in.Kubernetes.Pods), func(p kube.Pod) bool { return p.Name == "shop/"+name })
}

func TestEvictedWorkloadHaltsUntilItRecoversAndNeverRollsBack(t *testing.T) {
	for name, c := range map[string]struct {
		afterDrain func(*rollout)
		want       condition.MessageID
	}{
		"the pod runs again": {func(*rollout) {}, ""},
		"the replica that was always pending is pending again": {func(r *rollout) { r.setPodState("Pending", "web-3") }, ""},
		"two pods fail": {func(r *rollout) { r.setPodState(crashLoop, "web-1", "web-3") }, condition.HealthRegressed},
		"they are not created again": {func(r *rollout) {
			r.deletePod("web-1")
			r.deletePod("web-3")
		}, condition.HealthRegressed},
		"the controller wants fewer": {func(r *rollout) {
			r.deletePod("web-1")
			r.deletePod("web-3")
			r.in.Kubernetes.Replicas[webWorkload] = 1
		}, ""},
		"a pod is within its grace period": {func(r *rollout) {
			r.deletePod("web-3")
			r.webPod().Ready = false
			r.webPod().Terminating = true
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.in.Kubernetes.Replicas = map[string]int{webWorkload: 3}
			r.deploy("web-1", "i-a1", false)
			r.deploy("web-2", "i-b1", false)
			r.deploy("web-3", "", false)
			r.setPodState("Pending", "web-3")
			r.reconcile(1)
			r.startRollout()
			r.setPodState("", "web-3") // it finds room on the extra node
			r.reconcile(3)
			r.replace("i-a1")
			c.afterDrain(r)
			r.reconcile(20)
			r.wantWait(groupA, "i-a2", c.want)
			r.wantCause("")

			r.deploy("web-4", "i-new", false)
			r.reconcile(3)
			r.wantWait(groupA, "i-a2", "")
		})
	}
}

func TestOnlyTouchedGroupsCanHalt(t *testing.T) {
	for name, c := range map[string]struct {
		changes, touchesAll bool
		want                condition.MessageID
	}{
		"the group does not change": {},
		"it is resized":             {changes: true, want: condition.HealthRegressed},
		"the network changes":       {touchesAll: true, want: condition.HealthRegressed},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRollout(t)
			r.plan.groups[1].ReplacesInstances = false
			r.plan.groups[1].Changes = c.changes
			r.plan.touchesAll = c.touchesAll
			r.reconcile(1)
			r.launch(groupB, "i-b3", "old")
			r.setPodState(crashLoop, "agent-i-b3")
			r.reconcile(20)
			r.wantWait(groupA, "i-a1", c.want)
		})
	}
}

func TestGroupsShareOneDisruptionBudget(t *testing.T) {
	for name, c := range map[string]struct {
		parallel         int
		earlierReconcile bool
		// emptyAs is the fate of the node of the earlier drain, if that has ended.
		emptyAs groupstatus.Disposition
		next    string
		want    condition.MessageID
	}{
		"the same group":                 {next: "i-a2"},
		"another group":                  {next: "i-b1", want: condition.OtherGroupDrains},
		"a drain that began earlier":     {next: "i-b1", earlierReconcile: true, want: condition.OtherGroupDrains},
		"an empty node that is replaced": {next: "i-b1", earlierReconcile: true, emptyAs: groupstatus.Replace},
		"an empty node that is surplus":  {next: "i-b1", earlierReconcile: true, emptyAs: groupstatus.Remove, want: condition.OtherGroupDrains},
		"two groups are allowed":         {next: "i-b1", parallel: 2},
		"a node that is not ready":       {next: "i-b2"},
	} {
		r := newRollout(t)
		r.plan.groups[1].Parallel = c.parallel
		r.in.Kubernetes.Nodes.ByInstance["i-b2"] = kube.Node{Name: "i-b2"}
		r.reconcile(1)
		r.ClaimBudget("i-a1")
		if c.earlierReconcile {
			r.setDraining(r.in.At)
			r.reconcile(1)
		}
		if c.emptyAs != groupstatus.Keep {
			node := r.in.Kubernetes.Nodes.ByInstance["i-a1"]
			node.DrainedAt = r.in.At
			r.in.Kubernetes.Nodes.ByInstance["i-a1"] = node
			r.setFate(c.emptyAs, "i-a1")
			r.reconcile(1)
		}

		if got := r.ClaimBudget(c.next).MessageID; got != c.want {
			t.Errorf("%s: ClaimBudget = %q, want %q", name, got, c.want)
		}
	}
}

func TestDrainKeepsTheLastReplica(t *testing.T) {
	unschedulable := func(r *rollout) {
		r.webPod().Node = ""
		r.setPodState("Pending", "web-1")
	}
	for name, c := range map[string]struct {
		setup func(*rollout)
		keeps bool
	}{
		"both are on this node":                           {setup: func(*rollout) {}, keeps: true},
		"one runs elsewhere":                              {setup: func(r *rollout) { r.moveWeb("i-b1") }},
		"one is on another node of the batch":             {setup: func(r *rollout) { r.moveWeb("i-a2") }, keeps: true},
		"the successor crashes":                           {setup: func(r *rollout) { r.setPodState(crashLoop, "web-1") }, keeps: true},
		"it was scaled to one":                            {setup: func(r *rollout) { r.deletePod("web-1") }},
		"the successor waits for this node's replacement": {setup: unschedulable},
		"this node gets no replacement": {setup: func(r *rollout) {
			unschedulable(r)
			r.setFate(groupstatus.Remove, "i-a1")
		}, keeps: true},
		"new nodes refuse the pod": {setup: func(r *rollout) {
			unschedulable(r)
			r.in.Kubernetes.Nodes.ByInstance["i-new"] = kube.Node{Name: "i-new", Ready: true, Taints: []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}}
		}, keeps: true},
	} {
		r := newRollout(t)
		r.deploy("web-1", "i-a1", false)
		r.deploy("web-2", "i-a1", false)
		r.reconcile(1)
		r.startRollout()
		r.RecordDrain("i-a1")
		r.save()
		c.setup(r)
		r.reconcile(1)
		kept := slices.Concat(r.Evictions.ClaimPods("i-a2").All(), r.Evictions.ClaimPods("i-a1").All())
		if slices.Equal(kept, []string{"shop/web-2"}) != c.keeps || len(kept) > 1 {
			t.Errorf("%s: kept %v, want shop/web-2 kept = %t", name, kept, c.keeps)
		}
	}
}

func TestSlowDrainDoesNotHaltWhileItsPodsMove(t *testing.T) {
	r := newRollout(t)
	pods := []string{"web-1", "web-2", "web-3", "web-4"}
	for _, name := range pods {
		r.deploy(name, "i-a1", false)
	}
	r.reconcile(1)
	r.startRollout()
	r.reconcile(3)
	r.RecordDrain("i-a1")
	r.save()
	node := r.in.Kubernetes.Nodes.ByInstance["i-a1"]
	node.Draining = r.in.At
	r.in.Kubernetes.Nodes.ByInstance["i-a1"] = node
	for _, name := range pods {
		r.setPodState("", pods...)
		r.deletePod(name)
		r.deploy(name, "i-b1", false)
		r.setPodState("Pending", name)
		r.reconcile(7)
		r.wantWait(groupA, "i-a2", condition.HealthPending)
	}
	r.reconcile(10)
	r.wantWait(groupA, "i-a2", condition.HealthRegressed)
}
