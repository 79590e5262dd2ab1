package scenario

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	gosync "sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// sim is a simulated region with lightweight fake instances. They attach their volumes and listen on the API port like real ones,
// but their etcd members are only entries in a map. The demo runs real members, which would be too slow for the thousand clusters
// that these tests build.
type sim struct {
	region *awssim.Region
	// realTime is set for the few tests that run other programs, and so cannot run in simulated time.
	realTime bool
	// startupDelay is how long the software of an instance takes to start, before it attaches its volumes.
	startupDelay time.Duration
	// joinKubernetes, if set, registers each instance except bastions with a real Kubernetes too. die is called when the
	// instance terminates.
	joinKubernetes func(host awssim.Guest, role topology.Role) (die func())
	// kubernetes is the fake that instances join, and client is the product's client for it.
	kubernetes *kubesim.Cluster
	client     kubeclient.Cluster
	// These optional hooks are set between reconciles. See [kubesim.Config] for the first two.
	podStartup          func() time.Duration
	onEviction          func(corev1.Pod)
	onKubernetesRequest func(*http.Request)
	// isAPIDown makes the fake fail every request.
	isAPIDown atomic.Bool
	// listening has the addresses of API servers. There are no sockets: they would stop the simulated clock.
	listening gosync.Map

	mu               gosync.Mutex
	bootGate         chan struct{}            // if set, booting instances block until it is closed
	membersUp        map[string]netip.Addr    // instance address by member, such as "main/a"
	wasComplete      bool                     // all six members have been up; losses are recorded from then on
	minMembersUp     int                      // fewest members up in any etcd cluster since then
	lostZones        []string                 // zones in the order in which they lost their instance
	leaderOf         map[string]string        // leader by etcd cluster, if it has one
	lostLeaders      []string                 // members that went down while they were the leader, such as "main/a"
	workers          map[string]bool          // worker instances that are up
	minWorkersUp     int                      // fewest workers up since the first one was lost; -1 until then
	lostWorkerEarly  bool                     // a worker was lost before every zone had lost its control-plane node
	observeCalls     int                      // number of calls of Observe
	kubelets         map[string]*kubesim.Node // of the instances that are up
	unreachableZones map[string]bool          // zones whose members the service cannot reach
	needsMajority    bool                     // as with the real prober, every member is unknown unless most are healthy
	rejectsWorkers   bool                     // workers that boot do not register their Node
	// clusterID is added to etcd's initial cluster ID. A restore increments it.
	clusterID uint64
	// listsMembers makes etcd report its member list. mismatches is the number of mismatches that a restore reports.
	listsMembers     bool
	mismatches       int
	onLeaderTransfer func() // called once on a leadership transfer, before the final check of the instance to terminate
}

// simulate runs a test in simulated time. The region, its instances and the service all use that one clock, which moves only
// while all of them wait.
func simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)))
		test(t)
	})
}

// advance advances simulated time, and returns when everything that was due has happened.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// newSim creates an empty region. Call it within [simulate].
func newSim(t testing.TB) *sim {
	t.Helper()
	g := new(sim)
	g.start(t, awssim.Config{Boot: g.boot})
	return g
}

// realTimeSpeed turns a minute of AWS time into less than a tenth of a second.
const realTimeSpeed = 1000

// newRealTimeSim creates an empty region that runs by the wall clock.
func newRealTimeSim(t testing.TB) *sim {
	t.Helper()
	g := &sim{realTime: true}
	g.start(t, awssim.Config{Boot: g.boot, Speed: realTimeSpeed})
	return g
}

func (g *sim) start(t testing.TB, config awssim.Config) {
	t.Helper()
	g.membersUp = map[string]netip.Addr{}
	g.workers = map[string]bool{}
	g.startKubernetes()
	g.minWorkersUp = -1
	g.minMembersUp = 3
	config.Dir = t.TempDir()
	config.Listens = g.isListening
	config.NoForwarding = true
	config.Seed = 1
	if !g.realTime {
		config.Clock = &orderedClock{queue: awssim.NewManualClock(time.Now())}
	}
	g.region = awssim.New(config)
	t.Cleanup(g.region.Close)
	g.region.AddBucket(stateBucket)
	if err := g.region.AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
}

