package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
)

// loopback is in the certificate of every member that etcd-manager runs.
const loopback = "127.0.0.1"

// Reasons why a member cannot be asked. They follow the member's address in a message.
var (
	errNoKey = errors.New("it requires a client certificate from etcd-clients-ca, and Quorate has none: " +
		"allow it to read that key in the state store (--keys-from-state)")
	errNoRoute = errors.New("kops opens the ports of etcd to the control plane only: " +
		"give Quorate access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), " +
		"or a route to the instances (--proxy)")
	errQuarantined      = errors.New("etcd-manager has quarantined it, as it does during a restore or an upgrade, and will release it")
	errConnectionClosed = errors.New("the connection to it was closed")
)

// A route is one way to connect to the ports of a member's instance: by port-forward, or directly.
type route struct {
	name string
	// server is the name that the member's certificate must have.
	server string
	dial   func(ctx context.Context, port uint16) (net.Conn, error)
}

// A forwardError means that a port-forward could not be opened. The API server or the kubelet has failed, which says nothing about
// the port: a refusal of the port arrives only with the first read.
type forwardError struct{ error }

func (e forwardError) Unwrap() error { return e.error }

// routesTo returns the routes to a member, in the order in which they are tried.
func (p Prober) routesTo(cluster etcdstatus.Cluster, member etcdstatus.Member) []route {
	direct := p.directRoute(member)
	if p.Forward == nil {
		return []route{direct}
	}

	forwarded := route{
		name:   "through Kubernetes",
		server: loopback,
		dial: func(ctx context.Context, port uint16) (net.Conn, error) {
			conn, err := p.Forward(ctx, cluster.Name, member.Instance, port)
			if err != nil {
				return nil, forwardError{err}
			}
			return conn, nil
		},
	}
	return []route{forwarded, direct}
}

func (p Prober) directRoute(member etcdstatus.Member) route {
	dial := p.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}

	host, _, _ := net.SplitHostPort(member.Peer) // without a peer address the host is empty
	return route{
		name:   "directly",
		server: cmp.Or(host, loopback),
		dial: func(ctx context.Context, port uint16) (net.Conn, error) {
			address := netip.AddrPortFrom(member.Address.Addr(), port)
			return dial(ctx, "tcp", address.String())
		},
	}
}

// dialMember connects to a member over the first route that reaches its instance. The error lists every route that was tried.
func (p Prober) dialMember(ctx context.Context, cluster etcdstatus.Cluster, member etcdstatus.Member) (_ net.Conn, err error) {
	defer condition.Recover(&err)

	var tried []string
	for _, via := range p.routesTo(cluster, member) {
		conn, err := p.dialRoute(ctx, via, member.Address.Port())
		if err == nil {
			return conn, nil
		}

		// If the port itself refuses, another route would not help.
		_, isAboutKubernetes := errors.AsType[forwardError](err)
		if isConnectionRefused(err) && !isAboutKubernetes {
			return nil, p.explainRefusal(ctx, cluster, via, err)
		}
		tried = append(tried, via.name+": "+err.Error())
	}
	return nil, errors.New(strings.Join(tried, "; "))
}

func isConnectionRefused(err error) bool { return strings.Contains(err.Error(), "connection refused") }

// explainRefusal is called when the client port refuses connections. It returns errQuarantined if etcd serves at the quarantine
// port instead, and otherwise the refusal.
func (p Prober) explainRefusal(ctx context.Context, cluster etcdstatus.Cluster, via route, refusal error) error {
	port := etcdstatus.QuarantinePort(cluster.Name)
	if port == 0 {
		return refusal
	}

	conn, err := p.dialRoute(ctx, via, port)
	if err != nil {
		return refusal
	}
	conn.Close()
	return fmt.Errorf("it serves at port %d: %w", port, errQuarantined)
}

func (p Prober) requestTimeout() time.Duration { return cmp.Or(p.Timeout, 2*time.Second) }

// dialRoute opens one connection over a route, with TLS if the prober has a TLS configuration.
func (p Prober) dialRoute(ctx context.Context, via route, port uint16) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()

	conn, err := via.dial(ctx, port)
	if err != nil {
		return nil, err
	}
	if p.TLS == nil {
		return conn, nil
	}

	config := p.TLS.Clone()
	config.ServerName = via.server
	config.NextProtos = []string{cmp.Or(p.protocol, "h2")}

	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return alertReportingConn{secured}, nil
}

// alertReportingConn returns the server's TLS alert when a write fails. In TLS 1.3 a client only learns after the handshake that
// its certificate was rejected, and may be writing by then.
type alertReportingConn struct{ net.Conn }

func (c alertReportingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		if _, alert := c.Read(make([]byte, 1)); alert != nil {
			return n, alert
		}
	}
	return n, err
}

// requiresTLS reports whether the member presents a certificate in a TLS handshake. It is for a member that did not answer in
// plain text.
func (p Prober) requiresTLS(ctx context.Context, member etcdstatus.Member) bool {
	sawCertificate := false
	p.TLS = &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // no data is sent or trusted
		VerifyConnection: func(tls.ConnectionState) error {
			sawCertificate = true
			return nil
		},
	}

	// The handshake may fail for lack of a client certificate, but only after the member has presented its own.
	if conn, err := p.dialRoute(ctx, p.directRoute(member), member.Address.Port()); err == nil {
		conn.Close()
	}
	return sawCertificate
}

// singleUseDialer returns a dialer that returns conn once, and fails afterwards. Without reconnects, all responses in a session
// come from the same member process.
func singleUseDialer(conn net.Conn) func(context.Context, string) (net.Conn, error) {
	var taken atomic.Bool
	return func(context.Context, string) (net.Conn, error) {
		if taken.Swap(true) {
			return nil, errConnectionClosed
		}
		return conn, nil
	}
}
