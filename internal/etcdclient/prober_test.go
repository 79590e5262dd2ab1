//go:build integration

package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// An embeddedCluster is a real etcd cluster that runs in this process.
type embeddedCluster struct {
	etcdstatus.Cluster
	running        map[string]*embed.Etcd
	net            [2]byte
	initialCluster string
}

// newEmbeddedCluster starts members on loopback addresses that no other test uses.
func newEmbeddedCluster(t *testing.T, names ...string) *embeddedCluster {
	t.Helper()
	r := &embeddedCluster{Cluster: etcdstatus.Cluster{Name: "main"}, running: map[string]*embed.Etcd{}, net: reserveNet(t)}
	var pairs []string
	for i, name := range names {
		pairs = append(pairs, name+"="+r.url(i, 2380))
	}
	r.initialCluster = strings.Join(pairs, ",")
	for i, name := range names {
		r.start(t, i, name, embed.ClusterStateFlagNew)
	}
	for _, name := range names {
		r.waitUntilReady(t, name)
	}
	return r
}

// reserveNet returns the second and third octet of loopback addresses that no other test uses.
func reserveNet(t *testing.T) [2]byte {
	t.Helper()
	testprocess.Schedule(t)
	network, release, err := simnet.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return [2]byte{network.Octet, 0}
}

func (r *embeddedCluster) addr(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, r.net[0], r.net[1], byte(i + 1)})
}

func (r *embeddedCluster) url(i, port int) string {
	return fmt.Sprintf("http://%s:%d", r.addr(i), port)
}

func (r *embeddedCluster) start(t *testing.T, i int, name, state string) {
	t.Helper()
	c := embed.NewConfig()
	c.Name, c.Dir, c.ClusterState, c.InitialCluster = name, t.TempDir(), state, r.initialCluster
	c.UnsafeNoFsync, c.TickMs, c.ElectionMs = true, 50, 500
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	c.ListenPeerUrls, c.AdvertisePeerUrls = urls(t, r.url(i, 2380)), urls(t, r.url(i, 2380))
	c.ListenClientUrls, c.AdvertiseClientUrls = urls(t, r.url(i, 4001)), urls(t, r.url(i, 4001))
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	r.running[name] = e
	r.Members = append(r.Members, etcdstatus.Member{Name: name, Zone: "us-test-1" + name, Address: netip.AddrPortFrom(r.addr(i), 4001)})
	t.Cleanup(func() { r.stop(name) })
}

func (r *embeddedCluster) waitUntilReady(t *testing.T, name string) {
	t.Helper()
	select {
	case <-r.running[name].Server.ReadyNotify():
	case <-time.After(30 * time.Second):
		t.Fatalf("member %s is not ready", name)
	}
}

func (r *embeddedCluster) stop(names ...string) {
	for _, name := range names {
		if e := r.running[name]; e != nil {
			e.Server.HardStop() // a graceful stop may wait for the other members
			e.Close()
			delete(r.running, name)
		}
	}
}

func (r *embeddedCluster) leader() string {
	for name, e := range r.running {
		if e.Server.Leader() == e.Server.MemberID() {
			return name
		}
	}
	return ""
}

func urls(t *testing.T, text string) []url.URL {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return []url.URL{*u}
}

func newTestProber() Prober {
	return Prober{Guard: func(context.Context, string) error { return nil }, ProbeInterval: 50 * time.Millisecond, Timeout: 5 * time.Second}
}

// waitForHealth probes until the members have the expected health. After a start or a failure, they need a moment to agree.
func waitForHealth(t *testing.T, p Prober, c etcdstatus.Cluster, want map[string]topology.MemberHealth) etcdstatus.Report {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for {
		r := p.Observe(ctx, []etcdstatus.Cluster{c})[0]
		diff := cmp.Diff(want, healthByMember(r))
		if diff == "" {
			return r
		}
		if ctx.Err() != nil {
			t.Fatalf("member health (-want +got):\n%s\nreasons: %v", diff, r.Reasons)
		}
	}
}

func allMembers(h topology.MemberHealth) map[string]topology.MemberHealth {
	return map[string]topology.MemberHealth{"a": h, "b": h, "c": h}
}

