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

// Config says how the simulation differs from the real thing. The zero value works.
type Config struct {
	// Network must be that of the region.
	Network simnet.Network
	// Speed is that of the region's clock. All intervals of kops's programs pass so much faster; 0 means 1.
	Speed float64
	// Heartbeat and Election are etcd's raft intervals. The defaults, 100 ms and 1 s, bear the delays of two
	// busy cores.
	Heartbeat, Election time.Duration
	// Fsync makes etcd wait for the disk on every write. A simulated instance that stops dead keeps this
	// computer's page cache, so without it no test loses a write either.
	Fsync bool
	// Log receives what happens on the nodes, as text; nil discards it.
	Log io.Writer
	// Enter is the beginning of a command line that runs a program in the network of a node, where that has one of its
	// own; nil where all are in this one.
	Enter func(node string) []string
	// Program is what runs as a member, and calls Main; empty for this program itself. Environ is what it finds in its
	// environment beside ours.
	Program string
	Environ []string
	// BlockTransfers is the path of a file. While it exists, requests to transfer leadership time out, as they do when the
	// transferee cannot campaign.
	BlockTransfers string
}

// shortest is the least that an interval becomes, however fast time passes: two cores run everything.
const shortest = 250 * time.Millisecond

// Wall is how long an interval of the region takes on this computer.
func (c Config) Wall(d time.Duration) time.Duration {
	if c.Speed > 0 {
		d = time.Duration(float64(d) / c.Speed)
	}
	return max(d, shortest)
}

// Wait lets an interval of the region pass, or returns the error of ctx.
func (c Config) Wait(ctx context.Context, d time.Duration) error { return pause(ctx, c.Wall(d)) }

func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Managers are all managers of a region.
type Managers struct {
	config Config

	mu     sync.Mutex
	groups map[string]*group // by backup store, which no two etcd clusters share
}

// New prepares a region. The caller must have called Main before.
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

// group are the managers of one etcd cluster, who find each other by the tags of volumes and instances.
type group struct {
	// leading is held by the manager that acts: there is one at a time.
	leading sync.Mutex

	mu       sync.Mutex
	managers map[string]*Manager // by member
}

func (g *group) enter(m *Manager) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.managers[m.name] = m
}

func (g *group) leave(m *Manager) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.managers[m.name] == m {
		delete(g.managers, m.name)
	}
}

// all are those that run, by name.
func (g *group) all() []*Manager {
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []*Manager
	for _, m := range g.managers {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b *Manager) int { return strings.Compare(a.name, b.name) })
	return list
}

// Authority signs certificates on a node. Its bundle may hold others that are trusted as well.
type Authority struct {
	Key     keyset.Key
	Trusted []byte
}

// Manager looks after the member of one etcd cluster on one node.
type Manager struct {
	Config
	flags          Flags
	clients, peers Authority
	host           awssim.Guest
	group          *group
	log            *slog.Logger
	lead           leadership
	witness        func() (tls.Certificate, error)

	// The volume that it has got, and the member's name from it.
	name, volume string

	mu     sync.Mutex
	ctx    context.Context // ends with the node
	state  state
	hosts  map[string]netip.Addr
	member *member // nil while none runs
}

// Manager makes the manager of a node. The authorities sign for clients and for peers.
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
		witness: sync.OnceValues(clients.newWitness),
	}
}

// Etcd is the name of its etcd cluster: main, events.
func (m *Manager) Etcd() string { return m.flags.Etcd }

// Run manages until ctx ends, which is the end of the node. The member has stopped dead when it returns.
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
	m.group.enter(m)
	defer m.group.leave(m)
	var both sync.WaitGroup
	both.Go(func() { m.keepRunning(ctx) })
	both.Go(func() { m.control(ctx) })
	both.Wait()
	m.stop()
}

// restartInterval is how often a manager sees whether its member still runs.
const restartInterval = 10 * time.Second

func (m *Manager) keepRunning(ctx context.Context) {
	for {
		if err := m.seeToMember(); err != nil && ctx.Err() == nil {
			m.log.Error("the member does not run", "error", err)
		}
		// What cannot run now rarely can a moment later, and each try costs a process.
		if pause(ctx, max(m.Wall(restartInterval), time.Second)) != nil {
			return
		}
	}
}

// seeToMember starts the member if it should run and does not.
func (m *Manager) seeToMember() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.idle() || m.member != nil && !m.member.ended() {
		return nil
	}
	return m.start()
}

// start runs the member as the state says, in place of what ran. The caller holds the lock.
func (m *Manager) start() error {
	m.halt()
	if err := m.ctx.Err(); err != nil {
		return err
	}
	started, err := m.newMember()
	m.member = started
	return err
}

// halt stops the member dead. The caller holds the lock.
func (m *Manager) halt() {
	if m.member != nil {
		m.member.kill()
		m.member = nil
	}
}

func (m *Manager) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.halt()
}

// What follows is what the leader asks of the others.

// report is what a manager says of its member.
type report struct {
	*Manager
	state   state
	fresh   bool
	healthy bool
}

func (m *Manager) report() report {
	m.mu.Lock()
	defer m.mu.Unlock()
	return report{m, m.state, fresh(m.volume), m.member != nil && m.member.healthy()}
}

// Serving says whether the member on this node answers a read that a majority has confirmed, at the port
// where API servers look for it.
func (m *Manager) Serving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.member != nil && !m.state.Quarantined && m.member.healthy()
}

// restart writes a new state down and runs the member with it.
func (m *Manager) restart(change func(*state)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.state)
	if err := m.state.write(m.volume); err != nil {
		return err
	}
	return m.start()
}

// retire stops the member for good and takes its data aside.
func (m *Manager) retire() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.halt()
	old := m.state
	if old.idle() {
		return nil
	}
	m.state = state{}
	if err := m.state.write(m.volume); err != nil {
		return err
	}
	return discard(m.volume, old.Token)
}

// know enters the members' names, as into /etc/hosts of the manager's container.
func (m *Manager) know(hosts map[string]netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if maps.Equal(m.hosts, hosts) {
		return
	}
	m.hosts = hosts
	if m.member != nil {
		m.member.know(hosts)
	}
}

// client is that of the member, or nil.
func (m *Manager) client() *clientv3.Client {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.member == nil {
		return nil
	}
	return m.member.client
}
