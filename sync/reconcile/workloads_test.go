package reconcile_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/quorate/quorate/internal/kube"
)

// workloads is the product's Kubernetes client on client-go's in-memory API. Before each reconcile it simulates the kubelets, the
// scheduler, and the controller of an application that has one replica for each original worker.
type workloads struct {
	kube.Cluster
	n   *scenario
	api *fake.Clientset
	// original are the workers from before the faults.
	original map[string]bool
	replicas int
	serial   int
	workloadFaults
	// karpenter adds a node whenever a pod is pending.
	karpenter bool
	// crashOn is an instance type on which a critical DaemonSet crashes, and notReady a node that is not ready.
	crashOn, notReady string
}

type workloadFaults struct {
	// neverJoin keeps new workers from becoming nodes. wrongLabels lets only the original workers run the pods. noRoom does the
	// same, and limits them to one pod each.
	neverJoin, wrongLabels, noRoom bool
	// budget refuses evictions, podReturns puts an evicted pod on its node again, and podHangs keeps it from terminating.
	budget, podReturns, podHangs bool
}

var podsResource = corev1.SchemeGroupVersion.WithResource("pods")

// runWorkloads starts the application.
func (n *scenario) runWorkloads() *workloads {
	w := &workloads{n: n, api: fake.NewSimpleClientset()} // NewClientset tracks field managers, at ten times the cost
	w.Cluster = kube.New(w.api, nil)
	w.api.PrependReactor("list", "pods", w.listPods)
	w.api.PrependReactor("create", "pods", w.evictPod)
	w.api.PrependReactor("delete", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, w.terminate(a.(clienttesting.DeleteAction).GetName())
	})
	w.inject(workloadFaults{})
	w.replicas = len(w.original)
	n.workloads = w
	n.until("the application runs", time.Hour, n.isConverged)
	return w
}

func (w *workloads) inject(faults workloadFaults) {
	w.workloadFaults = faults
	w.n.sim.withLock(func() { w.original = maps.Clone(w.n.sim.workers) })
}

func (w *workloads) pods() []corev1.Pod {
	list, err := w.api.Tracker().List(podsResource, corev1.SchemeGroupVersion.WithKind("Pod"), "shop")
	w.n.must(err)
	pods := list.(*corev1.PodList).Items
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return pods
}

func (w *workloads) listPods(a clienttesting.Action) (bool, runtime.Object, error) {
	node, selected := a.(clienttesting.ListAction).GetListRestrictions().Fields.RequiresExactMatch("spec.nodeName")
	return true, &corev1.PodList{Items: slices.DeleteFunc(w.pods(), func(p corev1.Pod) bool { return selected && p.Spec.NodeName != node })}, nil
}

func (w *workloads) evictPod(a clienttesting.Action) (bool, runtime.Object, error) {
	if w.budget {
		refusal := apierrors.NewTooManyRequests("refused", 0)
		refusal.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: policyv1.DisruptionBudgetCause, Message: "the budget allows no disruption"}}
		return true, nil, refusal
	}
	return true, nil, w.terminate(a.(clienttesting.CreateAction).GetObject().(*policyv1.Eviction).Name)
}

func (w *workloads) terminate(name string) error {
	found, err := w.api.Tracker().Get(podsResource, "shop", name)
	if err != nil {
		return err
	}
	pod := found.(*corev1.Pod)
	pod.DeletionTimestamp = new(metav1.NewTime(time.Now().Add(30 * time.Second)))
	if w.podReturns {
		w.createPod(pod.Spec.NodeName)
	}
	return w.api.Tracker().Update(podsResource, pod, "shop")
}

func (w *workloads) createPod(node string) {
	w.serial++
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "web", Controller: new(true)}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("web-", w.serial), OwnerReferences: []metav1.OwnerReference{owner}}}
	pod.Spec.NodeName = node
	pod.Status.Phase = corev1.PodPending
	w.n.must(w.api.Tracker().Add(pod))
}

func (w *workloads) nodes() map[string]kube.Node {
	nodes, err := w.Nodes(w.n.Context())
	w.n.must(err)
	return nodes
}

