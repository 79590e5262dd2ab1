//go:build amd64 || arm64

package sandbox

import (
	"net"
	"sync"
)

// proxyAddress exists only inside the sandbox. Nothing listens there, so no other process can use the proxy.
var proxyAddress = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1).To4(), Port: 3128}

// A proxyListener accepts the connections that the supervisor creates.
type proxyListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newProxyListener() *proxyListener {
	const backlog = 256
	return &proxyListener{conns: make(chan net.Conn, backlog), closed: make(chan struct{})}
}

// add queues a connection for Accept. If the backlog is full, it closes the connection and returns false.
func (l *proxyListener) add(conn net.Conn) bool {
	select {
	case l.conns <- conn:
		return true
	default:
		_ = conn.Close()
		return false
	}
}

// drain closes the connections that were never accepted.
func (l *proxyListener) drain() {
	for {
		select {
		case conn := <-l.conns:
			_ = conn.Close()
		default:
			return
		}
	}
}

func (l *proxyListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *proxyListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *proxyListener) Addr() net.Addr { return proxyAddress }
