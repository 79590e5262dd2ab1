package reconcile_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	gosync "sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/reconcile"
)

func TestMain(m *testing.M) {
	for key, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_EC2_METADATA_DISABLED": "true",
		access.LeaseTimeVariable: "24h", // no scenario tests leases, and renewals would be a fifth of all calls
	} {
		if err := os.Setenv(key, value); err != nil {
			panic(err)
		}
	}
	// The host's CA bundle is meant for real endpoints, and the SDK can only add it to HTTP clients that it created itself.
	if err := os.Unsetenv("AWS_CA_BUNDLE"); err != nil {
		panic(err)
	}
	m.Run()
}

// A serviceProcess simulates one process of the service. Once it is killed, it sends no more requests.
type serviceProcess struct {
	// newPatches makes the channel recommend 1.34.9 and 1.35.9.
	newPatches atomic.Bool
	region     *awssim.Region
	killed     atomic.Bool
	// drainsOnly keeps a service without access to Kubernetes from getting quorate.dev/cloud-only.
	drainsOnly bool
	// latency is added to every request.
	latency time.Duration
	// kops, if set, replaces the default, which renders no boot files; see plainKops.
	kops reconcile.Kops
	// buckets, if set, is the region that has the state store.
	buckets *awssim.Region
	// rewriteResponse, if set, rewrites the body of each response from the region.
	rewriteResponse func(body string) string

	// latePause, if set, serves every read of pause.json in a reconcile except the first, which is the planner's.
	latePause  http.HandlerFunc
	pauseReads atomic.Int32
	// stateWrites counts the writes below .quorate/, apart from the lease.
	stateWrites atomic.Int32

	// leases is a separate region for this process's lease. In the main region, the lease would distort the call counts, and the
	// next process would have to wait for it to expire. The scripts and the chaos suite test leases.
	leases  *awssim.Region
	session *sync.Session
	// deps are the dependencies of the current reconcile.
	deps  dependencies
	calls callCounter
}

var errKilled = errors.New("kill -9")

// RoundTrip passes a request directly to the region, without a socket.
func (proc *serviceProcess) RoundTrip(request *http.Request) (response *http.Response, err error) {
	if proc.killed.Load() {
		return nil, errKilled
	}
	if proc.latency > 0 {
		<-time.After(proc.latency)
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
		request.Host = request.URL.Host // S3 reads a bucket name without dots from the host
	}
	if request.Body == nil {
		request.Body = http.NoBody // as an HTTP server would
	}
	if request.Method == http.MethodPut && strings.Contains(request.URL.Path, "/.quorate/") && proc.regionFor(request) == proc.region {
		proc.stateWrites.Add(1)
	}
	if proc.latePause != nil && strings.HasSuffix(request.URL.Path, "/pause.json") && proc.pauseReads.Add(1) > 1 {
		proc.latePause(recorder, request)
	} else {
		proc.regionFor(request).ServeHTTP(recorder, request)
	}
	if proc.killed.Load() {
		return nil, errKilled
	}
	if proc.rewriteResponse != nil {
		recorder.Body = bytes.NewBufferString(proc.rewriteResponse(recorder.Body.String()))
	}
	return recorder.Result(), nil
}

func (proc *serviceProcess) clients(t testing.TB, region string, guard awsapi.Guard) awsapi.Clients {
	t.Helper()
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region: region, Guard: guard, External: true, HTTP: &http.Client{Transport: proc}, MaxBackoff: awsapi.NoBackoff, OnResponse: proc.calls.add,
	})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

func (proc *serviceProcess) kopsOrDefault(t testing.TB) reconcile.Kops {
	t.Helper()
	if proc.kops == nil {
		proc.kops = sketchtest.New(t)
	}
	return proc.kops
}

func (proc *serviceProcess) regionFor(request *http.Request) *awssim.Region {
	switch {
	case strings.HasSuffix(request.URL.Path, "/lease.json") && proc.leases != nil:
		return proc.leases
	case strings.Contains(request.Header.Get("Authorization"), "/s3/") && proc.buckets != nil:
		return proc.buckets
	}
	return proc.region
}

// callCounter counts requests by operation.
type callCounter struct {
	mu    gosync.Mutex
	count map[string]int
}

func (c *callCounter) add(a awsapi.RequestOutcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = map[string]int{}
	}
	c.count[a.Operation]++
}

func (c *callCounter) ByOperation() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}

func (c *callCounter) Total() (n int) {
	for _, count := range c.ByOperation() {
		n += count
	}
	return n
}

// dependencies are the parts that tests swap between the reconciles of one service. Calls are forwarded to the current ones.
type dependencies struct {
	reconcile.Kops
	apply.Etcd
	nodes apply.Nodes // nil without access to Kubernetes
}

// FinishRestore reports the number of mismatches that the test has set.
func (w *dependencies) FinishRestore(context.Context, etcdclient.Cluster, keysample.Sample) (etcdclient.Restored, error) {
	return etcdclient.Restored{Mismatches: w.Etcd.(*sim).mismatches}, nil
}

// accessConfig returns a configuration that uses the process's region and the given dependencies.
func (proc *serviceProcess) accessConfig(w *dependencies) access.Config {
	return access.Config{OnResponse: proc.calls.add, Environment: access.Environment{
		HTTP: &http.Client{Transport: proc}, MaxBackoff: awsapi.NoBackoff, Kops: w, Etcd: w, Channel: proc.fetchChannel,
		Kubernetes: func() apply.Nodes { return w.nodes },
	}}
}

