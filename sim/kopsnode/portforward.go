package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"

	"github.com/gorilla/websocket"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/portforward"
	tunnel "k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// forwardPort connects a client with ports of a pod's node, in the protocol of kubectl port-forward: SPDY,
// which newer clients put into a WebSocket.
func (n *node) forwardPort(w http.ResponseWriter, r *http.Request) {
	on := n.locatePod(r.PathValue("namespace") + "/" + r.PathValue("name"))
	if on == nil {
		refuse(w, notFound("pods", r.PathValue("name")))
		return
	}
	ctx, cancel := context.WithCancel(on.ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)() // this API server is gone
	if err := ForwardPorts(ctx, w, r, on.connectPort); err != nil {
		n.log.Info("no port was forwarded", "error", err)
	}
}

// ForwardPorts serves a request for pods/portforward until the client closes it or ctx ends. connect moves the bytes of
// one connection.
func ForwardPorts(ctx context.Context, w http.ResponseWriter, r *http.Request, connect func(client io.ReadWriter, port uint16) error) error {
	f := &forwarding{connect: connect, pairs: map[string]httpstream.Stream{}}
	conn, err := f.accept(w, r)
	if err != nil {
		return err
	}
	defer conn.Close()
	select {
	case <-conn.CloseChan():
	case <-ctx.Done():
	}
	return nil
}

// forwarding is one client's connection, in which each connection to a port is a pair of streams.
type forwarding struct {
	connect func(client io.ReadWriter, port uint16) error

	mu    sync.Mutex
	pairs map[string]httpstream.Stream // those for errors, which come first, by request
}

func (f *forwarding) accept(w http.ResponseWriter, r *http.Request) (httpstream.Connection, error) {
	if wsstream.IsWebSocketRequestWithTunnelingProtocol(r) {
		upgrader := websocket.Upgrader{Subprotocols: []string{portforward.WebsocketsSPDYTunnelingPortForwardV1}}
		socket, err := upgrader.Upgrade(w, r, nil)
		if err != nil {
			return nil, err
		}
		return spdy.NewServerConnection(tunnel.NewTunnelingConnection("server", socket), f.stream)
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardV1Name}); err != nil {
		return nil, err
	}
	conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, f.stream)
	if conn == nil {
		return nil, errors.New("the client did not ask for SPDY")
	}
	return conn, nil
}

func (f *forwarding) stream(s httpstream.Stream, replied <-chan struct{}) error {
	request := s.Headers().Get(corev1.PortForwardRequestIDHeader)
	port, err := strconv.ParseUint(s.Headers().Get(corev1.PortHeader), 10, 16)
	if err != nil {
		return fmt.Errorf("the stream names no port: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Headers().Get(corev1.StreamType) == corev1.StreamTypeError {
		f.pairs[request] = s
		return nil
	}
	failures := f.pairs[request]
	if failures == nil {
		return errors.New("the stream for data came without one for errors")
	}
	delete(f.pairs, request)
	go func() {
		<-replied
		defer failures.Close()
		defer s.Close()
		if err := f.connect(s, uint16(port)); err != nil {
			fmt.Fprintf(failures, "error forwarding port %d: %v", port, err)
		}
	}()
	return nil
}

// connectPort moves bytes between a client and a port of the node until one of them has had enough. The pods that
// matter here use their node's network, so the port is that of 127.0.0.1 there.
func (n *node) connectPort(client io.ReadWriter, port uint16) error {
	at := netip.AddrPortFrom(n.host.PrivateIP, port)
	conn, err := n.config.Network.DialContext(n.ctx, "tcp", at.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(n.ctx, func() { conn.Close() })()
	ended := make(chan struct{}, 2)
	go func() { _, _ = io.Copy(conn, client); _ = conn.(*net.TCPConn).CloseWrite(); ended <- struct{}{} }()
	go func() { _, _ = io.Copy(client, conn); ended <- struct{}{} }()
	<-ended
	return nil
}