// An orderedClock is the simulated clock. Transitions that are due at the same moment run in the order in which they were
// scheduled, where timers would race.
type orderedClock struct {
	mu    gosync.Mutex // held while transitions run
	queue *awssim.ManualClock
}

func (*orderedClock) Now() time.Time { return time.Now().UTC() }

func (c *orderedClock) AfterFunc(d time.Duration, transition func()) {
	c.queue.At(time.Now().Add(d), transition)
	time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.queue.Advance(time.Since(c.queue.Now()))
	})
}

// A savedCluster is a region in which a cluster has been built.
type savedCluster struct {
	mu     gosync.Mutex
	region []byte
	at     time.Time
}

// savedClusters maps a manifest to its *savedCluster.
var savedClusters gosync.Map

// firstCommit is the message of the commit that a saved cluster was built from.
const firstCommit = "first"

// newSimWithCluster creates a region in which the manifest's cluster is running. Each cluster is built once for all tests.
func newSimWithCluster(t testing.TB, manifest string) *sim {
	t.Helper()
	entry, _ := savedClusters.LoadOrStore(manifest, new(savedCluster))
	saved := entry.(*savedCluster)
	saved.buildOnce(t, manifest)
	time.Sleep(time.Until(saved.at))
	g := newSim(t)
	if err := g.region.Restore(saved.region); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return g
}

func (s *savedCluster) buildOnce(t testing.TB, manifest string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.region != nil {
		return
	}
	g := newSim(t)
	defer g.region.Close()
	builder := &serviceProcess{region: g.region}
	builder.converge(t, g, manifest, firstCommit)
	builder.stop()
	var err error
	saved := g.pollUntil(func() bool { // its load balancer may still be provisioning
		s.region, err = g.region.Save()
		return err == nil
	})
	if !saved {
		t.Fatal(err)
	}
	s.at = time.Now()
}

// wait waits for d of AWS time.
func (g *sim) wait(d time.Duration) {
	if g.realTime {
		time.Sleep(d / realTimeSpeed)
		return
	}
	advance(d)
}

// sleep is [sim.wait] for the software of an instance.
func (g *sim) sleep(ctx context.Context, d time.Duration) error {
	if g.realTime {
		d /= realTimeSpeed
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// fakeInstance is the software that runs on one simulated instance.
type fakeInstance struct {
	kill func()
	done chan struct{}
}

func (i fakeInstance) Kill()                 { i.kill() }
func (i fakeInstance) Done() <-chan struct{} { return i.done }

func (g *sim) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	if err := g.waitForStartup(ctx); err != nil {
		return nil, err
	}
	machine, err := g.runNodeup(ctx, host)
	if err != nil {
		return nil, err
	}

	var members []string
	role := topology.RoleOf(host.Tags)
	if role == topology.ControlPlane {
		for i, etcd := range []string{"main", "events"} {
			member, err := g.attachEtcdVolume(ctx, host, etcd, "/dev/xvd"+string(rune('u'+i)))
			if err != nil {
				return nil, err
			}
			members = append(members, etcd+"/"+member)
		}
		g.listening.Store(netip.AddrPortFrom(host.PrivateIP, 443), true)
		g.markMembersUp(host, members)
	}
	die := func() {}
	if role == topology.Worker {
		g.addWorker(host.InstanceID)
	}
	if g.joinKubernetes != nil && role != topology.Bastion {
		die = g.joinKubernetes(host, role)
	}
	if role != topology.Bastion {
		g.startKubelet(machine, role)
	}

	done := make(chan struct{})
	var once gosync.Once
	return fakeInstance{done: done, kill: func() {
		once.Do(func() {
			die()
			g.removeWorker(host.InstanceID)
			g.stopKubelet(host.InstanceID)
			if role == topology.ControlPlane {
				g.listening.Delete(netip.AddrPortFrom(host.PrivateIP, 443))
				g.markMembersDown(host, members)
			}
			close(done)
		})
	}}, nil
}

func (g *sim) isListening(at netip.AddrPort) bool {
	_, found := g.listening.Load(at)
	return found
}

// waitForStartup waits until boots are unblocked, and then for the startup delay.
func (g *sim) waitForStartup(ctx context.Context) error {
	g.mu.Lock()
	gate := g.bootGate
	g.mu.Unlock()
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return g.sleep(ctx, g.startupDelay)
}

// blockBoots keeps newly launched instances from booting until release is called.
func (g *sim) blockBoots() (release func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	gate := make(chan struct{})
	g.bootGate = gate
	return gosync.OnceFunc(func() { close(gate) })
}

// describeLosses lists the zones that have lost their control-plane node since all were up, and counts the members that are up.
func (g *sim) describeLosses() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return fmt.Sprintf("%s taken out, %d of 6 members up", strings.Join(g.lostZones, " "), len(g.membersUp))
}