func (proc *serviceProcess) fetchChannel(context.Context, string) (string, error) {
	if proc.newPatches.Load() {
		return strings.ReplaceAll(kopsnode.StableChannel, ".4}", ".9}"), nil
	}
	return kopsnode.StableChannel, nil
}

// planner returns a planner like that of quorate plan without access to etcd.
func (proc *serviceProcess) planner(t testing.TB, c desired.Cluster) reconcile.Planner {
	t.Helper()
	return proc.plannerWithEtcd(t, nil, c)
}

// plannerWithEtcd returns a planner that observes the sim's etcd members. If sim is nil, etcd is unreachable.
func (proc *serviceProcess) plannerWithEtcd(t testing.TB, sim *sim, c desired.Cluster) reconcile.Planner {
	t.Helper()
	w := &dependencies{Kops: proc.kopsOrDefault(t), Etcd: unreachableEtcd{}}
	if sim != nil {
		w.Etcd = sim
	}
	planner, err := access.New(proc.accessConfig(w)).Planner(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return planner
}

// unreachableEtcd is an etcd in which no member responds.
type unreachableEtcd struct{ apply.Etcd }

func (unreachableEtcd) Observe(_ context.Context, clusters []etcdclient.Cluster) (reports []etcdclient.Report) {
	for _, c := range clusters {
		report := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}}
		for _, m := range c.Members {
			report.Members = append(report.Members, quorum.Member{Name: m.Name, Zone: m.Zone})
		}
		reports = append(reports, report)
	}
	return reports
}

// fakeRepository is a Git repository whose drift is tracked, and whose rules approve either everything or nothing.
type fakeRepository struct {
	reconcile.Operator
	unapproved bool
	// gatesFirstPlan makes a disruptive first plan wait for its confirmation.
	gatesFirstPlan bool
	// auditError is what writing the audit log fails with.
	auditError error
}

func (fakeRepository) TracksDrift() bool { return true }

func (r fakeRepository) ConfirmsPlans() bool { return !r.gatesFirstPlan }

func (r fakeRepository) RecordStart(context.Context, reconcile.Result, string) error { return r.auditError }

func (r fakeRepository) EvaluateRules(ctx context.Context, req promotion.Request) promotion.Decision {
	if r.unapproved {
		return notApproved(ctx, req)
	}
	return r.Operator.EvaluateRules(ctx, req)
}

// run runs one reconcile. The first call builds the process's service with sync.New.
func (proc *serviceProcess) run(t testing.TB, w dependencies, c desired.Cluster, commit string, source reconcile.Source) reconcile.Result {
	t.Helper()
	w.Kops = proc.kopsOrDefault(t)
	proc.deps = w
	if w.nodes == nil && !proc.drainsOnly {
		c.Rolling = maps.Clone(c.Rolling)
		for group, pace := range c.Rolling {
			pace.CloudOnly = true
			c.Rolling[group] = pace
		}
	}
	proc.pauseReads.Store(0)
	if proc.session == nil {
		proc.leases = awssim.New(awssim.Config{Region: c.Region})
		proc.leases.AddBucket(stateBucket)
		service, err := sync.New(sync.Config{Access: proc.accessConfig(&proc.deps), Log: slog.New(slog.DiscardHandler)})
		if err == nil {
			proc.session, err = service.OpenSession(t.Context(), c)
		}
		if err != nil {
			return reconcile.Result{Err: err}
		}
		t.Cleanup(func() { proc.session.Close(context.Background()); proc.leases.Close() })
	}
	return proc.session.Reconcile(t.Context(), c, commit, source)
}

// reconcile runs one reconcile without access to Kubernetes.
func (proc *serviceProcess) reconcile(t testing.TB, sim *sim, c desired.Cluster, commit string) reconcile.Result {
	t.Helper()
	return proc.run(t, dependencies{Etcd: sim}, c, commit, fakeRepository{})
}

const stateBucket = "state.example.com"

const (
	// convergeInterval is the simulated time between two reconciles of a cluster that waits.
	convergeInterval = time.Minute
	// convergeLimit is the simulated time after which a cluster counts as stuck.
	convergeLimit = 6 * time.Hour
)

// pollUntil calls done once in each [convergeInterval]. It reports whether done returned true within [convergeLimit].
func (g *sim) pollUntil(done func() bool) bool {
	for range convergeLimit / convergeInterval {
		if done() {
			return true
		}
		g.wait(convergeInterval)
	}
	return false
}

// converge reconciles until the cluster has converged or the process is killed, and returns false if it was killed. Each observer
// is called with every result.
func (proc *serviceProcess) converge(t testing.TB, sim *sim, c desired.Cluster, commit string, observers ...func(reconcile.Result)) (converged bool) {
	t.Helper()
	var result reconcile.Result
	ended := sim.pollUntil(func() bool {
		result = proc.reconcile(t, sim, c, commit)
		if proc.killed.Load() {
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
		t.Fatalf("the cluster did not converge: %s", result.Status.SyncReason().String())
	}
	return !proc.killed.Load()
}

func clusterOf(t testing.TB, manifest string) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, manifest)
}

var (
	small = string(examples.HA)
	large = strings.ReplaceAll(small, "machineType: t3.medium\n  minSize: 1\n", "machineType: m5.large\n  minSize: 1\n")
	// allGroupsLarge changes the instance type of the control-plane nodes and the three workers.
	allGroupsLarge = strings.ReplaceAll(small, "machineType: t3.medium\n", "machineType: m5.large\n")
)

func notApproved(context.Context, promotion.Request) promotion.Decision {
	return promotion.Decision{Verdict: rules.Verdict{Answer: rules.Wait, Reason: condition.Of(condition.Paused, "why", "not approved")}}
}
