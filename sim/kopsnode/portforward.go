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

	"github.com/quorate/quorate/sim/kubesim"
)

// forwardPort connects a client to ports of a pod's node. It speaks the protocol of kubectl port-forward: SPDY, which newer
// clients tunnel through a WebSocket.
func (n *node) forwardPort(w http.ResponseWriter, r *http.Request) {
	podNode := n.cluster.locatePod(r.PathValue("namespace"), r.PathValue("name"))
	if podNode == nil {
		kubesim.WriteError(w, podNotFound(r.PathValue("name")))
		return
	}
	ctx, cancel := context.WithCancel(podNode.ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)() // stop when this API server's node stops
	if err := ForwardPorts(ctx, w, r, podNode.connectPort); err != nil {
		n.log.Info("no port was forwarded", "error", err)
	}
}

// ForwardPorts serves a request for pods/portforward until the client closes it or ctx ends. connect copies the data of one
// connection.
func ForwardPorts(ctx context.Context, w http.ResponseWriter, r *http.Request, connect func(client io.ReadWriter, port uint16) error) error {
	f := &portForwardSession{connect: connect, errorStreams: map[string]httpstream.Stream{}}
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

// portForwardSession is one client's connection. Each forwarded connection in it has an error stream and a data stream.
type portForwardSession struct {
	connect func(client io.ReadWriter, port uint16) error

	mu           sync.Mutex
	errorStreams map[string]httpstream.Stream // by request ID; an error stream arrives before its data stream
}

func (f *portForwardSession) accept(w http.ResponseWriter, r *http.Request) (httpstream.Connection, error) {
	if wsstream.IsWebSocketRequestWithTunnelingProtocol(r) {
		upgrader := websocket.Upgrader{Subprotocols: []string{portforward.WebsocketsSPDYTunnelingPortForwardV1}}
		socket, err := upgrader.Upgrade(w, r, nil)
		if err != nil {
			return nil, err
		}
		return spdy.NewServerConnection(tunnel.NewTunnelingConnection("server", socket), f.handleStream)
	}
	if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardV1Name}); err != nil {
		return nil, err
	}
	conn := spdy.NewResponseUpgrader().UpgradeResponse(w, r, f.handleStream)
	if conn == nil {
		return nil, errors.New("the client did not ask for SPDY")
	}
	return conn, nil
}

func (f *portForwardSession) handleStream(s httpstream.Stream, replied <-chan struct{}) error {
	request := s.Headers().Get(corev1.PortForwardRequestIDHeader)
	port, err := strconv.ParseUint(s.Headers().Get(corev1.PortHeader), 10, 16)
	if err != nil {
		return fmt.Errorf("the stream names no port: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Headers().Get(corev1.StreamType) == corev1.StreamTypeError {
		f.errorStreams[request] = s
		return nil
	}
	errorStream := f.errorStreams[request]
	if errorStream == nil {
		return errors.New("the stream for data came without one for errors")
	}
	delete(f.errorStreams, request)
	go func() {
		<-replied
		defer errorStream.Close()
		defer s.Close()
		if err := f.connect(s, uint16(port)); err != nil {
			fmt.Fprintf(errorStream, "error forwarding port %d: %v", port, err)
		}
	}()
	return nil
}

// connectPort copies data between a client and a port of the node until either side closes. The relevant pods use the host
// network, so a pod's port on 127.0.0.1 is the node's port.
func (n *node) connectPort(client io.ReadWriter, port uint16) error {
	address := netip.AddrPortFrom(n.host.PrivateIP, port)
	conn, err := n.config.Network.DialContext(n.ctx, "tcp", address.String())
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
