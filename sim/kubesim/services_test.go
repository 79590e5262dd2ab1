package kubesim

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestServicesAreCreatedListedAndDeleted(t *testing.T) {
	f := newFixture(t, Config{})
	api := f.cluster.Clientset().CoreV1()
	f.cluster.ApplyService(NewService("blog", "web", 30080, corev1.ServiceExternalTrafficPolicyCluster))

	front := NewService("shop", "front", 30081, corev1.ServiceExternalTrafficPolicyLocal)
	if _, err := api.Services("shop").Create(t.Context(), &front, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}

	all, err := api.Services(metav1.NamespaceAll).List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(all.Items) != 2 || all.Items[1].Spec.Ports[0].NodePort != 30081 {
		t.Errorf("the Services are %v, want blog/web and shop/front", all.Items)
	}

	if err := api.Services("shop").Delete(t.Context(), "front", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.Services("shop").Get(t.Context(), "front", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("reading a deleted Service gave %v, want NotFound", err)
	}
}

func TestPodsAreListedByLabelWithTheirHostPorts(t *testing.T) {
	f := newFixture(t, Config{})
	ingress := NewDeployment("shop", "ingress", 2)
	ingress.Spec.Template.Spec.Containers = []corev1.Container{{Name: "proxy", Ports: []corev1.ContainerPort{{HostPort: 443}}}}
	f.cluster.ApplyDeployment(ingress)
	f.cluster.ApplyDeployment(NewDeployment("shop", "front", 3))

	pods, err := f.cluster.Clientset().CoreV1().Pods(metav1.NamespaceAll).List(t.Context(), metav1.ListOptions{LabelSelector: "app=ingress"})
	if err != nil {
		t.Fatal(err)
	}

	if len(pods.Items) != 2 {
		t.Fatalf("%d pods are selected, want 2", len(pods.Items))
	}
	if ports := pods.Items[0].Spec.Containers[0].Ports; len(ports) != 1 || ports[0].HostPort != 443 {
		t.Errorf("the ports are %v, want the host port 443", ports)
	}
}

func TestANodeReportsItsVolumes(t *testing.T) {
	f := newFixture(t, Config{})
	for _, ids := range [][]string{{"vol-1", "vol-2"}, nil} {
		f.cluster.SetVolumes("a", ids...)

		node, err := f.cluster.Clientset().CoreV1().Nodes().Get(t.Context(), "a", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}

		if status := node.Status; len(status.VolumesAttached) != len(ids) || len(status.VolumesInUse) != len(ids) {
			t.Errorf("%v are attached and %v in use, want %v", status.VolumesAttached, status.VolumesInUse, ids)
		}
	}
}
