package chaos

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	quoratesync "github.com/quorate/quorate/sync"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sync/reconcile"
)

// table is a cluster on which time is moved by hand: the region is the same as that of the days, but a member of etcd is
// only an entry of its instance, and nothing happens while a reconcile is made. So a fault can come at the one moment at which a
// rule decides, and nobody has to wait for anything.
type table struct {
	region   *awssim.Region
	clock    *awssim.ManualClock
	network  simnet.Network
	clients  awsapi.Clients
	kops     onlyAWS
	observer *observer.Observer
	watch    *observer.Watch
	dir      string
	dice     *rand.Rand
	closers  []func()
	// following, if set, takes the commits from Git, and not from text.
	following *following
	// session reconciles text otherwise. planning is set until its plan is made.
	session  *quoratesync.Session
	planning atomic.Bool

	text   string
	last   reconcile.Result
	commit string // of last
	said   string // last
	tell   func(string)

	mu        sync.Mutex
	instances map[string]*model // that run, by id
	leads     map[string]string // by etcd cluster
	cut       string            // the zone whose members who asks cannot reach
	unready   string            // the zone whose kubelet is silent
	blind     bool              // nobody says how control-plane nodes are when they are put in order
	drained   map[string]time.Time
	// between is called once, when leadership is handed over: after the first check of an instance that goes, and before
	// the last. call, if set, decides the fate of calls.
	between func()
	call    func(awssim.Call) awssim.Fate
}

// model is the software of one instance.
type model struct {
	host     awssim.Guest
	master   bool
	members  map[string]string // by etcd cluster
	listener net.Listener
	kill     func()
	done     chan struct{}
}

func (m *model) Kill()                 { m.kill() }
func (m *model) Done() <-chan struct{} { return m.done }

func newTable(ctx context.Context, k Kops) (*table, error) {
	dir, err := os.MkdirTemp("", "quorate-table-")
	if err != nil {
		return nil, err
	}
	t := &table{dir: dir, clock: awssim.NewManualClock(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)), instances: map[string]*model{}, leads: map[string]string{}, drained: map[string]time.Time{}}
	t.closers = append(t.closers, func() { _ = os.RemoveAll(dir) })
	network, release, err := simnet.Reserve()
	if err != nil {
		t.close()
		return nil, err
	}
	t.network = network
	t.closers = append(t.closers, release)
	t.region = awssim.New(awssim.Config{Clock: t.clock, Dir: filepath.Join(dir, "volumes"), Network: network, Boot: t.boot, Zones: zonesOf(everyMember), Seed: 1})
	t.closers = append(t.closers, t.region.Close)
	t.region.AddBucket(bucket)
	t.kops = onlyAWS{k.renderer()}
	t.observer, err = observer.New(observer.World{
		Region: t.region, Network: network, Cluster: clusterName, Zones: zonesOf(everyMember), Bucket: bucket, Members: t.looks, Nodes: t.observed,
	})
	if err == nil {
		err = t.region.AddHostedZone("example.com")
	}
	if err == nil {
		t.clients, err = awsapi.Load(ctx, awsapi.Options{Region: region, HTTP: &http.Client{Transport: inProcess{t.region}}, MaxBackoff: time.Millisecond, Guard: anything, External: true})
	}
	if err != nil {
		t.close()
		return nil, err
	}
	t.watch = t.observer.Follow()
	return t, nil
}

func (t *table) close() {
	t.watch = t.observer.Follow()            // whoever ends now is nobody's fault
	_ = t.closeSession(context.Background()) // the region is about to go
	for _, end := range slices.Backward(t.closers) {
		end()
	}
}

