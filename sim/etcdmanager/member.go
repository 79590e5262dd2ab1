package etcdmanager

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorate/quorate/sim/keyset"
)

// member is the process of an etcd member, and a client for it.
type member struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the process has exited
	client *clientv3.Client
	serves atomic.Bool
	// setHosts tells the process the addresses of the members, by host name.
	setHosts func(map[string]netip.Addr) error
}

// settings are sent to the member's process. Data and PKI are directories.
type settings struct {
	Name, Token, Data, PKI   string
	New                      bool
	Peers                    map[string]string // URLs by name
	Hosts                    map[string]netip.Addr
	ClientURL                string
	ListenPeer, ListenClient netip.AddrPort
	Heartbeat, Election      time.Duration
	Fsync                    bool
	BlockTransfers           string
	Quota                    int64
}

// listenAddr returns the address that a member listens on. If the node has its own network namespace, that is all addresses, as
// with the real etcd-manager.
func (m *Manager) listenAddr(port uint16) netip.AddrPort {
	if m.Release != nil {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
	}
	return m.hostAddr(port)
}

// hostAddr maps a port of this node to its address on the host.
func (m *Manager) hostAddr(port uint16) netip.AddrPort {
	return m.Network.Addr(netip.AddrPortFrom(m.host.PrivateIP, port))
}

// newMember starts the member's process with new certificates. The caller must hold m.mu.
func (m *Manager) newMember() (*member, error) {
	port := m.flags.client
	if m.state.Quarantined {
		port = m.flags.quarantine
	}
	s := settings{
		Name: m.name, Token: m.state.Token, New: m.state.New, Peers: m.state.Peers, Hosts: m.hosts,
		Data: filepath.Join(m.volume, dataDir, m.state.Token), PKI: filepath.Join(m.volume, pkiDir, m.state.Token),
		ClientURL:  "https://" + fmt.Sprintf("%s:%d", m.flags.host(m.name), port),
		ListenPeer: m.listenAddr(m.flags.peer), ListenClient: m.listenAddr(port), Heartbeat: m.Heartbeat, Election: m.Election, Fsync: m.Fsync,
		BlockTransfers: m.BlockTransfers, Quota: m.flags.quota,
	}
	if err := m.issueCertificates(s.PKI); err != nil {
		return nil, err
	}
	client, err := m.dial(m.hostAddr(port))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(m.ctx)
	started := &member{cancel: cancel, done: make(chan struct{}), client: client}
	if err := started.run(ctx, m, s); err != nil {
		cancel()
		client.Close()
		return nil, err
	}
	return started, nil
}

func (p *member) run(ctx context.Context, m *Manager, s settings) error {
	start := p.startEmbedded
	if m.Release != nil {
		start = p.startRelease
	}
	cmd, err := start(ctx, m, s)
	if err != nil {
		return fmt.Errorf("start etcd: %w", err)
	}

	go func() {
		defer close(p.done)
		_ = cmd.Wait()
	}()
	go p.probeLoop(ctx)
	return nil
}

// startEmbedded starts [Config.Program], which reads its settings and then each change of the hosts from standard input.
func (p *member) startEmbedded(ctx context.Context, m *Manager, s settings) (*exec.Cmd, error) {
	cmd := exec.CommandContext(ctx, m.Program)
	cmd.Env = append(append(os.Environ(), m.Environ...), childVariable+"=1")
	cmd.Stderr = m.Log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	input := json.NewEncoder(stdin)
	_ = input.Encode(s) // fails if the process has already exited, which cmd.Wait detects
	p.setHosts = func(hosts map[string]netip.Addr) error { return input.Encode(hosts) }
	return cmd, nil
}

func (p *member) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill kills the process, and waits for it to exit.
func (p *member) kill() {
	p.cancel()
	<-p.done
	p.client.Close()
}

func (p *member) healthy() bool { return !p.hasExited() && p.serves.Load() }

// The interval and the timeout of a member's health probe, which is a linearizable read. A healthy member is probed half as
// often.
const (
	probeInterval = 500 * time.Millisecond
	probeTimeout  = 2 * time.Second
)

func (p *member) probeLoop(ctx context.Context) {
	for failed := 0; ; {
		probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err := p.client.Get(probeCtx, "health")
		cancel()
		if err == nil {
			failed = 0
		} else {
			failed++
		}
		// A single failure may be due to a leader election.
		p.serves.Store(failed == 0 || failed == 1 && p.serves.Load())
		next := probeInterval
		if failed == 0 {
			next *= 2
		}
		if sleep(ctx, next) != nil {
			return
		}
	}
}

// issueCertificates writes the member's certificates. The one for clients has its names and the loopback addresses, but not the
// node's address. The one for peers also has the node's address, because etcd checks the source address of a peer.
func (m *Manager) issueCertificates(dir string) error {
	names := []string{m.name, m.flags.host(m.name), "127.0.0.1", "::1"}
	for _, c := range []struct {
		folder string
		ca     Authority
		names  []string
	}{
		{"clients", m.clients, names},
		{"peers", m.peers, append(slices.Clone(names), m.host.PrivateIP.String())},
	} {
		pair, err := c.ca.Key.Issue(keyset.Subject{Name: m.name, Names: c.names, Usages: keyset.Both})
		if err != nil {
			return err
		}
		folder := filepath.Join(dir, c.folder)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		for name, data := range map[string][]byte{"ca.crt": c.ca.Trusted, "me.crt": pair.Certificate, "me.key": pair.Key} {
			if err := os.WriteFile(filepath.Join(folder, name), data, 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// dial returns a client for this node's member.
func (m *Manager) dial(addr netip.AddrPort) (*clientv3.Client, error) {
	pair, err := m.clients.Key.Issue(keyset.Subject{Name: "etcd-manager-" + m.name, Usages: keyset.Client})
	if err != nil {
		return nil, err
	}
	cert, err := pair.TLS()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{
		// The client checks the certificate against the endpoint's host, whatever the TLS configuration says.
		Endpoints: []string{fmt.Sprintf("https://127.0.0.1:%d", addr.Port())}, Context: m.ctx, Logger: zap.NewNop(),
		TLS: &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: keyset.Pool(m.clients.Trusted), MinVersion: tls.VersionTLS12},
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				var d net.Dialer
				return d.DialContext(ctx, "tcp", addr.String())
			}),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}, MinConnectTimeout: time.Second,
			}),
		},
	})
}

// initialCluster formats the peers as etcd's --initial-cluster flag.
func initialCluster(peers map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		pairs = append(pairs, name+"="+peers[name])
	}
	return strings.Join(pairs, ",")
}