func TestThreeRunningMembersAreHealthy(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	report := waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy))
	if report.Leader != r.leader() || len(report.Reasons) > 0 {
		t.Errorf("leader %q, want %q; reasons %v", report.Leader, r.leader(), report.Reasons)
	}
	if size := report.Sizes["b"]; size.File < size.InUse || size.InUse <= 0 || size.Quota != 2<<30 {
		t.Errorf("size of b: %+v, want etcd's default quota of 2 GiB", size)
	}
	began := time.Now()
	observed := newTestProber().Observe(t.Context(), []etcdstatus.Cluster{r.Cluster, {Name: "events"}})
	t.Logf("a check took %v", time.Since(began))
	if observed[0].Name != "main" || observed[1].Name != "events" || len(observed[1].Members) > 0 {
		t.Errorf("Observe() = %+v, want main, and then events with no members", observed)
	}
}

func TestOnlyTheStoppedMemberMayBeRemoved(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	r.stop("b")
	want := allMembers(topology.MemberHealthy)
	want["b"] = topology.MemberUnhealthy
	waitForHealth(t, newTestProber(), r.Cluster, want)
	r.Members[1].Address = netip.AddrPort{} // AWS no longer lists its instance
	waitForHealth(t, newTestProber(), r.Cluster, want)

	r.stop("c")
	waitForHealth(t, newTestProber(), r.Cluster, map[string]topology.MemberHealth{"a": topology.MemberUnknown, "b": topology.MemberUnhealthy, "c": topology.MemberUnknown})
}

func TestLearnerIsReportedEvenIfNotInTheManifest(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	peer := r.url(3, 2380)
	eventually(t, func(ctx context.Context) error {
		_, err := r.client(t, "a").MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	before := slices.Clone(r.Members)
	r.initialCluster += ",d=" + peer
	r.start(t, 3, "d", embed.ClusterStateFlagExisting)
	r.waitUntilReady(t, "d")

	want := allMembers(topology.MemberHealthy)
	want["d"] = topology.MemberHealthy
	report := waitForHealth(t, newTestProber(), r.Cluster, want)
	if !report.Members[3].Learner {
		t.Errorf("members = %+v, want d to be a learner", report.Members)
	}
	want["d"] = topology.MemberUnknown
	report = waitForHealth(t, newTestProber(), etcdstatus.Cluster{Name: "main", Members: before}, want)
	if !report.Members[3].Learner || report.Reasons["d"] == "" {
		t.Errorf("members = %+v, reasons = %v; want d to be a learner, with a reason", report.Members, report.Reasons)
	}
}

func TestMembersStayHealthyWithTheAlarmNoSpace(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	full := r.running["b"].Server
	if _, err := full.Alarm(t.Context(), &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: uint64(full.MemberID()), Alarm: etcdserverpb.AlarmType_NOSPACE,
	}); err != nil {
		t.Fatal(err)
	}
	if report := waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy)); !slices.Equal(report.NoSpace, []uint64{uint64(full.MemberID())}) {
		t.Errorf("NoSpace = %v, want the ID of member b", report.NoSpace)
	}
	// Before etcd 3.6, the quota of a member has to be read from its metrics.
	eventually(t, func(ctx context.Context) error {
		if quota := newTestProber().scrapeQuota(ctx, r.Cluster, r.Members[0]); quota != etcdstatus.DefaultQuota {
			return fmt.Errorf("the metrics have the quota %d", quota)
		}
		return nil
	})
}

func TestProberWithUnreachableMembers(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	r := newEmbeddedCluster(t, "a", "b", "c")
	waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy))
	for _, tc := range []struct {
		name        string
		unreachable []int
		dial        func(context.Context) (net.Conn, error)
		want        map[string]topology.MemberHealth
		maxDuration time.Duration
	}{
		{"from one", []int{1}, dialRefused, map[string]topology.MemberHealth{"a": topology.MemberHealthy, "b": topology.MemberUnhealthy, "c": topology.MemberHealthy}, timeout},
		{"from two", []int{1, 2}, dialRefused, allMembers(topology.MemberUnknown), timeout},
		{"from all", []int{0, 1, 2}, dialRefused, allMembers(topology.MemberUnknown), timeout},
		{"from one that swallows packets", []int{1}, dialBlackhole, map[string]topology.MemberHealth{"a": topology.MemberHealthy, "b": topology.MemberUnhealthy, "c": topology.MemberHealthy}, 4 * timeout},
		{"from all, swallowing packets", []int{0, 1, 2}, dialBlackhole, allMembers(topology.MemberUnknown), 4 * timeout},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := newTestProber()
			p.Timeout = timeout
			p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				for _, i := range tc.unreachable {
					if r.Members[i].Address.String() == address {
						return tc.dial(ctx)
					}
				}
				var d net.Dialer
				return d.DialContext(ctx, network, address)
			}
			began := time.Now()
			if got := healthByMember(p.Observe(t.Context(), []etcdstatus.Cluster{r.Cluster})[0]); cmp.Diff(tc.want, got) != "" {
				t.Error(cmp.Diff(tc.want, got))
			}
			if took := time.Since(began); took > tc.maxDuration {
				t.Errorf("Observe() took %v, which exceeds the limit of this case", took)
			}
		})
	}
}

