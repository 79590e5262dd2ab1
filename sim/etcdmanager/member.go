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

// member is the process of an etcd member, and a client of it.
type member struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the process is gone
	input  *json.Encoder
	client *clientv3.Client
	serves atomic.Bool
}

// settings are what the process is told. Files are named below its folders.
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

// listen is where a member serves: at all addresses of its node, as etcd-manager has it, if the node has a network.
func (m *Manager) listen(port uint16) netip.AddrPort {
	if m.Enter != nil {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
	}
	return m.at(port)
}

// at is where a port of this node is on this computer.
func (m *Manager) at(port uint16) netip.AddrPort {
	return m.Network.Addr(netip.AddrPortFrom(m.host.PrivateIP, port))
}

// newMember starts the process with new certificates. The caller holds the lock.
func (m *Manager) newMember() (*member, error) {
	port := m.flags.client
	if m.state.Quarantined {
		port = m.flags.quarantine
	}
	s := settings{
		Name: m.name, Token: m.state.Token, New: m.state.New, Peers: m.state.Peers, Hosts: m.hosts,
		Data: filepath.Join(m.volume, dataDir, m.state.Token), PKI: filepath.Join(m.volume, pkiDir, m.state.Token),
		ClientURL:  "https://" + fmt.Sprintf("%s:%d", m.flags.host(m.name), port),
		ListenPeer: m.listen(m.flags.peer), ListenClient: m.listen(port), Heartbeat: m.Heartbeat, Election: m.Election, Fsync: m.Fsync,
		BlockTransfers: m.BlockTransfers, Quota: m.flags.quota,
	}
	if err := m.certify(s.PKI); err != nil {
		return nil, err
	}
	client, err := m.dial(m.at(port))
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
	line := []string{m.Program}
	if m.Enter != nil {
		line = append(m.Enter(m.host.InstanceID), line...)
	}
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env = append(append(os.Environ(), m.Environ...), childVariable+"=1")
	cmd.Stderr = m.Log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.input = json.NewEncoder(stdin)
	_ = p.input.Encode(s) // fails if the process has ended already, which is seen by waiting for it
	go func() {
		defer close(p.done)
		_ = cmd.Wait()
	}()
	go p.watch(ctx)
	return nil
}

func (p *member) know(hosts map[string]netip.Addr) { _ = p.input.Encode(hosts) }

func (p *member) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill stops the process dead and returns when it is gone.
func (p *member) kill() {
	p.cancel()
	<-p.done
	p.client.Close()
}

func (p *member) healthy() bool { return !p.ended() && p.serves.Load() }

// How often a member is asked and how long it may take; each time is a read that a majority confirms. One that serves is
// asked half as often.
const (
	probeInterval = 500 * time.Millisecond
	probePatience = 2 * time.Second
)

func (p *member) watch(ctx context.Context) {
	for failed := 0; ; {
		asked, cancel := context.WithTimeout(ctx, probePatience)
		_, err := p.client.Get(asked, "health")
		cancel()
		if err == nil {
			failed = 0
		} else {
			failed++
		}
		// One failure alone may be an election.
		p.serves.Store(failed == 0 || failed == 1 && p.serves.Load())
		next := probeInterval
		if failed == 0 {
			next *= 2
		}
		if pause(ctx, next) != nil {
			return
		}
	}
}

// certify issues the member's certificates. Clients find loopback and names in theirs, and no address of the
// node; etcd compares where a peer calls from, so that one has it.
func (m *Manager) certify(dir string) error {
	names := []string{m.name, m.flags.host(m.name), "127.0.0.1", "::1"}
	for _, c := range []struct {
		folder string
		by     Authority
		names  []string
	}{
		{"clients", m.clients, names},
		{"peers", m.peers, append(slices.Clone(names), m.host.PrivateIP.String())},
	} {
		pair, err := c.by.Key.Issue(keyset.Subject{Name: m.name, Names: c.names, Usages: keyset.Both})
		if err != nil {
			return err
		}
		folder := filepath.Join(dir, c.folder)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		for name, data := range map[string][]byte{"ca.crt": c.by.Trusted, "me.crt": pair.Certificate, "me.key": pair.Key} {
			if err := os.WriteFile(filepath.Join(folder, name), data, 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// dial makes a client of this node's member.
func (m *Manager) dial(at netip.AddrPort) (*clientv3.Client, error) {
	pair, err := m.clients.Key.Issue(keyset.Subject{Name: "etcd-manager-" + m.name, Usages: keyset.Client})
	if err != nil {
		return nil, err
	}
	own, err := pair.TLS()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{
		// The client checks the certificate against the endpoint's host, whatever the TLS configuration says.
		Endpoints: []string{fmt.Sprintf("https://127.0.0.1:%d", at.Port())}, Context: m.ctx, Logger: zap.NewNop(),
		TLS: &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: keyset.Pool(m.clients.Trusted), MinVersion: tls.VersionTLS12},
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				var d net.Dialer
				return d.DialContext(ctx, "tcp", at.String())
			}),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}, MinConnectTimeout: time.Second,
			}),
		},
	})
}

// initialCluster is the member list in etcd's own form.
func initialCluster(peers map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		pairs = append(pairs, name+"="+peers[name])
	}
	return strings.Join(pairs, ",")
}