// boot is the awssim.Boot of the region. A control-plane node takes its volumes when the table settles.
func (t *table) boot(_ context.Context, host awssim.Guest) (awssim.Process, error) {
	_, master := host.Tags["k8s.io/role/control-plane"]
	m := &model{host: host, master: master, members: map[string]string{}, done: make(chan struct{})}
	m.kill = sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if m.listener != nil {
			_ = m.listener.Close()
		}
		delete(t.instances, host.InstanceID)
		close(m.done)
		if !m.master && t.drained[host.InstanceID].IsZero() {
			t.watch.Tell(observer.NoSteps, "worker %s was ended with all that ran on it", host.InstanceID)
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.instances[host.InstanceID] = m
	return m, nil
}

// minute lets one reconcile, and the instances do what they can.
func (t *table) minute(ctx context.Context) error {
	t.clock.Advance(time.Minute)
	if err := t.settle(ctx); err != nil {
		return err
	}
	t.watch.Sample(ctx)
	return nil
}

// settle waits until AWS and the instances agree on who runs, and lets control-plane nodes take their volumes and serve.
func (t *table) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	for !t.agreed() {
		if ctx.Err() != nil {
			return fmt.Errorf("the instances never settle: %v", t.region.Instances())
		}
		wait(ctx, time.Millisecond/4)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.instances)) {
		m := t.instances[id]
		for i, etcd := range slices.Sorted(maps.Keys(observer.Etcds)) {
			if m.master && m.members[etcd] == "" {
				m.members[etcd] = m.takeVolume(etcd, "/dev/xvd"+string(rune('u'+i)))
			}
		}
		if !m.master || m.listener != nil || m.members["main"] == "" || m.members["events"] == "" {
			continue
		}
		l, err := t.network.Listen(ctx, netip.AddrPortFrom(m.host.PrivateIP, 443))
		if err != nil {
			return err
		}
		m.listener = l
		go answerAll(l)
	}
	return nil
}

// settleLimit is far above what a start or an end of a model takes.
const settleLimit = time.Minute

func (t *table) agreed() bool {
	instances := t.region.Instances()
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(instances, func(i awssim.Instance) bool {
		return i.Up != (t.instances[i.ID] != nil) || i.Up && i.State != "running"
	})
}

func (m *model) takeVolume(etcd, device string) (member string) {
	for _, v := range m.host.Volumes(map[string]string{"KubernetesCluster": clusterName, "k8s.io/etcd/" + etcd: ""}) {
		if _, err := m.host.Attach(v.ID, device); err == nil {
			member, _, _ = strings.Cut(v.Tags["k8s.io/etcd/"+etcd], "/")
			return member
		}
	}
	return ""
}

// answerAll stands for an API server, of which load balancers want to know that it is there.
func answerAll(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(c, "ok")
		_ = c.Close()
	}
}

// looks are the members as they are.
func (t *table) looks() observer.Looks {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := observer.Looks{}
	for etcd := range observer.Etcds {
		up := t.upLocked(etcd)
		l := observer.Look{}
		for _, member := range Roll.After {
			name := string(member)
			l[name] = observer.Seen{State: observer.Down}
			if up[name] != nil {
				l[name] = observer.Seen{State: observer.Up, ID: uint64(member), Leader: uint64(t.leaderLocked(etcd, "")[0])}
			}
		}
		all[etcd] = l
	}
	return all
}

// upLocked are the instances of the members that are up.
func (t *table) upLocked(etcd string) map[string]*model {
	up := map[string]*model{}
	for _, m := range t.instances {
		if m.listener != nil {
			up[m.members[etcd]] = m
		}
	}
	return up
}

// leaderLocked is who leads; another one than before if that one is down, or is to follow.
func (t *table) leaderLocked(etcd, follows string) string {
	up := t.upLocked(etcd)
	if now := t.leads[etcd]; up[now] == nil || now == follows {
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(up)), func(name string) bool { return name == follows })
		if len(others) > 0 {
			t.leads[etcd] = others[0]
		}
	}
	return t.leads[etcd]
}

// observed are the instances in Kubernetes, for who judges.
func (t *table) observed() map[string]observer.Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	nodes := map[string]observer.Node{}
	for id, m := range t.instances {
		nodes[id] = observer.Node{Ready: m.host.Zone != t.unready, Drained: !t.drained[id].IsZero()}
	}
	return nodes
}
