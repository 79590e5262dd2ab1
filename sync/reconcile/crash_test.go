package reconcile_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	gosync "sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/sync"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

func TestMain(m *testing.M) {
	for key, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_EC2_METADATA_DISABLED": "true",
		access.LeaseTimeVariable: "24h", // no scenario is about leases, and renewing them would be a fifth of all calls
	} {
		if err := os.Setenv(key, value); err != nil {
			panic(err)
		}
	}
	// A CA bundle of this computer is for real endpoints, and the SDK puts it only into
	// clients that it made itself.
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	m.Run()
}

// A life is one process of the service: when it is killed, no further call goes out.
type life struct {
	// newPatches makes the channel recommend 1.34.9 and 1.35.9.
	newPatches atomic.Bool
	region     *awssim.Region
	killed     atomic.Bool
	// drainsOnly keeps a service without access to Kubernetes from getting quorate.dev/cloud-only.
	drainsOnly bool
	// latency is added to every request, as a network does.
	latency time.Duration
	// kops, if set, is asked in place of the one that knows no instances; see plainKops.
	kops reconcile.Kops
	// buckets, if set, is the region that has the state store.
	buckets *awssim.Region
	// answer, if set, changes what the region answers.
	answer func(body string) string

	// latePause, if set, answers each read of the pause but the first of a reconcile, which is the planner's.
	latePause  http.HandlerFunc
	pauseReads atomic.Int32
	// stateWrites counts the writes below .quorate/, apart from the lease.
	stateWrites atomic.Int32

	// leases has the lease of this life. In the region it would disturb the count of calls, and the next life would have to
	// wait for it. The scripts and the chaos suite are about leases.
	leases  *awssim.Region
	session *sync.Session
	// world is that of the running reconcile.
	world world
	calls calls
	// last, if set, is the result that each reconcile continues from, as in quorate run and quorate apply.
	last *reconcile.Result
}

var errKilled = errors.New("kill -9")

// RoundTrip hands a request to the region without a socket in between.
func (l *life) RoundTrip(request *http.Request) (response *http.Response, err error) {
	if l.killed.Load() {
		return nil, errKilled
	}
	if l.latency > 0 {
		<-time.After(l.latency)
	}
	defer func() {
		if p := recover(); p != nil {
			if abort, ok := p.(error); !ok || !errors.Is(abort, http.ErrAbortHandler) {
				panic(p)
			}
			err = io.ErrUnexpectedEOF
		}
	}()
	recorder := httptest.NewRecorder()
	if request.Host == "" {
		request.Host = request.URL.Host // S3 finds a bucket without dots there
	}
	if request.Body == nil {
		request.Body = http.NoBody // what a server makes of it
	}
	if request.Method == http.MethodPut && strings.Contains(request.URL.Path, "/.quorate/") && l.regionFor(request) == l.region {
		l.stateWrites.Add(1)
	}
	if l.latePause != nil && strings.HasSuffix(request.URL.Path, "/pause.json") && l.pauseReads.Add(1) > 1 {
		l.latePause(recorder, request)
	} else {
		l.regionFor(request).ServeHTTP(recorder, request)
	}
	if l.killed.Load() {
		return nil, errKilled
	}
	if l.answer != nil {
		recorder.Body = bytes.NewBufferString(l.answer(recorder.Body.String()))
	}
	return recorder.Result(), nil
}

func (l *life) clients(t testing.TB, region string, guard awsapi.Guard) awsapi.Clients {
	t.Helper()
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region: region, Guard: guard, External: true, HTTP: &http.Client{Transport: l}, MaxBackoff: awsapi.NoBackoff, OnResponse: l.calls.add,
	})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

func (l *life) asked(t testing.TB) reconcile.Kops {
	t.Helper()
	if l.kops == nil {
		l.kops = sketchtest.New(t)
	}
	return l.kops
}

func (l *life) regionFor(request *http.Request) *awssim.Region {
	switch {
	case strings.HasSuffix(request.URL.Path, "/lease.json") && l.leases != nil:
		return l.leases
	case strings.Contains(request.Header.Get("Authorization"), "/s3/") && l.buckets != nil:
		return l.buckets
	}
	return l.region
}

