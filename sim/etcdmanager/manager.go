package etcdmanager

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/simnet"
)

// Config holds the settings of the simulation. The zero value is usable.
type Config struct {
	// Network must be the region's network.
	Network simnet.Network
	// Speed is the speed of the region's clock. It shortens all intervals of kops's programs; 0 means 1.
	Speed float64
	// Heartbeat and Election are etcd's raft intervals. The defaults, 100 ms and 1 s, tolerate the delays on two busy cores.
	Heartbeat, Election time.Duration
	// Fsync makes etcd wait for the disk on every write. Tests lose no writes without it, because the host's page cache
	// survives the crash of a simulated instance.
	Fsync bool
	// Log receives the nodes' logs as text; nil discards them.
	Log io.Writer
	// Release returns the command that runs a release of etcd, such as 3.6.12, in a node's network namespace, with hostsFile as
	// its /etc/hosts. If it is nil, the nodes share the host's network, and Program runs their members whatever the version.
	Release func(node, version, hostsFile string) []string
	// Program is the executable that runs a member, and must call Main. If empty, it is this executable. Environ is added to
	// its environment.
	Program string
	Environ []string
	// BlockTransfers is the path of a file. While it exists, requests to transfer leadership time out, as they do when the
	// transferee cannot campaign.
	BlockTransfers string
}

// minInterval is the lower limit of a scaled interval at any speed, because everything may run on two cores.
const minInterval = 250 * time.Millisecond

// RealDuration converts an interval of the region's time to real time.
func (c Config) RealDuration(d time.Duration) time.Duration {
	if c.Speed > 0 {
		d = time.Duration(float64(d) / c.Speed)
	}
	return max(d, minInterval)
}

// Wait sleeps for an interval of the region's time. It returns ctx's error if ctx is done first.
func (c Config) Wait(ctx context.Context, d time.Duration) error {
	return sleep(ctx, c.RealDuration(d))
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Managers is the set of all managers in a region.
type Managers struct {
	config Config

	mu     sync.Mutex
	groups map[string]*group // by backup store, which no two etcd clusters share
}

// New returns an empty set of managers for a region. The program must have called Main first.
func New(c Config) (*Managers, error) {
	if c.Program == "" {
		var err error
		if c.Program, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("simulate etcd-managers: %w", err)
		}
	}
	if c.Log == nil {
		c.Log = io.Discard
	}
	return &Managers{config: c, groups: map[string]*group{}}, nil
}

// group holds the managers of one etcd cluster. Real managers discover each other by the tags of volumes and instances.
type group struct {
	// leading is locked by the leader during a cycle, so that only one manager acts at a time.
	leading sync.Mutex

	mu       sync.Mutex
	managers map[string]*Manager // by member
}

func (g *group) add(m *Manager) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.managers[m.name] = m
}

func (g *group) remove(m *Manager) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.managers[m.name] == m {
		delete(g.managers, m.name)
	}
}

// list returns the running managers, sorted by name.
func (g *group) list() []*Manager {
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []*Manager
	for _, m := range g.managers {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b *Manager) int { return strings.Compare(a.name, b.name) })
	return list
}

// Authority is a certificate authority on a node. Its Trusted bundle may contain other CAs too.
type Authority struct {
	Key     keyset.Key
	Trusted []byte
}

// Manager manages the member of one etcd cluster on one node.
type Manager struct {
	Config
	flags          Flags
	clients, peers Authority
	host           awssim.Guest
	group          *group
	log            *slog.Logger
	lead           leaderState
	observerCert   func() (tls.Certificate, error)

	// The member's name, which comes from the volume's tags, and the directory of the volume.
	name, volume string

	mu     sync.Mutex
	ctx    context.Context // done when the node stops
	state  state
	hosts  map[string]netip.Addr
	member *member // nil if no member is running
}

