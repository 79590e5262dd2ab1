package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// newScaleDown returns a rollout that removes group a. Node i-a1 runs the only pod of the Deployment web.
func newScaleDown(t *testing.T) *rollout {
	r := newRollout(t)
	r.plan.groups = r.plan.groups[1:]
	r.plan.groups[0].ReplacesInstances = false
	clear(r.in.Dispositions)
	r.setFate(groupstatus.Remove, "i-a1", "i-a2")
	r.deploy("web-1", "i-a1", false)
	r.reconcile(1)
	return r
}

func (r *rollout) webPod() *kube.Pod {
	return &r.in.Kubernetes.Pods[slices.IndexFunc(r.in.Kubernetes.Pods, func(p kube.Pod) bool { return p.Workload == "shop/Deployment/web" })]
}

func (r *rollout) setDraining(since time.Time) {
	node := r.in.Kubernetes.Nodes.ByInstance["i-a1"]
	node.Draining = since
	r.in.Kubernetes.Nodes.ByInstance["i-a1"] = node
}

// moveWeb schedules the web pod on a node. If node is empty, the pod is pending.
func (r *rollout) moveWeb(node string) {
	r.webPod().Node = node
	r.setPodState("", "web")
	if node == "" {
		r.setPodState("Pending", "web")
	}
}

func (r *rollout) drainTo(node string) {
	r.Removals.RecordRemoval("i-a1", 10*time.Minute)
	r.save()
	r.setDraining(r.in.At)
	r.moveWeb(node)
}

// haltRemoval leaves the web pod pending until the removal halts, and then moves the pod back to its old node.
func (r *rollout) haltRemoval() {
	r.drainTo("")
	r.reconcile(12)
	r.setDraining(time.Time{})
	r.moveWeb("i-a1")
}

func TestCheckLastBatch(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*rollout)
		want  condition.MessageID
	}{
		"the pod runs elsewhere":              {func(r *rollout) { r.drainTo("i-b1") }, ""},
		"the pod is pending":                  {func(r *rollout) { r.drainTo("") }, condition.HealthPending},
		"it stays pending":                    {(*rollout).haltRemoval, condition.RemovalHalted},
		"the pod returns, and fits elsewhere": {func(r *rollout) { r.drainTo("i-a1") }, ""},
		"the pod returns, and fits nowhere else": {func(r *rollout) {
			r.webPod().Placement.NodeSelector = map[string]string{"group": "a"}
			r.drainTo("i-a1")
		}, condition.HealthPending},
		"the pod returns, and its instance is terminated": {func(r *rollout) {
			r.drainTo("i-a1")
			r.reconcile(3)
			r.in.Instances[0].State = "terminated"
		}, condition.HealthPending},
		"a drain is given up, and begins again before the pod is ready": {func(r *rollout) {
			r.drainTo("")
			r.reconcile(1)
			r.setDraining(time.Time{})
			r.webPod().Node = "i-a1"
			r.reconcile(1)
			r.drainTo("")
		}, condition.HealthPending},
		"the pending pod is redeployed": {func(r *rollout) {
			r.drainTo("")
			r.webPod().Name = "shop/web-new"
		}, condition.HealthPending},
		"a rollout began the drain": {func(r *rollout) {
			r.RecordDrain("i-a1")
			r.save()
			r.setDraining(r.in.At)
			r.moveWeb("")
		}, condition.HealthPending},
		"halted, and redeployed": {func(r *rollout) {
			r.haltRemoval()
			r.webPod().Name = "shop/web-new"
		}, condition.RemovalHalted},
		"halted, and the pod moves": {func(r *rollout) {
			r.haltRemoval()
			r.moveWeb("i-b1")
		}, ""},
		"halted, and a node is added": {func(r *rollout) {
			r.haltRemoval()
			r.launch(groupB, "i-b3", "old")
		}, ""},
		"halted, and a commit changes the groups": {func(r *rollout) {
			r.haltRemoval()
			r.plan.capacity = "larger"
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScaleDown(t)
			c.setup(r)
			r.reconcile(requiredSuccesses + 1)
			if got := r.Removals.CheckLastBatch(); got.MessageID != c.want {
				t.Errorf("CheckLastBatch() = %q (%s), want %q", got.MessageID, got, c.want)
			}
		})
	}
}

