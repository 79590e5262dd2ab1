package kube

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

	"github.com/quorate/quorate/condition"
)

// errForward is the error for credentials that do not reach etcd.
var errForward = errors.New("Kubernetes does not allow it: in kube-system Quorate needs list on pods, and create and get on pods/portforward") //nolint:staticcheck // a name

// Ports leads to the ports of the instances of a control plane as their own programs reach them, at 127.0.0.1:
// through the pods of etcd-manager, which share their instance's network.
type Ports struct {
	Cluster
	// Config is asked for each connection, for certificates and secrets change.
	Config func(context.Context) (*rest.Config, error)
}

// Dial connects to a port of an instance that carries a member of the etcd cluster. The instance is an instance id.
func (p Ports) Dial(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error) {
	return p.dialPod(ctx, "etcd-manager-"+etcd, instance, port)
}

// dialPod connects to a port through the static pod of a component on an instance.
func (p Ports) dialPod(ctx context.Context, component, instance string, port uint16) (net.Conn, error) {
	pod, err := p.podOf(ctx, component, instance)
	if err != nil {
		return nil, allowed(err)
	}
	config, err := p.Config(ctx)
	if err != nil {
		return nil, err
	}
	target := p.api.CoreV1().RESTClient().Post().Resource("pods").Namespace(metav1.NamespaceSystem).Name(pod).SubResource("portforward").URL()
	upgraded, err := upgrade(ctx, config, target)
	if err != nil {
		return nil, allowed(err)
	}
	stop := context.AfterFunc(ctx, func() { upgraded.Close() })
	defer stop()
	conn, err := forward(upgraded, port)
	if err != nil {
		upgraded.Close()
		return nil, fmt.Errorf("forward port %d of pod %s: %w", port, pod, err)
	}
	return conn, nil
}

// allowed puts the missing right into words. Of an answer to an upgrade the library keeps only the text.
func allowed(err error) error {
	if apierrors.IsForbidden(err) || strings.Contains(err.Error(), "is forbidden") {
		return errForward
	}
	return err
}

// podOf finds the static pod of a component on an instance. kops calls nodes by the ids of their instances.
func (p Ports) podOf(ctx context.Context, component, instance string) (string, error) {
	pods, err := p.api.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=" + component})
	if err != nil {
		return "", fmt.Errorf("list the pods of %s: %w", component, err)
	}
	for _, pod := range pods.Items {
		if pod.Spec.NodeName == instance {
			return pod.Name, nil
		}
	}
	return "", fmt.Errorf("Kubernetes has no pod of %s on instance %s, which may still be booting", component, instance) //nolint:staticcheck // a name
}

// upgrade opens a connection that carries streams, over a WebSocket where the API server and what stands before
// it let one through, and else over SPDY, as kubectl does. The library knows no context.
func upgrade(ctx context.Context, config *rest.Config, target *url.URL) (httpstream.Connection, error) {
	socket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(target, config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	dialer := portforward.NewFallbackDialerForStreaming(socket, spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, target),
		func(err error) bool { return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err) })
	type answer struct {
		conn httpstream.Connection
		err  error
	}
	answers := make(chan answer, 1)
	go func() {
		var a answer
		defer func() { answers <- a }()
		defer condition.Recover(&a.err)
		a.conn, _, a.err = dialer.Dial(portforward.PortForwardProtocolV1Name)
	}()
	select {
	case a := <-answers:
		return a.conn, a.err
	case <-ctx.Done():
		go func() {
			if late := <-answers; late.err == nil {
				late.conn.Close()
			}
		}()
		return nil, ctx.Err()
	}
}

// forward asks for one port. There are two streams to it: the second carries what its program says, and the
// first why it does not.
func forward(through httpstream.Connection, port uint16) (net.Conn, error) {
	headers := http.Header{}
	headers.Set(corev1.PortHeader, strconv.Itoa(int(port)))
	headers.Set(corev1.PortForwardRequestIDHeader, "0")
	headers.Set(corev1.StreamType, corev1.StreamTypeError)
	failure, err := through.CreateStream(headers)
	if err != nil {
		return nil, err
	}
	failure.Close() // we write nothing to it
	headers.Set(corev1.StreamType, corev1.StreamTypeData)
	data, err := through.CreateStream(headers)
	if err != nil {
		return nil, err
	}
	return &forwarded{data, failure, through}, nil
}

// forwarded is a connection to a port.
type forwarded struct {
	data, failure httpstream.Stream
	through       httpstream.Connection
}

func (f *forwarded) Read(b []byte) (int, error) {
	n, err := f.data.Read(b)
	if n == 0 && errors.Is(err, io.EOF) {
		if why, _ := io.ReadAll(io.LimitReader(f.failure, 1<<10)); len(why) > 0 {
			return 0, errors.New(strings.TrimSpace(string(why)))
		}
	}
	return n, err
}

func (f *forwarded) Write(b []byte) (int, error) { return f.data.Write(b) }
func (f *forwarded) Close() error                { return f.through.Close() }

// The streams have no deadlines. A caller that times out closes the connection.
func (f *forwarded) SetDeadline(time.Time) error      { return nil }
func (f *forwarded) SetReadDeadline(time.Time) error  { return nil }
func (f *forwarded) SetWriteDeadline(time.Time) error { return nil }
func (f *forwarded) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (f *forwarded) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
