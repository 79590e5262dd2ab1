package scenario

import (
	"maps"
	"slices"
	gosync "sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// workloads is the Deployment shop/web, which has one replica for each original worker.
type workloads struct {
	n   *scenario
	api *kubesim.Cluster
	// original are the workers from before the faults.
	original map[string]bool
	replicas int
	// The faults take effect with the next reconcile.
	workloadFaults
	// karpenter adds a node whenever a pod is pending.
	karpenter bool
	// crashOn is an instance type on which a critical DaemonSet crashes, and notReady a node that is not ready.
	crashOn, notReady string
	// notEvicted maps each pod that has been ready, and was not evicted since, to its node.
	notEvicted gosync.Map
}

type workloadFaults struct {
	// neverJoin keeps new workers from becoming nodes. wrongLabels lets only the original workers run the pods. noRoom does the
	// same, and limits them to one pod each.
	neverJoin, wrongLabels, noRoom bool
	// budget refuses evictions, podReturns puts an evicted pod on its node again, and podHangs keeps it from terminating.
	budget, podReturns, podHangs bool
}

// runWorkloads starts the application.
func (n *scenario) runWorkloads() *workloads {
	w := &workloads{n: n, api: n.sim.kubernetes}
	n.sim.onEviction = func(pod corev1.Pod) { w.notEvicted.Delete(pod.Name) }
	w.spreadPods()

	n.workloads = w
	n.until("the application runs", time.Hour, n.isConverged)
	return w
}

// spreadPods gives each worker one pod, which is ready at once.
func (w *workloads) spreadPods() {
	w.api.DeleteDeployment("shop", "web")
	w.notEvicted.Clear()
	w.inject(workloadFaults{})
	w.replicas = len(w.original)

	usualStartup := w.n.sim.podStartup
	w.n.sim.podStartup = func() time.Duration { return 0 }
	w.api.ApplyDeployment(kubesim.NewDeployment("shop", "web", w.replicas))
	w.n.sim.podStartup = usualStartup
}

func (w *workloads) inject(faults workloadFaults) {
	w.workloadFaults = faults
	w.n.sim.withLock(func() { w.original = maps.Clone(w.n.sim.workers) })
	w.applyFaults()
}

func (w *workloads) applyFaults() {
	w.api.SetFaults(kubesim.Faults{
		CrashNodeCritical: []string{w.crashOn},
		NotReady:          []string{w.notReady},
		HangTerminations:  w.podHangs,
		ReturnEvictedPods: w.podReturns,
		HasNoRoom:         w.hasNoRoom,
	})

	if w.budget {
		w.api.ApplyBudget(kubesim.NewExhaustedBudget("shop", "web"))
	} else {
		w.api.DeleteBudget("shop", "web")
	}

	if w.neverJoin {
		w.n.sim.withLock(func() { w.n.sim.rejectsWorkers = true })
	} else {
		w.n.sim.registerNodes()
	}
}

func (w *workloads) hasNoRoom(node string, replicas int) bool {
	if w.original[node] {
		return w.noRoom && replicas > 0
	}
	return w.noRoom || w.wrongLabels
}

func (w *workloads) beforeReconcile() {
	w.applyFaults()
	w.checkNoHardTaint()

	for _, pod := range w.api.Pods("shop") {
		if kubesim.IsPodReady(pod) {
			w.notEvicted.Store(pod.Name, pod.Spec.NodeName)
		}
		if pod.Spec.NodeName == "" && w.karpenter && !w.neverJoin {
			w.addKarpenterNode()
		}
	}
}

func (w *workloads) addKarpenterNode() {
	w.api.AddNode(kubesim.Machine{
		Host:   awssim.Guest{InstanceID: "karpenter", InstanceType: "c5.large", Zone: "us-east-1a"},
		Config: kubesim.NewNodeConfig(kubesim.RoleNode, exampleKubernetesVersion),
	}).Register()
}

// checkNoHardTaint fails if a descheduler would evict the pods of a node that waits for its turn.
func (w *workloads) checkNoHardTaint() {
	for _, node := range w.api.Nodes() {
		for _, taint := range node.Spec.Taints {
			isFromKops := taint.Key == "node-role.kubernetes.io/control-plane"
			if taint.Effect != corev1.TaintEffectPreferNoSchedule && !isFromKops && w.n.restores == 0 {
				w.n.Errorf("node %s has the taint %s", node.Name, taint.ToString())
			}
		}
	}
}

// wantNoPodLost checks that each pod was evicted before its worker went down.
func (w *workloads) wantNoPodLost() {
	w.n.Helper()
	w.n.sim.mu.Lock()
	defer w.n.sim.mu.Unlock()

	for pod, node := range w.notEvicted.Range {
		if id := node.(string); w.original[id] && !w.n.sim.workers[id] {
			w.n.Errorf("pod %s went down with worker %s", pod, id)
		}
	}
}

func (w *workloads) readyPods() (count int) {
	for _, pod := range w.api.Pods("shop") {
		if kubesim.IsPodReady(pod) {
			count++
		}
	}
	return count
}

func (w *workloads) countNodes(matches func(corev1.Node) bool) (count int) {
	for _, node := range w.api.Nodes() {
		if matches(node) {
			count++
		}
	}
	return count
}

func isCordoned(node corev1.Node) bool { return node.Spec.Unschedulable }

func isTainted(node corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "kops.k8s.io/scheduled-for-update" })
}

// countRemoved counts the original workers that AWS was told to terminate.
func (w *workloads) countRemoved() int {
	count := len(w.original)
	for _, m := range w.n.last.Planned.State.Instances {
		if w.original[m.ID] && !m.IsGone() {
			count--
		}
	}
	return count
}

// wantNoNodeOrGroupBlocked checks that no node is cordoned or tainted, and that no group has suspended processes.
func (w *workloads) wantNoNodeOrGroupBlocked() {
	w.n.Helper()
	serves := map[string]bool{}
	for _, m := range w.n.last.Planned.State.Instances {
		serves[m.ID] = !m.IsGone()
	}
	if count := w.countNodes(func(n corev1.Node) bool { return serves[n.Name] && (isCordoned(n) || isTainted(n)) }); count > 0 {
		w.n.Errorf("%d nodes are cordoned or tainted: %s", count, w.n.last.Status.SyncReason().String())
	}
	w.n.wantNoSuspendedProcesses()
}

func (n *scenario) wantNoSuspendedProcesses() {
	n.Helper()
	out, err := n.AutoScaling.DescribeAutoScalingGroups(n.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
	n.must(err)
	for _, group := range out.AutoScalingGroups {
		if len(group.SuspendedProcesses) > 0 {
			n.Errorf("group %s has suspended processes: %s", *group.AutoScalingGroupName, n.last.Status.SyncReason().String())
		}
	}
}
