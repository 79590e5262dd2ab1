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

	"github.com/quorate/quorate/condition"
)

// loopback is in the certificate of every member that etcd-manager runs.
const loopback = "127.0.0.1"

// Messages for an operator who has to grant access first.
var (
	errNoKey       = errors.New("it requires a client certificate from etcd-clients-ca, and Quorate has none: allow it to read that key in the state store (--keys-from-state)")
	errNoRoute     = errors.New("kops opens the ports of etcd to the control plane only: give access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), or a way to the instances (--proxy)")
	errQuarantined = errors.New("etcd-manager keeps it in quarantine, as for a restore or an upgrade, and opens it again by itself")
	errEnded       = errors.New("the connection to it ended")
)

// A way leads to the ports of the instance that carries a member.
type way struct {
	name string
	// server is what the member's certificate has to name.
	server string
	dial   func(ctx context.Context, port uint16) (net.Conn, error)
}

// ways are those to a member, the likeliest first.
func (p Prober) ways(c Cluster, m Member) []way {
	direct := p.direct(m)
	if p.Forward == nil {
		return []way{direct}
	}
	forward := func(ctx context.Context, port uint16) (net.Conn, error) {
		return p.Forward(ctx, c.Name, m.Instance, port)
	}
	return []way{{"through Kubernetes", loopback, forward}, direct}
}

func (p Prober) direct(m Member) way {
	host, _, _ := net.SplitHostPort(m.Peer) // a member without a peer address has no known name
	return way{"directly", cmp.Or(host, loopback), func(ctx context.Context, port uint16) (net.Conn, error) {
		dial := p.Dial
		if dial == nil {
			dial = (&net.Dialer{}).DialContext
		}
		return dial(ctx, "tcp", netip.AddrPortFrom(m.Address.Addr(), port).String())
	}}
}

// reach connects to a member, by the first way that leads to its instance. The error names every way that was
// tried.
func (p Prober) reach(ctx context.Context, c Cluster, m Member) (_ net.Conn, err error) {
	defer condition.Recover(&err)
	var tried []string
	for _, w := range p.ways(c, m) {
		conn, err := p.through(ctx, w, m.Address.Port())
		if err == nil {
			return conn, nil
		}
		if refuses(err) { // by the instance itself, so that no other way leads further
			return nil, p.quarantined(ctx, c, w, err)
		}
		tried = append(tried, w.name+": "+err.Error())
	}
	return nil, errors.New(strings.Join(tried, "; "))
}

func refuses(err error) bool { return strings.Contains(err.Error(), "connection refused") }

// quarantined says why a client port refuses: etcd may serve at another one.
func (p Prober) quarantined(ctx context.Context, c Cluster, w way, refusal error) error {
	port := portsOf[c.Name].quarantine
	if port == 0 {
		return refusal
	}
	conn, err := p.through(ctx, w, port)
	if err != nil {
		return refusal
	}
	conn.Close()
	return fmt.Errorf("it serves at port %d: %w", port, errQuarantined)
}

func (p Prober) patience() time.Duration { return cmp.Or(p.Timeout, 2*time.Second) }

// through opens one connection, with TLS if members want it.
func (p Prober) through(ctx context.Context, w way, port uint16) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.patience())
	defer cancel()
	conn, err := w.dial(ctx, port)
	if err != nil || p.TLS == nil {
		return conn, err
	}
	config := p.TLS.Clone()
	config.ServerName = w.server
	config.NextProtos = []string{cmp.Or(p.protocol, "h2")}
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return outspoken{secured}, nil
}

// outspoken tells why a server closed it. In TLS 1.3 a client learns that its certificate was refused after the
// handshake, and may be writing by then.
type outspoken struct{ net.Conn }

func (o outspoken) Write(b []byte) (int, error) {
	n, err := o.Conn.Write(b)
	if err != nil {
		if _, why := o.Read(make([]byte, 1)); why != nil {
			err = why
		}
	}
	return n, err
}

// wantsTLS reports whether a member that says nothing in the clear shows a certificate.
func (p Prober) wantsTLS(ctx context.Context, m Member) (shown bool) {
	p.TLS = &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // nothing is sent, and nothing believed
		VerifyConnection:   func(tls.ConnectionState) error { shown = true; return nil },
	}
	if conn, err := p.through(ctx, p.direct(m), m.Address.Port()); err == nil {
		conn.Close()
	}
	return shown
}

// once gives gRPC the connection that was made. There is no second: what a member says belongs together.
func once(conn net.Conn) func(context.Context, string) (net.Conn, error) {
	var taken atomic.Bool
	return func(context.Context, string) (net.Conn, error) {
		if taken.Swap(true) {
			return nil, errEnded
		}
		return conn, nil
	}
}
