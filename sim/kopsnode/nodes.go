package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/etcdmanager"
)

// Config says how the simulation differs from the real thing. The zero value works.
type Config = etcdmanager.Config

// Main makes this process an etcd member, if it was started as one; see [etcdmanager.Main].
func Main() (code int, isMember bool) { return etcdmanager.Main() }

// Nodes runs the software of all nodes of a region.
type Nodes struct {
	config   Config
	managers *etcdmanager.Managers
	running  sync.WaitGroup
	ctx      context.Context // ends with Close
	stop     context.CancelFunc

	faults atomic.Pointer[Faults]

	mu       sync.Mutex
	clusters map[string]*cluster
}

// New prepares a region. The caller must have called Main before.
func New(c Config) (*Nodes, error) {
	if c.Log == nil {
		c.Log = io.Discard
	}
	c.Log = &lockedWriter{to: c.Log}
	managers, err := etcdmanager.New(c)
	if err != nil {
		return nil, err
	}
	all := &Nodes{config: c, managers: managers, clusters: map[string]*cluster{}}
	all.ctx, all.stop = context.WithCancel(context.Background())
	return all, nil
}

// Close stops all nodes dead.
func (all *Nodes) Close() {
	all.stop()
	all.running.Wait()
}

// Managers are those of etcd on a node whose other software is real. It takes them from the user data and the state
// store, and waits for these as long as ctx lives.
func (all *Nodes) Managers(ctx context.Context, host awssim.Guest) ([]*etcdmanager.Manager, error) {
	boot, err := ParseUserData(host.UserData)
	if err != nil {
		return nil, err
	}
	n := all.node(host, boot)
	err = n.configured(ctx)
	return n.managers, err
}

func (all *Nodes) node(host awssim.Guest, boot BootConfig) *node {
	return &node{
		Nodes: all, host: host, boot: boot, cluster: all.cluster(boot.Cluster),
		log: slog.New(slog.NewTextHandler(all.config.Log, nil)).With("node", host.InstanceID, "group", boot.Group),
	}
}

// Boot starts the software of one node. What has other user data than kops's runs and does nothing.
func (all *Nodes) Boot(_ context.Context, host awssim.Guest) (awssim.Process, error) {
	boot, err := ParseUserData(host.UserData)
	if err != nil && !errors.Is(err, ErrNotKops) {
		return nil, fmt.Errorf("boot %s: %w", host.InstanceID, err)
	}
	ctx, kill := context.WithCancel(all.ctx)
	p := &process{kill: kill, done: make(chan struct{})}
	n := all.node(host, boot)
	all.running.Go(func() {
		defer close(p.done)
		if err == nil {
			n.run(ctx)
		}
		<-ctx.Done()
	})
	return p, nil
}

// DialContext connects with nodes, and with members of etcd by their names; see [etcdmanager.Managers.DialContext].
func (all *Nodes) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return all.managers.DialContext(ctx, network, address)
}

// process is the software of one node.
type process struct {
	kill context.CancelFunc
	done chan struct{}
}

func (p *process) Kill()                 { p.kill() }
func (p *process) Done() <-chan struct{} { return p.done }

// lockedWriter lets several processes write whole lines.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}
