package kubeclient_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
)

func TestReplicaSetSize(t *testing.T) {
	api := kubeclient.NewFakeClientset(t, &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front-7c9d"},
		Spec:       appsv1.ReplicaSetSpec{Replicas: new(int32(3))},
	})

	for id, want := range map[string]int{"shop/ReplicaSet/front-7c9d": 3, "shop/ReplicaSet/deleted": 0} {
		if got, err := kubeclient.New(api, nil).ReplicaSetSize(t.Context(), id); got != want || err != nil {
			t.Errorf("ReplicaSetSize(%s) = %d, %v, want %d", id, got, err, want)
		}
	}
}

func TestCriticalWorkloadsHaveTheirWantedReplicas(t *testing.T) {
	pods := func(app, priority string) corev1.PodTemplateSpec {
		return corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"k8s-app": app}},
			Spec:       corev1.PodSpec{PriorityClassName: priority},
		}
	}
	api := kubeclient.NewFakeClientset(t,
		&appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns"},
			Spec:       appsv1.DeploymentSpec{Replicas: new(int32(2)), Template: pods("kube-dns", "system-cluster-critical")},
		},
		&appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
			Spec:       appsv1.DeploymentSpec{Replicas: new(int32(3)), Template: pods("web", "")},
		},
		&appsv1.DaemonSet{
			ObjectMeta: metav1.ObjectMeta{Namespace: "network", Name: "cilium"},
			Spec:       appsv1.DaemonSetSpec{Template: pods("cilium", "system-node-critical")},
			Status:     appsv1.DaemonSetStatus{DesiredNumberScheduled: 5},
		},
	)
	got, err := kubeclient.New(api, nil).CriticalWorkloads(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	want := []kube.Workload{
		{Namespace: "kube-system", Kind: "Deployment", Name: "coredns", Replicas: 2, IsDNS: true},
		{Namespace: "network", Kind: "DaemonSet", Name: "cilium", Replicas: 5},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("workloads (-want +got):\n%s", d)
	}
}
