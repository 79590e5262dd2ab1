package kubeclient

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A cluster has both kinds of name while useIPBasedNodeNames is rolled out.
func TestStaticPodIsFoundWhateverItsNodeIsNamed(t *testing.T) {
	podOn := func(node string) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "etcd-" + node, Namespace: metav1.NamespaceSystem, Labels: map[string]string{"k8s-app": "etcd"}},
			Spec:       corev1.PodSpec{NodeName: node},
		}
	}
	node := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "ip-10-0-0-2.ec2.internal"},
		Spec:       corev1.NodeSpec{ProviderID: "aws:///us-east-1b/i-b"},
	}
	orphan := podOn("ip-10-0-0-1.ec2.internal")
	ports := PortForwarder{Cluster: New(NewFakeClientset(t, podOn("i-a"), orphan, podOn(node.Name), node), nil)}

	for instance, want := range map[string]string{"i-a": "etcd-i-a", "i-b": "etcd-" + node.Name, "i-c": ""} {
		got, err := ports.findStaticPod(t.Context(), "etcd", instance)
		if got != want || (err != nil) != (want == "") {
			t.Errorf("findStaticPod(%s) = %q, %v; want %q", instance, got, err, want)
		}
	}
}
