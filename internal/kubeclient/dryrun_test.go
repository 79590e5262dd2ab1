package kubeclient_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
)

// largeCluster returns a fake client with 1,000 nodes in 50 groups, and the 110 pods per node that Kubernetes allows. The client
// paginates as an API server does. Only the very last pod blocks a drain.
func largeCluster(t testing.TB) (*kubeclient.FakeClientset, []kube.NodeGroup) {
	t.Helper()
	const nodes, groupCount, podsPerNode = 1000, 50, 110
	groups := make([]kube.NodeGroup, groupCount)
	for n := range nodes {
		groups[n%groupCount].Nodes = append(groups[n%groupCount].Nodes, kube.Node{Name: fmt.Sprint("node-", n)})
	}
	api := kubeclient.NewFakeClientset(t)
	api.PrependReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		options, page := action.(clienttesting.ListActionImpl).ListOptions, &corev1.PodList{}
		next, _ := strconv.Atoi(options.Continue)
		for ; next < nodes*podsPerNode && len(page.Items) < int(options.Limit); next++ {
			pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("pod-", next)}}
			pod.Spec.NodeName = fmt.Sprint("node-", next/podsPerNode)
			switch {
			case next%podsPerNode == 0:
				pod.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "static"}
			case next < nodes*podsPerNode-1:
				pod.OwnerReferences = []metav1.OwnerReference{{Kind: []string{"DaemonSet", "ReplicaSet"}[next%2], Controller: new(true)}}
			}
			page.Items = append(page.Items, pod)
		}
		if next < nodes*podsPerNode {
			page.Continue = strconv.Itoa(next)
		}
		return true, page, nil
	})
	return api, groups
}

func TestDryRunDrainOfAThousandNodesListsThePodsOnce(t *testing.T) {
	api, groups := largeCluster(t)
	got, err := kubeclient.New(api, nil).DryRunDrain(t.Context(), groups)
	if err != nil {
		t.Fatal(err)
	}
	want := make([][]kube.DrainBlocker, len(groups))
	want[len(groups)-1] = []kube.DrainBlocker{{Pods: []string{"shop/pod-109999"}, Permanent: true, Reason: "no controller would recreate it elsewhere"}}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	const pages = 110_000/500 + 1 // the last has the budgets
	if n := len(api.Actions()); n != pages {
		t.Errorf("got %d requests, want %d", n, pages)
	}
}

func TestDryRunDrainReportsOnlyBudgetsThatRefuseAnEviction(t *testing.T) {
	ready := corev1.PodStatus{
		Phase:      corev1.PodRunning,
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
	}
	crashing := corev1.PodStatus{Phase: corev1.PodRunning}
	pending := corev1.PodStatus{Phase: corev1.PodPending}

	// The workload has three pods, and its budget requires two.
	for name, tc := range map[string]struct {
		// pods are those on the drained nodes. Each has a node of its own, with the same name.
		pods        map[string]corev1.PodStatus
		healthy     int32
		alwaysAllow bool
		damaged     map[string]bool

		wantBlocked []string
	}{
		"a crashing pod goes while the others meet the budget": {
			pods:    map[string]corev1.PodStatus{"a": crashing},
			healthy: 2,
		},
		"a ready pod stays while another one fails elsewhere": {
			pods:        map[string]corev1.PodStatus{"a": ready},
			healthy:     2,
			damaged:     map[string]bool{"a": true},
			wantBlocked: []string{"shop/a"},
		},
		"a ready pod stays if nothing suggests that the crashing one recovers": {
			pods:        map[string]corev1.PodStatus{"a": crashing, "b": ready},
			healthy:     2,
			wantBlocked: []string{"shop/b"},
		},
		"it goes once the crashing one has left a damaged node": {
			pods:    map[string]corev1.PodStatus{"a": crashing, "b": ready},
			healthy: 2,
			damaged: map[string]bool{"a": true},
		},
		"crashing pods stay while the workload is below its budget": {
			pods:        map[string]corev1.PodStatus{"a": crashing, "b": crashing},
			healthy:     1,
			damaged:     map[string]bool{"a": true, "b": true},
			wantBlocked: []string{"shop/a", "shop/b"},
		},
		"AlwaysAllow lets them go": {
			pods:        map[string]corev1.PodStatus{"a": crashing, "b": crashing},
			healthy:     1,
			alwaysAllow: true,
		},
		"one recovered pod only brings the workload back to its budget": {
			pods:        map[string]corev1.PodStatus{"a": crashing, "b": ready},
			healthy:     1,
			alwaysAllow: true,
			damaged:     map[string]bool{"a": true},
			wantBlocked: []string{"shop/b"},
		},
		"no budget keeps a pod that has not started": {
			pods:    map[string]corev1.PodStatus{"a": pending},
			healthy: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			budget := &policyv1.PodDisruptionBudget{
				ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
				Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}},
				Status:     policyv1.PodDisruptionBudgetStatus{ExpectedPods: 3, DesiredHealthy: 2, CurrentHealthy: tc.healthy},
			}
			if tc.alwaysAllow {
				budget.Spec.UnhealthyPodEvictionPolicy = new(policyv1.AlwaysAllow)
			}

			objects := []runtime.Object{budget}
			group := kube.NodeGroup{Damaged: tc.damaged}
			owners := []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
			for pod, status := range tc.pods {
				group.Nodes = append(group.Nodes, kube.Node{Name: pod, Instance: pod})
				objects = append(objects, &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: pod, OwnerReferences: owners},
					Spec:       corev1.PodSpec{NodeName: pod},
					Status:     status,
				})
			}

			blockers, err := kubeclient.New(kubeclient.NewFakeClientset(t, objects...), nil).DryRunDrain(t.Context(), []kube.NodeGroup{group})
			if err != nil {
				t.Fatal(err)
			}

			var blocked []string
			for _, blocker := range blockers[0] {
				blocked = append(blocked, blocker.Pods...)
			}
			if d := cmp.Diff(tc.wantBlocked, blocked); d != "" {
				t.Errorf("blocked pods (-want +got):\n%s", d)
			}
		})
	}
}

func BenchmarkRehearse(b *testing.B) {
	api, groups := largeCluster(b)
	for b.Loop() {
		if _, err := kubeclient.New(api, nil).DryRunDrain(b.Context(), groups); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(api.Actions()))/float64(b.N), "requests/op")
}