// Manager returns a new manager for a node. The authorities sign client and peer certificates.
func (all *Managers) Manager(host awssim.Guest, f Flags, clients, peers Authority) *Manager {
	all.mu.Lock()
	defer all.mu.Unlock()
	g := all.groups[f.backupStore]
	if g == nil {
		g = &group{managers: map[string]*Manager{}}
		all.groups[f.backupStore] = g
	}
	log := slog.New(slog.NewTextHandler(all.config.Log, nil)).With("node", host.InstanceID, "etcd", f.Etcd)
	return &Manager{
		Config: all.config, flags: f, clients: clients, peers: peers, host: host, group: g, log: log,
		observerCert: sync.OnceValues(clients.newObserverCert),
	}
}

// Etcd returns the name of the manager's etcd cluster, such as main or events.
func (m *Manager) Etcd() string { return m.flags.Etcd }

// Run manages the member until ctx is done, which means that the node has stopped. It kills the member before it returns.
func (m *Manager) Run(ctx context.Context) {
	if err := m.mount(ctx); err != nil {
		return
	}
	m.log = m.log.With("member", m.name)
	m.ctx = ctx
	var err error
	if m.state, err = readState(m.volume); err != nil {
		m.log.Error("the volume cannot be used", "error", err)
		return
	}
	m.group.add(m)
	defer m.group.remove(m)
	var wg sync.WaitGroup
	wg.Go(func() { m.keepRunning(ctx) })
	wg.Go(func() { m.runLeaderLoop(ctx) })
	wg.Wait()
	m.stop()
}

// restartInterval is how often a manager checks that its member is running.
const restartInterval = 10 * time.Second

func (m *Manager) keepRunning(ctx context.Context) {
	for {
		if err := m.ensureRunning(); err != nil && ctx.Err() == nil {
			m.log.Error("the member does not run", "error", err)
		}
		// Wait at least a second: an immediate retry rarely succeeds, and each one starts a process.
		if sleep(ctx, max(m.RealDuration(restartInterval), time.Second)) != nil {
			return
		}
	}
}

// ensureRunning starts the member if it should be running and is not.
func (m *Manager) ensureRunning() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.idle() || m.member != nil && !m.member.hasExited() {
		return nil
	}
	return m.start()
}

// start kills any running member, and starts one from the current state. The caller must hold m.mu.
func (m *Manager) start() error {
	m.killLocked()
	if err := m.ctx.Err(); err != nil {
		return err
	}
	started, err := m.newMember()
	m.member = started
	return err
}

// killLocked kills the member. The caller must hold m.mu.
func (m *Manager) killLocked() {
	if m.member != nil {
		m.member.kill()
		m.member = nil
	}
}

func (m *Manager) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.killLocked()
}

// The leader calls the following methods on the other managers.

// report is a manager's status report on its member.
type report struct {
	*Manager
	state        state
	unusedVolume bool
	healthy      bool
}

func (m *Manager) report() report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return report{m, m.state, isUnused(m.volume), m.member != nil && m.member.healthy()}
}

// Serving reports whether this node's member answers linearizable reads on the client port that API servers use.
func (m *Manager) Serving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.member != nil && !m.state.Quarantined && m.member.healthy()
}

// restart saves a changed state, and restarts the member with it.
func (m *Manager) restart(change func(*state)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.state)
	if err := m.state.write(m.volume); err != nil {
		return err
	}
	return m.start()
}

// retire stops the member permanently, and moves its data to the trash directory.
func (m *Manager) retire() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.killLocked()
	old := m.state
	if old.idle() {
		return nil
	}
	m.state = state{}
	if err := m.state.write(m.volume); err != nil {
		return err
	}
	return moveToTrash(m.volume, old.Token)
}

// setHosts sets the members' addresses, as the real manager does in its container's /etc/hosts.
func (m *Manager) setHosts(hosts map[string]netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if maps.Equal(m.hosts, hosts) {
		return
	}
	m.hosts = hosts
	if m.member == nil || m.member.hasExited() {
		return
	}

	if err := m.member.setHosts(hosts); err != nil {
		m.log.Warn("the member has not learned the addresses of its peers", "error", err)
	}
}

// client returns the member's client, or nil.
func (m *Manager) client() *clientv3.Client {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.member == nil {
		return nil
	}
	return m.member.client
}
