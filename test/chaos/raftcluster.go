package chaos

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/test/chaos/observer"
)

const (
	raftHeartbeat, raftElection = 20 * time.Millisecond, 200 * time.Millisecond
	peerPort, clientPort        = 2380, 4001
	raftTimeout                 = 60 * time.Second
)

// raftCluster is a real etcd cluster embedded in this process. It has no instances, so members start and stop immediately.
type raftCluster struct {
	dir     string
	network simnet.Network
	release func()
	members []*raftMember // all past and present members, in order of creation
}

// raftMember is one member of a raftCluster, running or not.
type raftMember struct {
	name, zone string
	addr       netip.Addr
	id         uint64 // 0 until it is listed
	etcd       *embed.Etcd
	learner    bool
	listed     bool
	// stray is true for a member that is not in the desired state, as if an operator had added it by hand.
	stray bool
}

func newRaftCluster(zones []string) (*raftCluster, error) {
	dir, err := os.MkdirTemp("", "quorate-ring-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	r := &raftCluster{dir: dir}
	if r.network, r.release, err = simnet.Reserve(); err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	for i, zone := range zones {
		r.newMember(string(rune('a'+i)), zone).listed = true
	}
	for _, m := range r.members {
		if err := r.start(m, embed.ClusterStateFlagNew); err != nil {
			r.close()
			return nil, err
		}
	}
	for _, m := range r.members {
		if err := waitUntilReady(m); err != nil {
			r.close()
			return nil, err
		}
		m.id = uint64(m.etcd.Server.MemberID())
	}
	return r, nil
}

func (r *raftCluster) close() {
	var all sync.WaitGroup
	for _, m := range r.members {
		all.Go(func() { r.stop(m) })
	}
	all.Wait()
	r.release()
	_ = os.RemoveAll(r.dir)
}

// newMember allocates a member without starting it.
func (r *raftCluster) newMember(name, zone string) *raftMember {
	m := &raftMember{name: name, zone: zone, addr: netip.AddrFrom4([4]byte{172, 20, 200, byte(len(r.members) + 1)})}
	r.members = append(r.members, m)
	return m
}

func (r *raftCluster) url(m *raftMember, port uint16) string {
	return "http://" + r.network.Addr(netip.AddrPortFrom(m.addr, port)).String()
}

func (r *raftCluster) start(m *raftMember, state string) error {
	c := embed.NewConfig()
	c.Name, c.Dir, c.ClusterState = etcdName(m), filepath.Join(r.dir, m.name), state
	c.UnsafeNoFsync, c.TickMs, c.ElectionMs = true, uint(raftHeartbeat.Milliseconds()), uint(raftElection.Milliseconds())
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	var pairs []string
	for _, other := range r.members {
		if other.listed {
			pairs = append(pairs, etcdName(other)+"="+r.url(other, peerPort))
		}
	}
	c.InitialCluster = strings.Join(pairs, ",")
	peer, err := url.Parse(r.url(m, peerPort))
	if err != nil {
		return err
	}
	client, err := url.Parse(r.url(m, clientPort))
	if err != nil {
		return err
	}
	c.ListenPeerUrls, c.AdvertisePeerUrls = []url.URL{*peer}, []url.URL{*peer}
	c.ListenClientUrls, c.AdvertiseClientUrls = []url.URL{*client}, []url.URL{*client}
	if m.etcd, err = embed.StartEtcd(c); err != nil {
		return fmt.Errorf("start member %s: %w", m.name, err)
	}
	return nil
}

// etcdName returns the name that etcd-manager gives a member of the main etcd cluster.
func etcdName(m *raftMember) string { return "etcd-" + m.name }

func waitUntilReady(m *raftMember) error {
	select {
	case <-m.etcd.Server.ReadyNotify():
		return nil
	case <-time.After(raftTimeout):
		return fmt.Errorf("member %s is not ready", m.name)
	}
}

// stop shuts a member down gracefully, which takes about a second. A hard stop would close the database under requests in
// progress. Without a majority, the shutdown never finishes, so stop forces it after stopTimeout. By then, the member serves no
// requests.
func (r *raftCluster) stop(m *raftMember) {
	if m.etcd == nil {
		return
	}
	etcd, closed := m.etcd, make(chan struct{})
	m.etcd = nil
	go func() {
		defer close(closed)
		etcd.Close()
	}()
	select {
	case <-closed:
	case <-time.After(stopTimeout):
		etcd.Server.HardStop()
		<-closed
	}
}

// stopTimeout exceeds the five seconds for which etcd waits for requests in progress.
const stopTimeout = 7 * time.Second

// restart starts a stopped member with its existing data.
func (r *raftCluster) restart(m *raftMember) error {
	if m.etcd != nil || !m.listed {
		return nil
	}
	return r.start(m, embed.ClusterStateFlagExisting)
}

// voters returns all voting members, and those of them that are running.
func (r *raftCluster) voters() (all, running []*raftMember) {
	for _, m := range r.members {
		if m.listed && !m.learner {
			all = append(all, m)
			if m.etcd != nil {
				running = append(running, m)
			}
		}
	}
	return all, running
}

// hasQuorum reports whether the running voters are a majority.
func (r *raftCluster) hasQuorum() bool {
	all, running := r.voters()
	return len(running) > len(all)/2
}

// client returns a client of the running voters.
func (r *raftCluster) client() (*clientv3.Client, error) {
	_, running := r.voters()
	var endpoints []string
	for _, m := range running {
		endpoints = append(endpoints, r.url(m, clientPort))
	}
	return observer.NewClient((&net.Dialer{}).DialContext, endpoints...)
}

// acceptsWrites reports whether a write is acknowledged within raftTimeout.
func (r *raftCluster) acceptsWrites(ctx context.Context) bool {
	c, err := r.client()
	if err != nil {
		return false
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	for ctx.Err() == nil {
		attemptCtx, cancelAttempt := context.WithTimeout(ctx, time.Second)
		_, err := c.Put(attemptCtx, "chaos/ring", "x")
		cancelAttempt()
		if err == nil {
			return true
		}
	}
	return false
}

// waitForLeader waits until all running members follow the same leader. It returns immediately if there is no quorum.
func (r *raftCluster) waitForLeader(ctx context.Context) {
	for deadline := time.Now().Add(raftTimeout); r.hasQuorum() && !r.agreesOnLeader() && time.Now().Before(deadline); {
		wait(ctx, raftHeartbeat)
	}
}

func (r *raftCluster) agreesOnLeader() bool {
	leaders := map[uint64]bool{}
	for _, m := range r.members {
		if m.etcd != nil && m.listed {
			leaders[uint64(m.etcd.Server.Leader())] = true
		}
	}
	return len(leaders) == 1 && !leaders[0]
}

// desiredCluster returns the members that a service would probe: all that are listed, except strays.
func (r *raftCluster) desiredCluster() etcdstatus.Cluster {
	c := etcdstatus.Cluster{Name: "main"}
	for _, m := range r.members {
		if m.listed && !m.stray {
			c.Members = append(c.Members, etcdstatus.Member{Name: m.name, Zone: m.zone, Address: netip.AddrPortFrom(m.addr, clientPort)})
		}
	}
	return c
}