// calls counts requests by operation.
type calls struct {
	mu    gosync.Mutex
	count map[string]int
}

func (c *calls) add(a awsapi.RequestOutcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = map[string]int{}
	}
	c.count[a.Operation]++
}

func (c *calls) ByOperation() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}

func (c *calls) Total() (n int) {
	for _, count := range c.ByOperation() {
		n += count
	}
	return n
}

// world is what tests change between the reconciles of one service. It forwards to the current parts.
type world struct {
	reconcile.Kops
	apply.Etcd
	nodes apply.Nodes // nil without access to Kubernetes
}

// FinishRestore finds the mismatches that the test has set.
func (w *world) FinishRestore(context.Context, etcdclient.Cluster, keysample.Sample) (etcdclient.Restored, error) {
	return etcdclient.Restored{Mismatches: w.Etcd.(*sim).mismatches}, nil
}

// access reaches the life's region, and the world.
func (l *life) access(w *world) access.Config {
	return access.Config{OnResponse: l.calls.add, Environment: access.Environment{
		HTTP: &http.Client{Transport: l}, MaxBackoff: awsapi.NoBackoff, Kops: w, Etcd: w, Channel: l.fetchChannel,
		Kubernetes: func() apply.Nodes { return w.nodes },
	}}
}

func (l *life) fetchChannel(context.Context, string) (string, error) {
	if l.newPatches.Load() {
		return strings.ReplaceAll(kopsnode.StableChannel, ".4}", ".9}"), nil
	}
	return kopsnode.StableChannel, nil
}

// planner is that of quorate plan without access to etcd.
func (l *life) planner(t testing.TB, c desired.Cluster) reconcile.Planner {
	t.Helper()
	return l.knowing(t, nil, c)
}

// knowing is a planner that sees the control-plane nodes of the sim, too.
func (l *life) knowing(t testing.TB, sim *sim, c desired.Cluster) reconcile.Planner {
	t.Helper()
	w := &world{Kops: l.asked(t), Etcd: unreachable{}}
	if sim != nil {
		w.Etcd = sim
	}
	planner, err := access.New(l.access(w)).Planner(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return planner
}

// unreachable is etcd of which no member answers.
type unreachable struct{ apply.Etcd }

func (unreachable) Observe(_ context.Context, clusters []etcdclient.Cluster) (reports []etcdclient.Report) {
	for _, c := range clusters {
		report := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}}
		for _, m := range c.Members {
			report.Members = append(report.Members, quorum.Member{Name: m.Name, Zone: m.Zone})
		}
		reports = append(reports, report)
	}
	return reports
}

// repository stands for a Git repository: its drift is tracked, and its rules approve everything or nothing.
type repository struct {
	reconcile.Operator
	unapproved bool
	// adopts makes a disruptive first plan wait for its confirmation.
	adopts bool
	// full is what writing the audit log fails with.
	full error
}

func (repository) TracksDrift() bool { return true }

func (r repository) ConfirmsPlans() bool { return !r.adopts }

func (r repository) RecordStart(reconcile.Result, string) error { return r.full }

func (r repository) EvaluateRules(ctx context.Context, req promotion.Request) promotion.Decision {
	if r.unapproved {
		return notApproved(ctx, req)
	}
	return r.Operator.EvaluateRules(ctx, req)
}

