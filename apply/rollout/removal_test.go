package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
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