// attachEtcdVolume attaches an etcd volume of the instance's zone, and returns the member that the volume belongs to. Like
// etcd-manager, it retries while the volume is still attached to the previous instance.
func (g *sim) attachEtcdVolume(ctx context.Context, host awssim.Guest, etcd, device string) (member string, err error) {
	for ; err == nil; err = g.sleep(ctx, time.Second) {
		for _, v := range host.Volumes(map[string]string{topology.TagCluster: host.Tags[topology.TagCluster], topology.TagEtcdPrefix + etcd: ""}) {
			if _, err := host.Attach(v.ID, device); err == nil {
				member, _, _ := strings.Cut(v.Tags[topology.TagEtcdPrefix+etcd], "/")
				return member, nil
			}
		}
	}
	return "", err
}

func (g *sim) markMembersUp(host awssim.Guest, members []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, member := range members {
		g.membersUp[member] = host.PrivateIP
	}
	g.wasComplete = g.wasComplete || len(g.membersUp) == 6
}

func (g *sim) markMembersDown(host awssim.Guest, members []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range members {
		etcd, member, _ := strings.Cut(key, "/")
		if g.membersUp[key] == host.PrivateIP {
			delete(g.membersUp, key)
			if g.leaderOf[etcd] == member {
				g.lostLeaders = append(g.lostLeaders, key)
				g.electLeader(etcd, member)
			}
		}
	}
	if g.wasComplete {
		g.lostZones = append(g.lostZones, host.Zone)
		for _, name := range []string{"main", "events"} {
			g.minMembersUp = min(g.minMembersUp, g.countMembersLocked(name))
		}
	}
}

func (g *sim) addWorker(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.workers[id] = true
}

// removeWorker records the loss of a worker. It ignores other instances.
func (g *sim) removeWorker(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.workers[id] {
		return
	}
	delete(g.workers, id)
	if g.minWorkersUp < 0 || len(g.workers) < g.minWorkersUp {
		g.minWorkersUp = len(g.workers)
	}
	g.lostWorkerEarly = g.lostWorkerEarly || len(g.lostZones) < len(rolledZones)
}

func (g *sim) countMembers(etcd string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.countMembersLocked(etcd)
}

func (g *sim) countMembersLocked(etcd string) int {
	n := 0
	for key := range g.membersUp {
		if strings.HasPrefix(key, etcd+"/") {
			n++
		}
	}
	return n
}

