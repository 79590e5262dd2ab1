//go:build integration

package kubeclient_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/test/framework/kubetest"
)

func TestKubernetesReportsSystemPodStatus(t *testing.T) {
	k8s := kubetest.Start(t)
	k8s.Join(t, "one", "us-east-1a", "i-1", nil)
	pods := k8s.Client.CoreV1().Pods(metav1.NamespaceSystem)
	create := func(name string, change func(*corev1.Pod)) {
		t.Helper()
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: kubetest.PodSpec()}
		p.Spec.PriorityClassName = "system-cluster-critical"
		change(p)
		if _, err := pods.Create(t.Context(), p, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, component := range kube.ControlPlaneComponents[:2] {
		create(component+"-one", func(p *corev1.Pod) {
			p.Labels = map[string]string{"k8s-app": component}
			p.Spec.NodeName, p.Spec.PriorityClassName = "one", "system-node-critical"
		})
	}
	create("coredns", func(*corev1.Pod) {})
	create("homeless", func(p *corev1.Pod) { p.Spec.NodeSelector = map[string]string{"no": "such"} })
	create("indifferent", func(p *corev1.Pod) {
		p.Spec.NodeSelector, p.Spec.PriorityClassName = map[string]string{"no": "such"}, ""
	})
	cluster := kubeclient.New(k8s.Client, nil)
	var got []kube.Pod
	find := func(name string) kube.Pod {
		return got[slices.IndexFunc(got, func(p kube.Pod) bool { return p.Name == "kube-system/"+name })]
	}
	k8s.Await(t, "the pods run or are found to have no node", func(ctx context.Context) (bool, error) {
		var err error
		got, err = cluster.Pods(ctx, "")
		return err == nil && find("coredns").Ready && find("kube-apiserver-one").Ready && find("homeless").Problem != "is pending", err
	})
	want := kube.Pod{Name: "kube-system/kube-apiserver-one", Node: "one", Workload: "kube-system/Pod/kube-apiserver-one", Component: "kube-apiserver", Critical: true, Ready: true}
	if diff := cmp.Diff(want, find("kube-apiserver-one"), cmpopts.IgnoreFields(kube.Pod{}, "Created", "Address")); diff != "" {
		t.Errorf("pod (-want +got):\n%s", diff)
	}
	if version, _ := cluster.ServerVersion(); !strings.HasPrefix(version, "v") || find("indifferent").Critical { // an API server built from source does not know its exact version
		t.Errorf("version = %s, pods = %+v; want a version that starts with v, and the pod without a priority class not critical", version, got)
	}
	const wantProblem = "is pending: 0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector."
	if p := find("homeless"); !strings.HasPrefix(p.Problem, wantProblem) {
		t.Errorf("unschedulable pod = %+v, want the scheduler's message as its problem", p)
	}

	coredns, err := pods.Get(t.Context(), "coredns", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	coredns.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
	coredns.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: "main", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		RestartCount: 4, LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: metav1.Now()}},
	}}
	if _, err := pods.UpdateStatus(t.Context(), coredns, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	if got, err = cluster.Pods(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if p := find("coredns"); p.Problem != "is not ready: main (CrashLoopBackOff)" || p.State != "CrashLoopBackOff" || !p.Restarting {
		t.Errorf("crashing pod = %+v, want it restarting in CrashLoopBackOff", p)
	}
}

func TestKubernetesKeepsAUsersCordonAndTaints(t *testing.T) {
	k8s := kubetest.Start(t)
	k8s.Join(t, "one", "us-east-1a", "i-1", map[string]string{corev1.LabelNodeExcludeBalancers: "true"})
	nodes, cluster := k8s.Client.CoreV1().Nodes(), kubeclient.New(k8s.Client, nil)
	before, err := nodes.Patch(t.Context(), "one", types.MergePatchType, []byte(`{"spec":{"unschedulable":true,"taints":[{"key":"gpu","effect":"NoSchedule"}]}}`), metav1.PatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	updateNode := func(change func(kube.Node) error) kube.Node {
		t.Helper()
		all, err := cluster.Nodes(t.Context())
		if err = errors.Join(err, change(all["i-1"])); err != nil {
			t.Fatal(err)
		}
		if all, err = cluster.Nodes(t.Context()); err != nil {
			t.Fatal(err)
		}
		return all["i-1"]
	}
	stale := updateNode(func(n kube.Node) error { n.Stale = true; return cluster.SetTaint(t.Context(), n, true) })
	if !slices.Contains(stale.Taints, corev1.Taint{Key: "quorate.dev/restored", Effect: corev1.TaintEffectNoSchedule}) {
		t.Errorf("taints of a node from before a restore = %v, want quorate.dev/restored:NoSchedule", stale.Taints)
	}
	cordon := func(n kube.Node) error {
		_, err := cluster.Cordon(t.Context(), n)
		return err
	}
	if n := updateNode(cordon); !n.Tainted || n.Draining.IsZero() {
		t.Errorf("the node is not tainted and draining: %+v", n)
	}
	updateNode(func(n kube.Node) error { return cluster.Uncordon(t.Context(), n) })
	updateNode(func(n kube.Node) error { return cluster.SetTaint(t.Context(), n, false) })
	after, err := nodes.Get(t.Context(), "one", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]any{before.Spec, before.Labels, before.Annotations}, []any{after.Spec, after.Labels, after.Annotations}); diff != "" {
		t.Errorf("the node (-before +after):\n%s", diff)
	}
}
