package kopsnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/etcdmanager"
	"github.com/quorate/quorate/sim/kubesim"
)

// Config configures the simulation. The zero value is valid.
type Config = etcdmanager.Config

// ReduceSysmonWakeups is an environment entry that keeps the Go runtime's sysmon thread from waking on every system call. The
// wakeups are a fifth of an idle etcd member's CPU time. With schedtrace set, sysmon polls 100 times a second instead. The first
// trace would be printed after eleven days.
const ReduceSysmonWakeups = "GODEBUG=schedtrace=1000000000"

// Main runs this process as an etcd member if it was started as one. See [etcdmanager.Main].
func Main() (code int, isMember bool) { return etcdmanager.Main() }

// Nodes runs the software of all nodes of a region.
type Nodes struct {
	config   Config
	managers *etcdmanager.Managers
	running  sync.WaitGroup
	ctx      context.Context // ends with Close
	stop     context.CancelFunc

	mu       sync.Mutex
	clusters map[string]*cluster
	faults   kubesim.Faults
}

// New returns the Nodes for one region. The caller must have called Main first.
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

// Close kills all nodes and waits for them to stop.
func (all *Nodes) Close() {
	all.stop()
	all.running.Wait()
}

// Managers returns the simulated etcd-managers for a node whose other software is real. It configures them from the user data
// and the state store, and retries until that succeeds or ctx ends.
func (all *Nodes) Managers(ctx context.Context, host awssim.Guest) ([]*etcdmanager.Manager, error) {
	boot, err := kubesim.ParseUserData(host.UserData)
	if err != nil {
		return nil, err
	}
	n := all.node(host, boot)
	err = n.configureWithRetry(ctx)
	return n.managers, err
}

func (all *Nodes) node(host awssim.Guest, boot kubesim.BootConfig) *node {
	return &node{
		Nodes: all, host: host, boot: boot, cluster: all.cluster(boot.Cluster),
		log: slog.New(slog.NewTextHandler(all.config.Log, nil)).With("node", host.InstanceID, "group", boot.Group),
	}
}

// Boot starts the software of one node. An instance whose user data is not from kops runs but does nothing.
func (all *Nodes) Boot(_ context.Context, host awssim.Guest) (awssim.Process, error) {
	boot, err := kubesim.ParseUserData(host.UserData)
	if err != nil && !errors.Is(err, kubesim.ErrNotKops) {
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

// DialContext connects to a node, or to an etcd member by its name. See [etcdmanager.Managers.DialContext].
func (all *Nodes) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return all.managers.DialContext(ctx, network, address)
}

// process is the running software of one node. It implements [awssim.Process].
type process struct {
	kill context.CancelFunc
	done chan struct{}
}

func (p *process) Kill()                 { p.kill() }
func (p *process) Done() <-chan struct{} { return p.done }

// lockedWriter serializes writes, so that lines from several processes do not interleave.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}
