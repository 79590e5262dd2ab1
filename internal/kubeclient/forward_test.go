package kubeclient

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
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

// An API server that dies just after the upgrade never answers the request for a stream.
func TestAPortForwardEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	neverAnswer := func(httpstream.Stream, <-chan struct{}) error {
		cancel()
		<-t.Context().Done()
		return t.Context().Err()
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err == nil {
			spdy.NewResponseUpgrader().UpgradeResponse(w, r, neverAnswer)
		}
	}))
	defer server.Close()

	config := &rest.Config{Host: server.URL}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	ports := PortForwarder{
		Cluster: New(api, nil),
		Config:  func(context.Context) (*rest.Config, error) { return config, nil },
	}

	if _, err := ports.openPortForward(ctx, "etcd", 4001); !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v, want that of the context", err)
	}
}