// run makes one reconcile with the service of this life, which sync.New builds.
func (l *life) run(t testing.TB, w world, c desired.Cluster, commit string, source reconcile.Source) reconcile.Result {
	t.Helper()
	w.Kops = l.asked(t)
	l.world = w
	if w.nodes == nil && !l.drainsOnly {
		c.Rolling = maps.Clone(c.Rolling)
		for group, pace := range c.Rolling {
			pace.CloudOnly = true
			c.Rolling[group] = pace
		}
	}
	l.pauseReads.Store(0)
	if l.session == nil {
		l.leases = awssim.New(awssim.Config{Region: c.Region})
		l.leases.AddBucket(stateBucket)
		service, err := sync.New(sync.Config{Access: l.access(&l.world), Log: slog.New(slog.DiscardHandler)})
		if err == nil {
			l.session, err = service.OpenSession(t.Context(), c)
		}
		if err != nil {
			return reconcile.Result{Err: err}
		}
		t.Cleanup(func() { l.session.Close(context.Background()); l.leases.Close() })
	}
	if l.last != nil {
		*l.last = l.session.Continue(t.Context(), c, commit, source, *l.last)
		return *l.last
	}
	return l.session.Reconcile(t.Context(), c, commit, source)
}

// reconcile makes one reconcile in this life.
func (l *life) reconcile(t testing.TB, sim *sim, c desired.Cluster, commit string) reconcile.Result {
	t.Helper()
	return l.run(t, world{Etcd: sim}, c, commit, repository{})
}

const stateBucket = "state.example.com"

const (
	// convergeInterval is the simulated time between two reconciles of a cluster that waits.
	convergeInterval = time.Minute
	// convergeLimit is when a cluster counts as stuck, in simulated time.
	convergeLimit = 6 * time.Hour
)

// until calls done once in each [convergeInterval]. It reports whether done returned true within [convergeLimit].
func (g *sim) until(done func() bool) bool {
	for range convergeLimit / convergeInterval {
		if done() {
			return true
		}
		g.wait(convergeInterval)
	}
	return false
}

// converge reconciles until the cluster is as wanted or the process is killed, and reports which. Each observer sees
// every result.
func (l *life) converge(t testing.TB, sim *sim, c desired.Cluster, commit string, observers ...func(reconcile.Result)) (converged bool) {
	t.Helper()
	var result reconcile.Result
	ended := sim.until(func() bool {
		result = l.reconcile(t, sim, c, commit)
		if l.killed.Load() {
			return true
		}
		if result.Err != nil || result.Report.State() == apply.Failed {
			t.Fatalf("a reconcile failed: %s", result.Status.SyncReason().String())
		}
		for _, observe := range observers {
			observe(result)
		}
		return result.Status.Converged
	})
	if !ended {
		t.Fatalf("stuck: %s", result.Status.SyncReason().String())
	}
	return !l.killed.Load()
}

func clusterOf(t testing.TB, manifest string) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, manifest)
}

var (
	small = string(examples.HA)
	large = strings.ReplaceAll(small, "machineType: t3.medium\n  minSize: 1\n", "machineType: m5.large\n  minSize: 1\n")
	// whole wants other instances for the control-plane nodes and the three workers.
	whole = strings.ReplaceAll(small, "machineType: t3.medium\n", "machineType: m5.large\n")
)

// inventory is the world without its ids: how often each thing is there. How many snapshots of etcd were taken
// before control-plane nodes went depends on how long a roll takes; those that a cluster leaves behind count.
func inventory(r *awssim.Region) map[string]int {
	things := map[string]int{}
	for _, item := range r.Inventory() {
		if _, backup := item.Tags[topology.TagBackup]; backup || isOwnState(item) {
			continue
		}
		name := item.Tags["Name"]
		if name == "" {
			name = "(no name)"
		}
		things[item.Type+" "+name]++
	}
	return things
}

// isOwnState recognizes the documents that Quorate keeps about a cluster.
func isOwnState(item awssim.Item) bool {
	return item.Type == "object" && strings.Contains(item.ID+item.Name, ".quorate/")
}

// A crash is one way to die: at which mutating call, and what becomes of that call.
type crash struct {
	at   int
	fate awssim.Fate
}

func (m crash) String() string {
	when := "before"
	if m.fate == awssim.LoseAnswer {
		when = "after the effect of"
	}
	return fmt.Sprintf("killed %s mutating call %d", when, m.at)
}