func (w *workloads) runControllers() {
	w.api.ClearActions()
	var booted, workers map[string]bool
	w.n.sim.withLock(func() { booted, workers = maps.Clone(w.n.sim.booted), maps.Clone(w.n.sim.workers) })
	w.registerNodes(booted, workers)
	w.checkNoHardTaint()
	nodes, count := w.nodes(), 0
	for _, pod := range w.pods() {
		if _, exists := nodes[pod.Spec.NodeName]; !exists && pod.Spec.NodeName != "" || pod.DeletionTimestamp != nil && !w.podHangs {
			w.n.must(w.api.Tracker().Delete(podsResource, "shop", pod.Name))
		} else if pod.DeletionTimestamp == nil {
			count++
		}
	}
	for ; count < w.replicas; count++ {
		w.createPod("")
	}
	for _, pod := range w.pods() {
		if pod.Spec.NodeName == "" {
			pod.Spec.NodeName = w.schedule(workers)
		} else {
			pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
		}
		w.n.must(w.api.Tracker().Update(podsResource, &pod, "shop"))
	}
}

// checkNoHardTaint fails if a descheduler would evict the pods of a node that waits for its turn.
func (w *workloads) checkNoHardTaint() {
	nodes, err := w.api.CoreV1().Nodes().List(w.n.Context(), metav1.ListOptions{})
	w.n.must(err)
	for _, node := range nodes.Items {
		for _, taint := range node.Spec.Taints {
			if taint.Effect != corev1.TaintEffectPreferNoSchedule && w.n.restores == 0 {
				w.n.Errorf("node %s has the taint %s", node.Name, taint.ToString())
			}
		}
	}
}

func (w *workloads) registerNodes(booted, workers map[string]bool) {
	nodes, api := w.nodes(), w.api.CoreV1().Nodes()
	for id := range booted {
		if _, exists := nodes[id]; !exists && (!w.neverJoin || w.original[id] || !workers[id]) {
			w.addNode(id)
		}
	}
	for id, node := range w.nodes() {
		switch {
		case !booted[id] && !strings.HasPrefix(id, "karpenter"):
			w.n.must(api.Delete(w.n.Context(), id, metav1.DeleteOptions{}))
		case id == w.notReady && node.Ready:
			object, err := api.Get(w.n.Context(), id, metav1.GetOptions{})
			w.n.must(err)
			object.Status.Conditions[0].Status = corev1.ConditionUnknown
			_, err = api.Update(w.n.Context(), object, metav1.UpdateOptions{})
			w.n.must(err)
		}
	}
}

func (w *workloads) addNode(id string) {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: id}, Spec: corev1.NodeSpec{ProviderID: "aws:///zone/" + id}}
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	w.n.must(w.api.Tracker().Add(node))
}

// schedule returns the eligible worker with the fewest pods, or "" if there is none.
func (w *workloads) schedule(workers map[string]bool) (best string) {
	load, nodes := map[string]int{}, w.nodes()
	for _, pod := range w.pods() {
		load[pod.Spec.NodeName]++
	}
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		fits := nodes[id].Ready && nodes[id].Schedulable && kube.Placement{}.RejectionReason(nodes[id]) == "" && (!w.wrongLabels || w.original[id]) && (workers[id] || strings.HasPrefix(id, "karpenter"))
		if fits && (!w.noRoom || w.original[id] && load[id] == 0) && (best == "" || load[id] < load[best]) {
			best = id
		}
	}
	if _, added := nodes["karpenter"]; best == "" && w.karpenter && !w.neverJoin && !added {
		w.addNode("karpenter")
	}
	return best
}

// Pods adds the pods that every node has.
func (w *workloads) Pods(ctx context.Context, _ string) ([]kube.Pod, error) {
	pods, err := w.Cluster.Pods(ctx, "")
	static, _ := w.n.sim.Pods(ctx, "")
	for _, i := range w.n.sim.region.Instances() {
		if i.Type == w.crashOn {
			static = append(static, kube.Pod{
				Name: "kube-system/cni-" + i.ID, Node: i.ID, Workload: "kube-system/DaemonSet/cni", PerNode: true, Critical: true, Problem: "is not ready", State: "CrashLoopBackOff",
			})
		}
	}
	return append(pods, static...), err
}

func (w *workloads) Readiness(context.Context, string) kube.Readiness { return kube.Readiness{} }

func (w *workloads) InstalledAddons(context.Context) (map[string]string, error) { return nil, nil }

func (w *workloads) readyPods() (count int) {
	for _, pod := range w.pods() {
		if pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning {
			count++
		}
	}
	return count
}

func (w *workloads) countNodes(matches func(kube.Node) bool) (count int) {
	for _, node := range w.nodes() {
		if matches(node) {
			count++
		}
	}
	return count
}

func isCordoned(node kube.Node) bool { return !node.Schedulable }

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
	if count := w.countNodes(func(n kube.Node) bool { return serves[n.Instance] && (isCordoned(n) || n.Tainted) }); count > 0 {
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
