package kubeclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/quorate/quorate/internal/condition"
)

// PortForwarder connects to ports on 127.0.0.1 of control-plane instances. It port-forwards through static pods, such as
// etcd-manager's, which use the host network.
type PortForwarder struct {
	Cluster
	// Config is called for each connection, because certificates and tokens are renewed.
	Config func(context.Context) (*rest.Config, error)
}

// Dial connects to a port of an instance that runs a member of the named etcd cluster. instance is an EC2 instance ID.
func (p PortForwarder) Dial(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error) {
	return p.dialPod(ctx, "etcd-manager-"+etcd, instance, port)
}

// dialPod connects to a port through the static pod of a component on an instance.
func (p PortForwarder) dialPod(ctx context.Context, component, instance string, port uint16) (net.Conn, error) {
	pod, err := p.findStaticPod(ctx, component, instance)
	if err != nil {
		return nil, err
	}

	conn, err := p.openPortForward(ctx, pod, port)
	if err != nil {
		return nil, fmt.Errorf("forward port %d of pod %s: %w", port, pod, err)
	}
	return conn, nil
}

// openPortForward connects to a port of the named pod in kube-system.
func (p PortForwarder) openPortForward(ctx context.Context, pod string, port uint16) (net.Conn, error) {
	config, err := p.Config(ctx)
	if err != nil {
		return nil, err
	}

	target := p.api.CoreV1().RESTClient().Post().
		Namespace(metav1.NamespaceSystem).
		Resource("pods").
		Name(pod).
		SubResource("portforward").
		URL()
	conn, err := dialPort(ctx, config, target, port)
	if err != nil {
		return nil, explainForbidden(err)
	}
	return conn, nil
}

// explainForbidden adds the permissions that port forwarding needs to a Forbidden error. It also matches the text, because
// client-go keeps only the text of a rejected protocol upgrade.
func explainForbidden(err error) error {
	if apierrors.IsForbidden(err) || strings.Contains(err.Error(), "is forbidden") {
		return fmt.Errorf("in kube-system Quorate needs list on pods, and create and get on pods/portforward: %w", err)
	}
	return err
}

// findStaticPod returns the name of a component's static pod on an instance.
func (p PortForwarder) findStaticPod(ctx context.Context, component, instance string) (string, error) {
	pods, err := p.api.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=" + component})
	if err != nil {
		return "", fmt.Errorf("list the pods of %s: %w", component, explainForbidden(err))
	}

	for _, pod := range pods.Items {
		host, err := p.findInstanceOf(ctx, pod.Spec.NodeName)
		if err != nil {
			return "", err
		}
		if host == instance {
			return pod.Name, nil
		}
	}
	return "", fmt.Errorf("there is no %s pod on instance %s, which may still be booting", component, instance)
}

// findInstanceOf returns the ID of a node's instance, or "" if Kubernetes does not know it. kops names a node after that ID, or
// after its IP address if the cluster had useIPBasedNodeNames when the node booted.
func (p PortForwarder) findInstanceOf(ctx context.Context, nodeName string) (string, error) {
	if !strings.HasPrefix(nodeName, "ip-") {
		return nodeName, nil
	}

	node, err := p.api.CoreV1().Nodes().Get(ctx, nodeName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil // a pod outlives its node for a moment
	}
	if err != nil {
		return "", fmt.Errorf("get node %s: %w", nodeName, err)
	}
	return parseInstanceID(node.Spec.ProviderID), nil
}

// dialPort opens a port-forward connection. Like kubectl, it tries a WebSocket first, and falls back to SPDY if the API server or a
// proxy rejects that.
//
// It works in a goroutine, because client-go takes no context. If an API server dies just after the upgrade, opening a stream
// blocks for 30 seconds, even once the connection is closed. The health of all of etcd would be unknown for that long.
func dialPort(ctx context.Context, config *rest.Config, target *url.URL, port uint16) (net.Conn, error) {
	websocketDialer, err := portforward.NewSPDYOverWebsocketDialerForStreaming(target, config)
	if err != nil {
		return nil, fmt.Errorf("create a WebSocket dialer: %w", err)
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, fmt.Errorf("create a SPDY transport: %w", err)
	}

	spdyDialer := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, target)
	shouldFallBack := func(err error) bool { return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err) }
	dialer := portforward.NewFallbackDialerForStreaming(websocketDialer, spdyDialer, shouldFallBack)

	type dialResult struct {
		conn net.Conn
		err  error
	}
	results := make(chan dialResult, 1)
	go func() {
		var result dialResult
		defer func() { results <- result }()
		defer condition.Recover(&result.err)

		upgraded, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
		if err != nil {
			result.err = err
			return
		}
		if result.conn, result.err = forwardPort(upgraded, port); result.err != nil {
			upgraded.Close()
		}
	}()

	select {
	case result := <-results:
		return result.conn, result.err
	case <-ctx.Done():
		// The dial may still succeed, and its connection must not leak.
		go func() {
			if late := <-results; late.err == nil {
				late.conn.Close()
			}
		}()
		return nil, ctx.Err()
	}
}

// forwardPort opens the two streams that forward one port: an error stream, on which the kubelet reports failures, and a data
// stream.
func forwardPort(conn httpstream.Connection, port uint16) (net.Conn, error) {
	headers := http.Header{}
	headers.Set(corev1.PortHeader, strconv.Itoa(int(port)))
	headers.Set(corev1.PortForwardRequestIDHeader, "0")

	headers.Set(corev1.StreamType, corev1.StreamTypeError)
	errorStream, err := conn.CreateStream(headers)
	if err != nil {
		return nil, fmt.Errorf("open the error stream: %w", err)
	}
	errorStream.Close() // we write nothing to it

	headers.Set(corev1.StreamType, corev1.StreamTypeData)
	dataStream, err := conn.CreateStream(headers)
	if err != nil {
		return nil, fmt.Errorf("open the data stream: %w", err)
	}
	return &forwardedConn{dataStream: dataStream, errorStream: errorStream, conn: conn}, nil
}

// maxForwardErrorBytes bounds how much of the kubelet's message on the error stream is read.
const maxForwardErrorBytes = 1 << 10

// forwardedConn is a [net.Conn] to a forwarded port.
type forwardedConn struct {
	dataStream, errorStream httpstream.Stream
	conn                    httpstream.Connection
}

// Read reads from the data stream. At EOF it returns the message on the error stream, if there is one.
func (f *forwardedConn) Read(b []byte) (int, error) {
	n, err := f.dataStream.Read(b)
	if n == 0 && errors.Is(err, io.EOF) {
		// If the error stream fails too, the EOF is all there is to report.
		if why, _ := io.ReadAll(io.LimitReader(f.errorStream, maxForwardErrorBytes)); len(why) > 0 {
			return 0, errors.New(strings.TrimSpace(string(why)))
		}
	}
	return n, err
}

func (f *forwardedConn) Write(b []byte) (int, error) { return f.dataStream.Write(b) }
func (f *forwardedConn) Close() error                { return f.conn.Close() }

// The streams have no deadlines. A caller that times out closes the connection.
func (f *forwardedConn) SetDeadline(time.Time) error      { return nil }
func (f *forwardedConn) SetReadDeadline(time.Time) error  { return nil }
func (f *forwardedConn) SetWriteDeadline(time.Time) error { return nil }
func (f *forwardedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (f *forwardedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