func TestAScaleDownDrainsTheNodeOnWhichAnEvictedPodCrashes(t *testing.T) {
	for name, c := range map[string]struct {
		node, state           string
		batchSize             int
		wantStart, wantReturn []string
	}{
		"it crashes on a node that goes anyway": {node: "i-a2", state: "CrashLoopBackOff", batchSize: 2, wantStart: []string{"i-a2"}},
		"the first drain fills the batch":       {node: "i-a2", state: "CrashLoopBackOff", batchSize: 1, wantReturn: []string{"i-a1"}},
		"it is only starting there":             {node: "i-a2", state: "ContainerCreating", batchSize: 2},
		"it crashes on a node that stays":       {node: "i-b1", state: "CrashLoopBackOff", batchSize: 2},
	} {
		r := newScaleDown(t)
		r.in.Rolling = map[topology.Ref]topology.RollingUpdate{groupA: {MaxUnavailable: topology.Count{N: c.batchSize}}}
		for i := range r.in.Instances {
			r.in.Instances[i].Lifecycle, r.in.Instances[i].Healthy = "InService", true
		}
		r.drainTo(c.node)
		r.setPodState(c.state, "web")
		r.reconcile(1)

		remove := action.RemoveWorkers{Group: topology.AutoScalingGroup{Name: groupA.Name}, Reason: action.ForScaleDown, Instances: []string{"i-a1", "i-a2"}}
		got := r.SelectWorkers(r.in, remove)
		if !slices.Equal(got.Start, c.wantStart) || !slices.Equal(got.Return, c.wantReturn) {
			t.Errorf("%s: %v start and %v return (%s), want %v and %v", name, got.Start, got.Return, got.Wait, c.wantStart, c.wantReturn)
		}
	}
}

func TestAnOldNodeThatHoldsUpARemovalIsReplacedOutOfTurn(t *testing.T) {
	for name, c := range map[string]struct {
		fate     groupstatus.Disposition
		state    string
		isHalted bool
		want     []string
	}{
		"the pod crashes on an old node": {fate: groupstatus.Replace, state: "CrashLoopBackOff", want: []string{"i-b1"}},
		"the removal has halted for it":  {fate: groupstatus.Replace, state: "CrashLoopBackOff", isHalted: true, want: []string{"i-b1"}},
		"the node stays":                 {fate: groupstatus.Keep, state: "CrashLoopBackOff"},
		"the pod is only starting":       {fate: groupstatus.Replace, state: "ContainerCreating"},
	} {
		r := newScaleDown(t)
		r.setFate(c.fate, "i-b1")
		r.drainTo("i-b1")
		r.setPodState(c.state, "web")
		r.reconcile(2)
		if c.isHalted {
			r.reconcile(10)
		}

		got := r.seen.validateGroup(r.plan.groups[0]).Superseded
		if isHalted := r.Removals.Halt().IsSet(); !slices.Equal(got, c.want) || isHalted != c.isHalted {
			t.Errorf("%s: %v go first, and halted is %t; want %v and %t", name, got, isHalted, c.want, c.isHalted)
		}
	}
}

func TestTheDrainOfSuchANodeGivesTheRemovalAnotherTry(t *testing.T) {
	for name, c := range map[string]struct {
		drained              string
		after                int
		wantBudget, wantHalt bool
	}{
		"before the halt":          {drained: "i-b1", after: 8, wantBudget: true},
		"after the halt":           {drained: "i-b1", after: 12, wantBudget: true},
		"the pod is not on it":     {drained: "i-b2", after: 8, wantHalt: true},
		"the same, after the halt": {drained: "i-b2", after: 12, wantHalt: true},
	} {
		r := newScaleDown(t)
		r.setFate(groupstatus.Replace, "i-b1", "i-b2")
		r.drainTo("i-b1")
		r.setPodState("CrashLoopBackOff", "web")
		emptied := r.in.Kubernetes.Nodes.ByInstance["i-a1"]
		emptied.DrainedAt = r.in.At
		r.in.Kubernetes.Nodes.ByInstance["i-a1"] = emptied
		r.reconcile(c.after)

		hasBudget := !r.ClaimBudget(c.drained).IsSet()
		r.RecordWorkerDrain(r.in, action.RemoveWorkers{Reason: action.ForRollout}, r.in.Kubernetes.Nodes.ByInstance[c.drained])
		r.save()
		r.reconcile(8)
		if isHalted := r.Removals.Halt().IsSet(); hasBudget != c.wantBudget || isHalted != c.wantHalt {
			t.Errorf("%s: it may be drained: %t, halted: %t; want %t and %t", name, hasBudget, isHalted, c.wantBudget, c.wantHalt)
		}
	}
}

func TestAHaltedScaleDownHoldsNoFix(t *testing.T) {
	group := topology.AutoScalingGroup{Name: groupA.Name}
	change := diff.Change{Ref: groupA, Old: []diff.OldInstance{{Instance: topology.Instance{ID: "i-a1"}, Surplus: true}}}

	for isHalted, want := range map[bool]action.RemovalReason{false: action.ForScaleDown, true: action.ForRollout} {
		r := newScaleDown(t)
		if isHalted {
			r.haltRemoval()
		}

		decision := fixWorkers(Input{Turn: Turn{Scope: ScopeFix, Instances: []string{"i-a1", "i-a2"}}}, r.State, change, group)
		if got := decision.Actions[len(decision.Actions)-1].(action.RemoveWorkers).Reason; got != want {
			t.Errorf("halted is %t: the workers go for a %v, want a %v", isHalted, got, want)
		}
	}
}
