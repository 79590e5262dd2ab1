package reconcile_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// sim is a region whose instances are quick stand-ins: they take their volumes and
// answer at the API port like real ones, but a member of theirs is only an entry in
// a table. The real members are for the demo; here a thousand clusters are built.
type sim struct {
	region *awssim.Region
	// realTime is set for the few tests that run other programs, and so cannot run in simulated time.
	realTime bool
	// software is what the programs of an instance take to start, before it looks for its volumes.
	software time.Duration
	// join, if set, is how instances that are no bastions join Kubernetes; die is called when they end.
	join func(host awssim.Guest, role topology.Role) (die func())
	// pods, if set, lists the workloads.
	pods func() []kube.Pod
	// listening has the addresses of API servers. There are no sockets: they would stop the simulated clock.
	listening gosync.Map

	mu       gosync.Mutex
	held     chan struct{}         // if set, instances that boot come no further until it is closed
	up       map[string]netip.Addr // "main/a" → its instance
	whole    bool                  // all six were up: from then on losses count
	smallest int                   // fewest members of one etcd cluster up since then
	lost     []string              // zones in the order in which they lost their instance
	leads    map[string]string     // etcd cluster → member, of those that have a leader
	fallen   []string              // members that went down while they led, as "main/a"
	workers  map[string]bool       // instances of workers that are up
	fewest   int                   // workers up since one of them was first lost; -1 until then
	early    bool                  // a worker was lost before all zones were
	observed int                   // how often somebody asked etcd
	booted   map[string]bool       // instances that are up
	draining map[string]time.Time  // when their node was begun to be drained
	cut      map[string]bool       // zones whose members who asks cannot reach
	budget   bool                  // every node has a pod that only a forced drain removes
	nodeless string                // an instance whose Node was deleted
	unready  string                // an instance whose Node is not ready
	// lostInDrain is an instance whose node disappears while another is drained.
	lostInDrain string
	// clusterID is added to etcd's first one. A restore increases it.
	clusterID uint64
	// listsMembers makes etcd report its member list, and mismatches is what a restore is found to lack.
	listsMembers bool
	mismatches   int
	between      func() // called once, when leadership is handed over: before the last check of an instance that goes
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

// advance lets simulated time pass, and returns when all that was due has happened.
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

// realTimeSpeed makes AWS's minutes into tenths of a second.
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
	g.up = map[string]netip.Addr{}
	g.workers = map[string]bool{}
	g.booted = map[string]bool{}
	g.draining = map[string]time.Time{}
	g.fewest = -1
	g.smallest = 3
	config.Dir = t.TempDir()
	config.Listens = g.listens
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

// savedClusters are by manifest.
var savedClusters gosync.Map

// firstCommit is the one that a saved cluster was built from.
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
	never.commit(t, g, manifest, firstCommit)
	var err error
	saved := g.until(func() bool { // its load balancer may still be provisioning
		s.region, err = g.region.Save()
		return err == nil
	})
	if !saved {
		t.Fatal(err)
	}
	s.at = time.Now()
}

// wait lets so much of AWS's time pass.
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

// instance is the software of one stand-in.
type instance struct {
	kill func()
	done chan struct{}
}

func (m instance) Kill()                 { m.kill() }
func (m instance) Done() <-chan struct{} { return m.done }

func (g *sim) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	if err := g.startSoftware(ctx); err != nil {
		return nil, err
	}
	var members []string
	role := topology.RoleOf(host.Tags)
	if role == topology.ControlPlane {
		for i, etcd := range []string{"main", "events"} {
			member, err := g.takeVolume(ctx, host, etcd, "/dev/xvd"+string(rune('u'+i)))
			if err != nil {
				return nil, err
			}
			members = append(members, etcd+"/"+member)
		}
		g.listening.Store(netip.AddrPortFrom(host.PrivateIP, 443), true)
		g.rise(host, members)
	}
	die := func() {}
	if role == topology.Worker {
		g.work(host.InstanceID)
	}
	if g.join != nil && role != topology.Bastion {
		die = g.join(host, role)
	}
	g.mu.Lock()
	g.booted[host.InstanceID] = true
	g.mu.Unlock()
	done := make(chan struct{})
	var once gosync.Once
	return instance{done: done, kill: func() {
		once.Do(func() {
			die()
			g.rest(host.InstanceID)
			g.mu.Lock()
			delete(g.booted, host.InstanceID)
			g.mu.Unlock()
			if role == topology.ControlPlane {
				g.listening.Delete(netip.AddrPortFrom(host.PrivateIP, 443))
				g.fall(host, members)
			}
			close(done)
		})
	}}, nil
}

func (g *sim) listens(at netip.AddrPort) bool {
	_, found := g.listening.Load(at)
	return found
}

