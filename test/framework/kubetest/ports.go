package kubetest

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/gorilla/websocket"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
)

// PortDialer dials a port of a pod on behalf of a port-forward request. Requests arrive over SPDY, as from an API server to a
// kubelet, or over a WebSocket, as from a client to an API server.
type PortDialer func(pod, port string) (net.Conn, error)

// spdyTunnelProtocol is the subprotocol of a WebSocket that carries SPDY.
const spdyTunnelProtocol = "SPDY/3.1+" + portforward.PortForwardProtocolV1Name

func (p PortDialer) serve(w http.ResponseWriter, r *http.Request, pod string) {
	var mu sync.Mutex
	errorStreams := map[string]httpstream.Stream{} // by request ID
	streams := func(s httpstream.Stream, answered <-chan struct{}) error {
		mu.Lock()
		defer mu.Unlock()
		request := s.Headers().Get(corev1.PortForwardRequestIDHeader)
		if s.Headers().Get(corev1.StreamType) == corev1.StreamTypeError {
			errorStreams[request] = s
			return nil
		}
		errorStream := errorStreams[request]
		go func() {
			<-answered
			p.forward(pod, s, errorStream)
		}()
		return nil
	}
	var conn httpstream.Connection
	if websocket.IsWebSocketUpgrade(r) {
		socket, err := (&websocket.Upgrader{Subprotocols: []string{spdyTunnelProtocol}}).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		if conn, err = spdy.NewServerConnection(portforward.NewTunnelingConnection("server", socket), streams); err != nil {
			return
		}
	} else {
		if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err != nil {
			return
		}
		if conn = spdy.NewResponseUpgrader().UpgradeResponse(w, r, streams); conn == nil {
			return
		}
	}
	defer conn.Close()
	<-conn.CloseChan()
}

// forward copies data in both directions until one side closes. If the port is unreachable, it writes the reason to
// errorStream.
func (p PortDialer) forward(pod string, data, errorStream httpstream.Stream) {
	defer errorStream.Close()
	defer data.Close()
	port := data.Headers().Get(corev1.PortHeader)
	conn, err := p(pod, port)
	if err != nil {
		fmt.Fprintf(errorStream, "error forwarding port %s to pod %s: %v", port, pod, err)
		return
	}
	go func() {
		_, _ = io.Copy(conn, data)
		conn.Close()
	}()
	_, _ = io.Copy(data, conn)
}

// FakeControlPlaneAPI is a minimal fake API server for the static pods of control-plane nodes. It lists the pods, forwards their ports,
// and proxies requests to them.
type FakeControlPlaneAPI struct {
	// Instances are the instance IDs of the control-plane nodes, which are also their node names.
	Instances []string
	Ports     PortDialer
	// Readyz returns the /readyz response of an instance's API server. If it is nil, all API servers are ready.
	Readyz func(instance string) (status int, text string)
	// Forbidden are the resources that the client may not use, such as "pods/portforward".
	Forbidden map[string]bool
	// NoWebSockets makes clients fall back to SPDY.
	NoWebSockets bool
}

const systemPodsPath = "/api/v1/namespaces/kube-system/pods"

// Start serves until the test ends.
func (a FakeControlPlaneAPI) Start(t testing.TB) (*rest.Config, kubernetes.Interface) {
	t.Helper()
	s := httptest.NewServer(a)
	t.Cleanup(s.Close)
	config := &rest.Config{Host: s.URL, QPS: -1}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return config, client
}

func (a FakeControlPlaneAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rest, _ := strings.CutPrefix(r.URL.Path, systemPodsPath)
	pod, sub, _ := strings.Cut(strings.Trim(rest, "/"), "/")
	sub, _, _ = strings.Cut(sub, "/")
	resource := strings.TrimSuffix("pods/"+sub, "/")
	switch {
	case a.Forbidden[resource]:
		writeJSON(w, http.StatusForbidden, metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}, Status: metav1.StatusFailure, Reason: metav1.StatusReasonForbidden,
			Code: http.StatusForbidden, Message: resource + " is forbidden",
		})
	case resource == "pods":
		writeJSON(w, http.StatusOK, a.list(strings.TrimPrefix(r.URL.Query().Get("labelSelector"), "k8s-app=")))
	case resource == "pods/portforward" && a.NoWebSockets && websocket.IsWebSocketUpgrade(r):
		http.Error(w, "no WebSockets here", http.StatusBadRequest)
	case resource == "pods/portforward":
		a.Ports.serve(w, r, pod)
	case resource == "pods/proxy" && a.Readyz != nil:
		instance := strings.TrimSuffix(strings.TrimPrefix(pod, "kube-apiserver-"), ":3990")
		status, text := a.Readyz(instance)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	}
}

func (a FakeControlPlaneAPI) list(component string) corev1.PodList {
	list := corev1.PodList{TypeMeta: metav1.TypeMeta{Kind: "PodList", APIVersion: "v1"}}
	for _, instance := range a.Instances {
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: component + "-" + instance, Namespace: metav1.NamespaceSystem}}
		pod.Spec.NodeName = instance
		list.Items = append(list.Items, pod)
	}
	return list
}

func writeJSON(w http.ResponseWriter, status int, object any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(object)
}