// Observe reports a member as healthy if it is up at the address that the caller expects.
func (g *sim) Observe(_ context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observeCalls++
	var reports []etcdstatus.Report
	for _, c := range clusters {
		observed := topology.EtcdCluster{Name: c.Name}
		report := etcdstatus.Report{Leader: g.leaderOf[c.Name], Unresponsive: map[string]bool{}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			state := topology.MemberUnhealthy
			if m.Address.IsValid() && g.membersUp[c.Name+"/"+m.Name] == m.Address.Addr() {
				state = topology.MemberHealthy
			}
			if g.unreachableZones[m.Zone] && m.Address.IsValid() {
				report.Unresponsive[m.Name], report.Reasons[m.Name] = true, "it does not answer: no route to host"
				if state = topology.MemberUnhealthy; len(c.Members) == 1 { // there is no majority without this member
					state = topology.MemberUnknown
				}
			}
			observed.Members = append(observed.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: state})
		}
		if g.needsMajority && 2*len(report.Unresponsive) >= len(c.Members) {
			report.Leader = ""
			for i := range observed.Members {
				observed.Members[i].Health = topology.MemberUnknown
			}
		}
		report.EtcdCluster = observed
		g.addMembership(&report)
		reports = append(reports, report)
	}
	return reports
}

// addMembership adds the cluster ID and the member list, which are only available with a majority.
func (g *sim) addMembership(report *etcdstatus.Report) {
	healthy := slices.DeleteFunc(slices.Clone(report.Members), func(m topology.EtcdMember) bool { return m.Health != topology.MemberHealthy })
	if 2*len(healthy) <= len(report.Members) {
		return
	}
	report.ClusterID = 1 + g.clusterID
	for _, m := range report.Members {
		if g.listsMembers {
			report.Listed = append(report.Listed, m.Name)
		}
	}
}

// TransferLeadership moves leadership to the first other member that is up.
func (g *sim) TransferLeadership(_ context.Context, c etcdstatus.Cluster, member string, _ int) error {
	g.mu.Lock()
	hook := g.onLeaderTransfer
	g.onLeaderTransfer = nil
	g.mu.Unlock()
	if hook != nil {
		hook()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leaderOf[c.Name] == member {
		g.electLeader(c.Name, member)
	}
	return nil
}

// electLeader makes the first member that is up, other than oldLeader, the leader.
func (g *sim) electLeader(etcd, oldLeader string) {
	delete(g.leaderOf, etcd)
	for _, key := range slices.Sorted(maps.Keys(g.membersUp)) {
		if name, member, _ := strings.Cut(key, "/"); name == etcd && member != oldLeader {
			g.leaderOf[etcd] = member
			return
		}
	}
}

// checkLostZones checks that etcd never lost quorum, and that exactly these zones lost their control-plane node, in this order.
func (g *sim) checkLostZones(t *testing.T, zones ...string) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.minMembersUp < 2 {
		t.Errorf("only %d of 3 members were up at some moment", g.minMembersUp)
	}
	if !slices.Equal(g.lostZones, zones) {
		t.Errorf("zones lost their instances in the order %v, want %v", g.lostZones, zones)
	}
}

// checkQuorum checks that etcd never lost quorum.
func (g *sim) checkQuorum(t *testing.T) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.minMembersUp < 2 {
		t.Errorf("only %d of 3 members were up at some moment", g.minMembersUp)
	}
}

// checkWorkers checks that three workers were replaced after the control plane, and that at least minUp were up at all times.
func (g *sim) checkWorkers(t *testing.T, minUp int) {
	t.Helper()
	replaced := 0
	for _, i := range g.region.Instances() {
		if strings.HasPrefix(i.Tags["Name"], "nodes.") && i.Type == "m5.large" && i.State == "running" {
			replaced++
		}
	}
	if replaced != 3 {
		t.Errorf("%d workers were replaced, want 3", replaced)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lostWorkerEarly {
		t.Error("a worker was terminated before the control plane was replaced")
	}
	if g.minWorkersUp >= 0 && g.minWorkersUp < minUp {
		t.Errorf("only %d workers were up at some moment, want at least %d", g.minWorkersUp, minUp)
	}
}

var rolledZones = []string{"us-east-1a", "us-east-1b", "us-east-1c"}

func (g *sim) withLock(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}