func TestTheLastReachableMemberNamesALeaderOnlyWhileThereIsQuorum(t *testing.T) {
	t.Parallel()

	for name, reachesLeader := range map[string]bool{"it is the leader": true, "it is a follower": false} {
		t.Run(name, func(t *testing.T) {
			r := newEmbeddedCluster(t, "a", "b", "c")
			leader := waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy)).Leader
			reachable := slices.IndexFunc(r.Members, func(m etcdstatus.Member) bool { return (m.Name == leader) == reachesLeader })

			p := newTestProber()
			p.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if address != r.Members[reachable].Address.String() {
					return dialRefused(ctx)
				}
				return (&net.Dialer{}).DialContext(ctx, network, address)
			}
			waitForLeaderNamed := func(want bool) {
				eventually(t, func(context.Context) error {
					report := p.Observe(t.Context(), []etcdstatus.Cluster{r.Cluster})[0]
					if report.LeaderNamed != want {
						return fmt.Errorf("LeaderNamed = %t, want %t", report.LeaderNamed, want)
					}
					return nil
				})
			}

			waitForLeaderNamed(true)

			for i, member := range r.Members {
				if i != reachable {
					r.stop(member.Name)
				}
			}
			waitForLeaderNamed(false)
		})
	}
}

func TestTheSurvivorOfAnOutageAnswersThatItHasNoLeader(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy))

	r.stop("b", "c")
	report := r.observeWithoutLeader(t, "a")

	if !report.Leaderless {
		t.Error("Leaderless = false, want true")
	}
	if diff := cmp.Diff(map[string]bool{"b": true, "c": true}, report.Unresponsive); diff != "" {
		t.Errorf("Unresponsive (-want +got):\n%s", diff)
	}
}

func TestAClusterThatGrowsFromOneMemberHasNotLostItsLeader(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a")

	if _, err := r.client(t, "a").MemberAdd(t.Context(), []string{r.url(1, 2380)}); err != nil {
		t.Fatal(err)
	}

	if r.observeWithoutLeader(t, "a").Leaderless {
		t.Error("Leaderless = true, want false")
	}
}

// observeWithoutLeader waits until the member has no leader, and then probes the cluster.
func (r *embeddedCluster) observeWithoutLeader(t *testing.T, name string) etcdstatus.Report {
	t.Helper()
	eventually(t, func(context.Context) error {
		if leader := r.running[name].Server.Leader(); leader != 0 {
			return fmt.Errorf("member %s has the leader %s", name, leader)
		}
		return nil
	})

	return newTestProber().Observe(t.Context(), []etcdstatus.Cluster{r.Cluster})[0]
}

func dialRefused(context.Context) (net.Conn, error) { return nil, errors.New("connection refused") }

func dialBlackhole(ctx context.Context) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAMemberAtTheAddressOfAnotherIsNotMistakenForIt(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy))
	r.Members[1].Address = r.Members[2].Address
	want := allMembers(topology.MemberHealthy)
	want["b"] = topology.MemberUnhealthy
	if report := waitForHealth(t, newTestProber(), r.Cluster, want); !strings.Contains(report.Reasons["b"], "another member answers") {
		t.Errorf("reasons = %v, want b's to say that another member answers", report.Reasons)
	}
}

