package kube_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/quorate/quorate/internal/kube"
)

// largeCluster returns a fake client with 1,000 nodes in 50 groups, and the 110 pods per node that Kubernetes allows. The client
// paginates as an API server does. Only the very last pod blocks a drain.
func largeCluster() (*fake.Clientset, []kube.NodeGroup) {
	const nodes, groupCount, podsPerNode = 1000, 50, 110
	groups := make([]kube.NodeGroup, groupCount)
	for n := range nodes {
		groups[n%groupCount].Nodes = append(groups[n%groupCount].Nodes, kube.Node{Name: fmt.Sprint("node-", n)})
	}
	api := &fake.Clientset{}
	api.AddReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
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
	api, groups := largeCluster()
	got, err := kube.New(api, nil).DryRunDrain(t.Context(), groups)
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

func BenchmarkRehearse(b *testing.B) {
	api, groups := largeCluster()
	for b.Loop() {
		if _, err := kube.New(api, nil).DryRunDrain(b.Context(), groups); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(api.Actions()))/float64(b.N), "requests/op")
}
