//go:build integration

package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/test/framework/kopsfiles"
)

// adminConfig returns the equivalent of kops export kubeconfig --admin, for the API server on one instance.
func (s *testEnv) adminConfig(id string) *rest.Config {
	k := s.Keysets["kubernetes-ca"]
	pair := must(must(k.Key(k.Primary))(s.t).Issue(keyset.Subject{Name: "kubecfg-test", Organization: []string{"system:masters"}, Usages: keyset.Client}))(s.t)
	return &rest.Config{
		Host: "https://" + s.network.Addr(netip.AddrPortFrom(s.address(id), 443)).String(), QPS: -1,
		TLSClientConfig: rest.TLSClientConfig{ServerName: "api.internal.ha.example.com", CAData: k.Trusted(), CertData: pair.Certificate, KeyData: pair.Key},
	}
}

// checkAPI lists and patches nodes, lists pods, and uses the proxy and portforward subresources.
func (s *testEnv) checkAPI(t *testing.T, ids map[string]string) {
	config := s.adminConfig(ids["a"])
	client := must(kubernetes.NewForConfig(config))(t)
	nodes := must(client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/control-plane"}))(t)
	if len(nodes.Items) != 3 || nodes.Items[0].Status.NodeInfo.KubeletVersion != "v1.36.1" {
		t.Errorf("control-plane nodes = %+v, want 3 with kubelet v1.36.1", nodes.Items)
	}
	patch := []byte(`{"spec":{"unschedulable":true},"metadata":{"labels":{"mine":"1"}}}`)
	must(client.CoreV1().Nodes().Patch(t.Context(), ids["b"], types.MergePatchType, patch, metav1.PatchOptions{}))(t)
	other := must(kubernetes.NewForConfig(s.adminConfig(ids["c"])))(t)
	if b := must(other.CoreV1().Nodes().Get(t.Context(), ids["b"], metav1.GetOptions{}))(t); !b.Spec.Unschedulable || b.Labels["mine"] != "1" {
		t.Errorf("node spec from another API server = %+v, want the node cordoned and labeled", b.Spec)
	}
	pods := must(client.CoreV1().Pods("kube-system").List(t.Context(), metav1.ListOptions{LabelSelector: "k8s-app=etcd-manager-main"}))(t)
	if len(pods.Items) != 3 {
		t.Errorf("got %d etcd-manager pods, want 3", len(pods.Items))
	}
	ready := must(client.CoreV1().RESTClient().Get().AbsPath("/api/v1/namespaces/kube-system/pods/kube-apiserver-" + ids["b"] + ":3990/proxy/readyz").DoRaw(t.Context()))(t)
	if string(ready) != "ok" {
		t.Errorf("readyz of b through the proxy = %s, want ok", ready)
	}
	address := client.CoreV1().RESTClient().Get().Namespace("kube-system").Resource("pods").Name("etcd-manager-main-" + ids["c"]).SubResource("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		t.Fatal(err)
	}
	s.checkEtcdPortForward(t, "SPDY", spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, address))
	s.checkEtcdPortForward(t, "WebSocket", must(portforward.NewSPDYOverWebsocketDialerForStreaming(address, config))(t))
	if anonymous, err := http.Get(config.Host + "/readyz"); err == nil {
		anonymous.Body.Close()
		t.Errorf("got status %s from a server with an unknown CA, want a TLS error", anonymous.Status)
	}
}

// checkEtcdPortForward checks etcd's health through a forwarded port.
func (s *testEnv) checkEtcdPortForward(t *testing.T, name string, dialer httpstream.Dialer) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ready := make(chan struct{})
	forwarder, err := portforward.NewOnAddressesForStreaming(dialer, []string{"127.0.0.1"}, []string{"0:4001"}, ctx.Done(), ready, io.Discard, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- forwarder.ForwardPorts() }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatalf("%s: port forwarding ended before it was ready: %v", name, err)
	}
	port := must(forwarder.GetPorts())(t)[0].Local
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.clientTLS("etcd-clients-ca"), DisableKeepAlives: true}}
	response, err := client.Get(fmt.Sprintf("https://127.0.0.1:%d/health", port))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text := string(must(io.ReadAll(response.Body))(t)); text != `{"health":"true","reason":""}` {
		t.Errorf("%s: etcd health = %s, want healthy", name, text)
	}
}

// checkWorkersJoin joins two workers through kops-controller. The first reaches it by name. The second reaches it by address,
// and must wait until its nodeupconfig.yaml in the state store matches its user data.
func (s *testEnv) checkWorkersJoin(t *testing.T, controlPlane string) {
	named := s.launch(kopsfiles.Node, "nodes", "a")
	s.Servers = []string{"https://" + s.address(controlPlane).String() + ":3988/"}
	s.KubernetesVersion = "1.36.2"
	early := s.launch(kopsfiles.Node, "nodes", "b")
	client := must(kubernetes.NewForConfig(s.adminConfig(controlPlane)))(t)
	joined := func(id, version string) func() error {
		return func() error {
			node, err := client.CoreV1().Nodes().Get(t.Context(), id, metav1.GetOptions{})
			if err == nil && node.Status.NodeInfo.KubeletVersion != version {
				err = errors.New("its kubelet is " + node.Status.NodeInfo.KubeletVersion)
			}
			return err
		}
	}
	s.eventually("the first worker joins", joined(named, "v1.36.1"))
	s.eventually("the other waits", func() error { return s.checkLogContains("nodeup waits\" node=" + early) })
	s.putObject(s.ConfigURL(kopsfiles.Node, "nodes"), s.Files(nil, []string{"nodes"})[s.ConfigURL(kopsfiles.Node, "nodes")])
	s.eventually("it joins as well", joined(early, "v1.36.2"))
	s.terminate(named)
	s.eventually("the node of an ended instance goes", func() error {
		if _, err := client.CoreV1().Nodes().Get(t.Context(), named, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return errStillExists
		}
		return nil
	})
	s.Cluster = must(kopsfiles.New(s.Name, "kops-state", 3))(t)
}
