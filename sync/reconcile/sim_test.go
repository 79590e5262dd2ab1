package reconcile_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/topology"
)

// sim is a region whose instances are quick stand-ins: they take their volumes and
// answer at the API port like real ones, but a member of theirs is only an entry in
// a table. The real members are for the demo; here a thousand clusters are built.
type sim struct {
	region  *awssim.Region
	clock   awssim.Clock
	network simnet.Network
	release func()
	// software is what the programs of an instance take to start, before it looks for its volumes.
	software time.Duration
	// join, if set, is how instances that are no bastions join Kubernetes; die is called when they end.
	join func(host awssim.Guest, role topology.Role) (die func())
	// pods, if set, lists the workloads.
	pods func() []kube.Pod
	// listening has the addresses of API servers. Connecting for each health check was 7% of the CPU time of these tests.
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
	looks    map[string]int        // how often an instance looked for volumes
	observed int                   // how often somebody asked etcd
	booted   map[string]bool       // instances that are up
	starting map[string]bool       // instances whose programs start
	draining map[string]time.Time  // when their node was begun to be drained
	cut      map[string]bool       // zones whose members who asks cannot reach
	budget   bool                  // every node has a pod that only a forced drain removes
	nodeless string                // an instance whose Node was deleted
	unready  string                // an instance whose Node is not ready
	// lostInDrain is an instance whose node disappears while another is drained.
	lostInDrain string
	between     func() // called once, when leadership is handed over: before the last check of an instance that goes
}

// newSim lays out an empty region with a loopback network of its own.
func newSim(t testing.TB) *sim { return newSimAt(t, awssim.NewScaledClock(crashSpeed)) }

// newSimAt lays it out in somebody's time.
func newSimAt(t testing.TB, clock awssim.Clock) *sim {
	t.Helper()
	network, release, err := simnet.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	g := &sim{clock: clock, network: network, release: release, up: map[string]netip.Addr{}, workers: map[string]bool{}, fewest: -1, smallest: 3, looks: map[string]int{}, booted: map[string]bool{}, draining: map[string]time.Time{}, starting: map[string]bool{}}
	g.region = awssim.New(awssim.Config{Clock: g.clock, Dir: t.TempDir(), Network: g.network, Boot: g.boot, Listens: g.listens})
	t.Cleanup(g.close)
	g.region.AddBucket(stateBucket)
	if err := g.region.AddHostedZone("example.com"); err != nil {
		t.Fatal(err)
	}
	return g
}

// close ends the region; it may be called twice.
func (g *sim) close() {
	g.region.Close()
	g.release()
}

// instance is the software of one stand-in.
type instance struct {
	kill func()
	done chan struct{}
}

func (m instance) Kill()                 { m.kill() }
func (m instance) Done() <-chan struct{} { return m.done }

func (g *sim) boot(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	if err := g.start(ctx, host.InstanceID); err != nil {
		return nil, err
	}
	var listener net.Listener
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
		var err error
		if listener, err = g.network.Listen(ctx, netip.AddrPortFrom(host.PrivateIP, 443)); err != nil {
			return nil, err
		}
		go answer(listener)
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
			if listener != nil {
				g.listening.Delete(netip.AddrPortFrom(host.PrivateIP, 443))
				_ = listener.Close()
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

// start lets the programs of an instance take their time.
func (g *sim) start(ctx context.Context, instance string) error {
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
	if g.software == 0 {
		return nil
	}
	started := make(chan struct{})
	g.mark(instance, true)
	g.clock.AfterFunc(g.software, func() {
		g.mark(instance, false)
		close(started)
	})
	select {
	case <-started:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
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

func (g *sim) mark(instance string, starting bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.starting[instance] = starting
}

// takeVolume waits for a free volume of the zone, as etcd-manager does: the instance before may still hold it. The
// member is that of the volume.
func (g *sim) takeVolume(ctx context.Context, host awssim.Guest, etcd, device string) (member string, err error) {
	for ctx.Err() == nil {
		for _, v := range host.Volumes(map[string]string{topology.TagCluster: host.Tags[topology.TagCluster], topology.TagEtcdPrefix + etcd: ""}) {
			if _, err := host.Attach(v.ID, device); err == nil {
				member, _, _ := strings.Cut(v.Tags[topology.TagEtcdPrefix+etcd], "/")
				return member, nil
			}
		}
		g.looked(host.InstanceID)
		select {
		case <-ctx.Done():
		case <-time.After(time.Millisecond):
		}
	}
	return "", ctx.Err()
}

// apiAnswer is all that the stand-in of an API server has to say.
const apiAnswer = "ok"

func answer(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(c, apiAnswer)
		_ = c.Close()
	}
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
func (g *sim) Observe(_ context.Context, clusters []health.Cluster) []health.Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.observed++
	var seen []health.Report
	for _, c := range clusters {
		looked := quorum.Cluster{Name: c.Name}
		report := health.Report{Leader: g.leads[c.Name], Silent: map[string]bool{}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			state := quorum.Unhealthy
			if m.Address.IsValid() && g.up[c.Name+"/"+m.Name] == m.Address.Addr() {
				state = quorum.Healthy
			}
			if g.cut[m.Zone] && m.Address.IsValid() {
				report.Silent[m.Name], report.Reasons[m.Name] = true, "it does not answer: no route to host"
				if state = quorum.Unhealthy; len(c.Members) == 1 { // no majority stands without it
					state = quorum.Unknown
				}
			}
			looked.Members = append(looked.Members, quorum.Member{Name: m.Name, Zone: m.Zone, Health: state})
		}
		report.Cluster = looked
		seen = append(seen, report)
	}
	return seen
}

// TransferLeadership moves leadership to the first other member that is up.
func (g *sim) TransferLeadership(_ context.Context, c health.Cluster, member string, _ int) error {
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