// startSoftware lets the programs of an instance take their time.
func (g *sim) startSoftware(ctx context.Context) error {
	g.mu.Lock()
	held := g.held
	g.mu.Unlock()
	if held != nil {
		select {
		case <-held:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return g.sleep(ctx, g.software)
}

// hold lets instances launch, and come no further until release is called.
func (g *sim) hold() (release func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	held := make(chan struct{})
	g.held = held
	return gosync.OnceFunc(func() { close(held) })
}

// out are the zones whose control-plane node was taken out since all were up, and how many members are up.
func (g *sim) out() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return fmt.Sprintf("%s taken out, %d of 6 members up", strings.Join(g.lost, " "), len(g.up))
}

// takeVolume waits for a free volume of the zone, as etcd-manager does: the instance before may still hold it. The
// member is that of the volume.
func (g *sim) takeVolume(ctx context.Context, host awssim.Guest, etcd, device string) (member string, err error) {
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

func (g *sim) rise(host awssim.Guest, members []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, member := range members {
		g.up[member] = host.PrivateIP
	}
	g.whole = g.whole || len(g.up) == 6
}

func (g *sim) fall(host awssim.Guest, members []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, key := range members {
		etcd, member, _ := strings.Cut(key, "/")
		if g.up[key] == host.PrivateIP {
			delete(g.up, key)
			if g.leads[etcd] == member {
				g.fallen = append(g.fallen, key)
				g.elect(etcd, member)
			}
		}
	}
	if g.whole {
		g.lost = append(g.lost, host.Zone)
		for _, name := range []string{"main", "events"} {
			g.smallest = min(g.smallest, g.members(name))
		}
	}
}

func (g *sim) work(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.workers[id] = true
}

// rest takes a worker off the list; control-plane nodes are on none.
func (g *sim) rest(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.workers[id] {
		return
	}
	delete(g.workers, id)
	if g.fewest < 0 || len(g.workers) < g.fewest {
		g.fewest = len(g.workers)
	}
	g.early = g.early || len(g.lost) < len(rolledZones)
}

func (g *sim) members(etcd string) int {
	n := 0
	for key := range g.up {
		if strings.HasPrefix(key, etcd+"/") {
			n++
		}
	}
	return n
}

// Observe calls a member healthy if it is up where its instance is said to be.
func (g *sim) Observe(_ context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observed++
	var seen []etcdclient.Report
	for _, c := range clusters {
		looked := quorum.Cluster{Name: c.Name}
		report := etcdclient.Report{Leader: g.leads[c.Name], Unresponsive: map[string]bool{}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			state := quorum.Unhealthy
			if m.Address.IsValid() && g.up[c.Name+"/"+m.Name] == m.Address.Addr() {
				state = quorum.Healthy
			}
			if g.cut[m.Zone] && m.Address.IsValid() {
				report.Unresponsive[m.Name], report.Reasons[m.Name] = true, "it does not answer: no route to host"
				if state = quorum.Unhealthy; len(c.Members) == 1 { // no majority stands without it
					state = quorum.Unknown
				}
			}
			looked.Members = append(looked.Members, quorum.Member{Name: m.Name, Zone: m.Zone, Health: state})
		}
		report.Cluster = looked
		g.addMembership(&report)
		seen = append(seen, report)
	}
	return seen
}

// addMembership adds what only a majority can tell.
func (g *sim) addMembership(report *etcdclient.Report) {
	healthy := slices.DeleteFunc(slices.Clone(report.Members), func(m quorum.Member) bool { return m.Health != quorum.Healthy })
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
func (g *sim) TransferLeadership(_ context.Context, c etcdclient.Cluster, member string, _ int) error {
	g.mu.Lock()
	between := g.between
	g.between = nil
	g.mu.Unlock()
	if between != nil {
		between()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leads[c.Name] == member {
		g.elect(c.Name, member)
	}
	return nil
}

// elect makes another member than the one that leads the leader.
func (g *sim) elect(etcd, instead string) {
	delete(g.leads, etcd)
	for _, key := range slices.Sorted(maps.Keys(g.up)) {
		if name, member, _ := strings.Cut(key, "/"); name == etcd && member != instead {
			g.leads[etcd] = member
			return
		}
	}
}

// check asks that quorum stood at every moment, and that the zones went one by one.
func (g *sim) check(t *testing.T, zones ...string) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.smallest < 2 {
		t.Errorf("only %d of 3 members were up at some moment", g.smallest)
	}
	if !slices.Equal(g.lost, zones) {
		t.Errorf("zones lost their instances in the order %v, want %v", g.lost, zones)
	}
}

// checkQuorum asks that quorum stood at every moment.
func (g *sim) checkQuorum(t *testing.T) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.smallest < 2 {
		t.Errorf("only %d of 3 members were up at some moment", g.smallest)
	}
}

// checkWorkers asks that three workers were made anew, behind the control plane, and that at least so many
// were up throughout.
func (g *sim) checkWorkers(t *testing.T, least int) {
	t.Helper()
	anew := 0
	for _, i := range g.region.Instances() {
		if strings.HasPrefix(i.Tags["Name"], "nodes.") && i.Type == "m5.large" && i.State == "running" {
			anew++
		}
	}
	if anew != 3 {
		t.Errorf("%d workers were made anew, want 3", anew)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.early {
		t.Error("a worker went before the control plane was done")
	}
	if g.fewest >= 0 && g.fewest < least {
		t.Errorf("only %d workers were up at the worst moment, want %d", g.fewest, least)
	}
}