func TestPanicDuringAProbeMakesTheMemberUnknown(t *testing.T) {
	r := newEmbeddedCluster(t, "a", "b", "c")
	p := Prober{ProbeInterval: time.Millisecond, Timeout: time.Minute, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == r.Members[0].Address.String() {
			panic("a bug")
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}}
	got := p.Observe(t.Context(), []etcdstatus.Cluster{r.Cluster})[0]
	if got.Members[0].Health != topology.MemberUnknown || !strings.Contains(got.Reasons["a"], "a bug") {
		t.Errorf("member a is %v: %s; want unknown, with the text of the panic", got.Members[0].Health, got.Reasons["a"])
	}
	// A nil context makes the goroutine for the whole cluster panic, too.
	got = p.Observe(nil, []etcdstatus.Cluster{r.Cluster})[0] //nolint:staticcheck // it is the bug
	for _, m := range got.Members {
		if m.Health != topology.MemberUnknown || !strings.Contains(got.Reasons[m.Name], "nil pointer") {
			t.Errorf("member %s is %v: %s; want unknown, with the text of the panic", m.Name, m.Health, got.Reasons[m.Name])
		}
	}
}

func TestCanceledObservationReportsAllMembersUnknown(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p := Prober{ProbeInterval: time.Hour}
	if got := healthByMember(p.Observe(ctx, []etcdstatus.Cluster{r.Cluster})[0]); cmp.Diff(allMembers(topology.MemberUnknown), got) != "" {
		t.Error(cmp.Diff(allMembers(topology.MemberUnknown), got))
	}
}

func TestTransferLeadership(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	p := newTestProber()
	waitForHealth(t, p, r.Cluster, allMembers(topology.MemberHealthy))
	oldLeader := r.leader()
	began := time.Now()
	if err := p.TransferLeadership(t.Context(), r.Cluster, oldLeader, 0); err != nil {
		t.Fatal(err)
	}
	t.Logf("handing over took %v", time.Since(began))
	var newLeader string
	eventually(t, func(context.Context) error {
		if newLeader = r.leader(); newLeader == "" || newLeader == oldLeader {
			return fmt.Errorf("the leader is %q", newLeader)
		}
		return nil
	})
	if err := p.TransferLeadership(t.Context(), r.Cluster, oldLeader, 0); err != nil || r.leader() != newLeader {
		t.Errorf("transfer from a follower: error %v, leader was %s and is %s; want no error and no change", err, newLeader, r.leader())
	}
	r.stop("a", "b")
	if err := p.TransferLeadership(t.Context(), r.Cluster, "c", 0); err == nil {
		t.Error("TransferLeadership() succeeded without a majority, want an error")
	}
}

func TestLeadershipTransferFailsIfTheLeaderHasNoAddress(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	waitForHealth(t, newTestProber(), r.Cluster, allMembers(topology.MemberHealthy))
	leader := r.leader()
	for i, m := range r.Members {
		if m.Name == leader {
			r.Members[i].Address = netip.AddrPort{}
		}
	}
	if err := newTestProber().TransferLeadership(t.Context(), r.Cluster, leader, 0); err == nil || !strings.Contains(err.Error(), "has no address") {
		t.Errorf("TransferLeadership() = %v, want an error that the member has no address", err)
	}
}

func (r *embeddedCluster) client(t *testing.T, name string) *clientv3.Client {
	t.Helper()
	i := slices.IndexFunc(r.Members, func(m etcdstatus.Member) bool { return m.Name == name })
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + r.Members[i].Address.String()}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// eventually retries until try succeeds. etcd rejects membership changes until its members have been connected for a while.
func eventually(t *testing.T, try func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for err := try(ctx); err != nil; err = try(ctx) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			t.Fatal(err)
		}
	}
}

func TestLeadershipTransferFailsIfLeaseIsLostAfterTheGuardCheck(t *testing.T) {
	t.Parallel()
	r := newEmbeddedCluster(t, "a", "b", "c")
	p := newTestProber()
	waitForHealth(t, p, r.Cluster, allMembers(topology.MemberHealthy))
	var resumed atomic.Bool
	p.Guard = func(context.Context, string) error {
		if resumed.Swap(true) {
			return errors.New("the lease is lost")
		}
		return nil
	}
	if err := p.TransferLeadership(t.Context(), r.Cluster, r.leader(), 0); err == nil || !resumed.Load() {
		t.Errorf("guard called = %t, error = %v; want true and an error", resumed.Load(), err)
	}
}