// commit kills the first life and lets a second one finish; without a crash the
// first life finishes.
func (m crash) commit(t testing.TB, sim *sim, manifest, commit string) {
	t.Helper()
	c := clusterOf(t, manifest)
	victim := &life{region: sim.region}
	sim.region.ResetCalls()
	sim.region.SetIntercept(func(call awssim.Call) awssim.Fate {
		if !call.Mutating || call.N != m.at {
			return awssim.Proceed
		}
		victim.killed.Store(true)
		return m.fate
	})
	if victim.converge(t, sim, c, commit) {
		return
	}
	sim.region.SetIntercept(nil)
	heir := &life{region: sim.region}
	if !heir.converge(t, sim, c, commit) {
		t.Fatalf("%s: the second life did not finish", m)
	}
}

var never = crash{}

// TestKilledAtAnyCallTheNextLifeMakesTheSameWorld builds the HA cluster, and rolls its control-plane nodes and workers,
// killed at every mutating call, before it and after its effect.
func TestKilledAtAnyCallTheNextLifeMakesTheSameWorld(t *testing.T) {
	t.Parallel()
	const hooked = "instance nodes.ha.example.com" // old ones wait for their hook and run on meanwhile
	t.Run("building", func(t *testing.T) {
		forEachCrash(t, func(t *testing.T, m crash) (*sim, map[string]int) {
			sim := newSim(t)
			m.commit(t, sim, small, "small")
			sim.check(t)
			return sim, inventory(sim.region)
		})
	})
	t.Run("rolling", func(t *testing.T) {
		forEachCrash(t, func(t *testing.T, m crash) (*sim, map[string]int) {
			sim := newSimWithCluster(t, small)
			m.commit(t, sim, whole, "large")
			sim.check(t, rolledZones...)
			sim.checkWorkers(t, 3)
			found := inventory(sim.region)
			delete(found, hooked)
			return sim, found
		})
	})
}

var deaths = flag.Int("deaths", 3, "at how many calls of each story, spread over all, the service is killed")

// crashes are the ways to die within so many mutating calls.
func crashes(calls int) []crash {
	var all []crash
	for at := 1; at <= calls; at += 1 + (calls-1) / *deaths {
		all = append(all, crash{at, awssim.DropRequest}, crash{at, awssim.LoseAnswer})
	}
	return all
}

// forEachCrash plays a story without a crash, and then with each of its [crashes]. All must end with the same inventory.
func forEachCrash(t *testing.T, play func(*testing.T, crash) (*sim, map[string]int)) {
	t.Helper()
	var calls int
	var want map[string]int
	simulate(t, func(t *testing.T) {
		var reference *sim
		reference, want = play(t, never)
		calls = reference.region.MutatingCalls()
	})
	for _, m := range crashes(calls) {
		t.Run(m.String(), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				_, got := play(t, m)
				if d := cmp.Diff(want, got); d != "" {
					t.Errorf("another world (-want +got):\n%s", d)
				}
			})
		})
	}
}

var rolledZones = []string{"us-east-1a", "us-east-1b", "us-east-1c"}

// TestNoLostAnswerMakesASecondResource loses the answer of every single creating call
// once, while the process lives on.
func TestNoLostAnswerMakesASecondResource(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		want := inventory(newSimWithCluster(t, small).region)

		sim := newSim(t)
		var mu gosync.Mutex // calls arrive side by side
		lost := map[string]int{}
		sim.region.SetIntercept(func(call awssim.Call) awssim.Fate {
			mu.Lock()
			defer mu.Unlock()
			if !call.Mutating || lost[call.Operation] > 0 {
				return awssim.Proceed
			}
			lost[call.Operation]++
			return awssim.LoseAnswer
		})
		c := clusterOf(t, small)
		survivor := &life{region: sim.region}
		if !sim.until(func() bool { return survivor.reconcile(t, sim, c, "small").Status.Converged }) {
			t.Fatal("it did not converge")
		}
		if d := cmp.Diff(want, inventory(sim.region)); d != "" {
			t.Errorf("another world (-want +got):\n%s", d)
		}
		t.Logf("the answers of %d operations were lost once: %s", len(lost), strings.Join(slices.Sorted(maps.Keys(lost)), " "))
	})
}
