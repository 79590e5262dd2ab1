package scenario

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	gosync "sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/sketchtest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

func TestMain(m *testing.M) {
	rig.SetEnvironment()
	os.Setenv(access.LeaseTimeVariable, "24h") // no scenario tests leases, and renewals would be a fifth of all calls
	m.Run()
}

// A serviceProcess simulates one process of the service. Once it is killed, it sends no more requests.
type serviceProcess struct {
	// newPatches makes the channel recommend 1.34.9 and 1.35.9.
	newPatches atomic.Bool
	// channelIsDown makes each download of the channel fail.
	channelIsDown atomic.Bool
	region        *awssim.Region
	killed        atomic.Bool
	// drainsOnly keeps a service without access to Kubernetes from getting quorate.dev/cloud-only.
	drainsOnly bool
	// planOnly is quorate run --plan-only.
	planOnly bool
	// backupsFail keeps [serviceProcess.backUpEtcd] from storing any backup.
	backupsFail bool
	// mayUpgrade is set once a manifest has had another version of Kubernetes than the example's.
	mayUpgrade bool
	// latency is added to every request.
	latency time.Duration
	// kops, if set, replaces the default, which renders no boot files; see plainKops.
	kops planning.Kops
	// buckets, if set, is the region that has the state store.
	buckets *awssim.Region
	// reconciling is set during a reconcile. Only then do rewriteResponse and latePause apply, because the service also polls the
	// pause while the test changes them.
	reconciling atomic.Bool
	// beforeRequest, if set, is called with the path and the body of each request to the region.
	beforeRequest func(request string)
	// rewriteResponse, if set, rewrites the body of each response from the region.
	rewriteResponse func(body string) string

	// latePause, if set, serves every read of pause.json in a reconcile except the first, which is the planner's.
	latePause  http.HandlerFunc
	pauseReads atomic.Int32
	// stateWrites counts the writes below .quorate/, apart from those to the bookkeeping region.
	stateWrites atomic.Int32

	// refusesAudit makes S3 deny writes of the audit records that are not yet in Git.
	refusesAudit atomic.Bool

	// bookkeeping is a separate region for the documents that [isBookkeeping] selects. They are written in the background, so in the
	// main region they would move the crash points. The next process would also have to wait for the leases to expire. The
	// scripts and the chaos suite test how one service takes over from another.
	bookkeeping *awssim.Region
	repository  *repository
	service     *steppedService
	// deps are the dependencies of the current reconcile.
	deps  dependencies
	calls callCounter
}

var errKilled = errors.New("kill -9")

// callAWS serves a request of the process.
func (proc *serviceProcess) callAWS(request *http.Request) (*http.Response, error) {
	if proc.killed.Load() {
		return nil, errKilled
	}
	if proc.latency > 0 {
		<-time.After(proc.latency)
	}
	recorder := httptest.NewRecorder()
	if proc.beforeRequest != nil {
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return nil, err
		}
		request.Body = io.NopCloser(bytes.NewReader(body))
		proc.beforeRequest(request.URL.Path + " " + string(body))
	}
	if request.Method == http.MethodPut && strings.Contains(request.URL.Path, "/.quorate/") && proc.regionFor(request) == proc.region {
		proc.stateWrites.Add(1)
	}
	isFromReconcile := proc.reconciling.Load() && !isBookkeeping(request.URL.Path)
	isPause := strings.HasSuffix(request.URL.Path, "/pause.json")
	switch {
	case isFromReconcile && isPause && proc.latePause != nil && proc.pauseReads.Add(1) > 1:
		proc.latePause(recorder, request)
	case strings.HasSuffix(request.URL.Path, "/audit.json") && proc.refusesAudit.Load():
		serveAccessDenied(recorder, request)
	default:
		proc.regionFor(request).ServeHTTP(recorder, request)
	}
	if proc.killed.Load() {
		return nil, errKilled
	}
	if isFromReconcile && proc.rewriteResponse != nil {
		recorder.Body = bytes.NewBufferString(proc.rewriteResponse(recorder.Body.String()))
	}
	return recorder.Result(), nil
}

// clients returns clients that only read, and whose calls count as those of the process.
func (proc *serviceProcess) clients(t testing.TB, region string) awsapi.Clients {
	t.Helper()
	clients, err := awsapi.Load(t.Context(), awsapi.Options{
		Region: region, External: true, HTTP: &http.Client{Transport: rig.Transport(proc.callAWS)}, MaxBackoff: awsapi.NoBackoff, OnResponse: proc.calls.add,
	})
	if err != nil {
		t.Fatal(err)
	}
	return clients
}

func (proc *serviceProcess) kopsOrDefault(t testing.TB) planning.Kops {
	t.Helper()
	if proc.kops == nil {
		proc.kops = sketchtest.New(t)
	}
	return proc.kops
}

func (proc *serviceProcess) regionFor(request *http.Request) *awssim.Region {
	switch {
	case isBookkeeping(request.URL.Path) && proc.bookkeeping != nil:
		return proc.bookkeeping
	case strings.Contains(request.Header.Get("Authorization"), "/s3/") && proc.buckets != nil:
		return proc.buckets
	}
	return proc.region
}

// isBookkeeping reports whether an S3 path is a lease, a published status, or one of the leader's documents.
func isBookkeeping(path string) bool {
	isClusterDocument := strings.HasSuffix(path, "/lease.json") || strings.HasSuffix(path, "/"+status.StoredFileName)
	return isClusterDocument || strings.Contains(path, "/.quorate/services/")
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
	planning.Kops
	apply.Etcd
	nodes *kubeclient.Cluster // nil without access to Kubernetes
}

// Keys returns no generator, because the scenarios' kops asks for no keys.
func (*dependencies) Keys(desired.Cluster) func(context.Context, []string) (map[string]string, error) {
	return nil
}

// Rotate needs a kops that reads the state store.
func (w *dependencies) Rotate(ctx context.Context, cluster desired.Cluster, rotation rendering.Rotation) (map[string]string, error) {
	return w.Kops.(access.Kops).Rotate(ctx, cluster, rotation)
}

// FinishRestore reports the number of mismatches that the test has set.
func (w *dependencies) FinishRestore(context.Context, etcdstatus.Cluster, keysample.Sample) (etcdstatus.Restored, error) {
	return etcdstatus.Restored{Mismatches: w.Etcd.(*sim).mismatches}, nil
}

// accessConfig returns a configuration that uses the process's region and the given dependencies.
func (proc *serviceProcess) accessConfig(w *dependencies) access.Config {
	cfg := rig.NewAccess(proc.callAWS)
	cfg.OnResponse = proc.calls.add
	cfg.Environment.Kops = w
	cfg.Environment.Etcd = w
	cfg.Environment.Channel = proc.fetchChannel
	cfg.Environment.Kubernetes = func(string) *kubeclient.Cluster { return w.nodes }
	return cfg
}

func (proc *serviceProcess) fetchChannel(context.Context, string) (string, error) {
	if proc.channelIsDown.Load() {
		return "", errors.New("HTTP status 503")
	}
	if proc.newPatches.Load() {
		return strings.ReplaceAll(kopsnode.StableChannel, ".4}", ".9}"), nil
	}
	return kopsnode.StableChannel, nil
}

// planner returns a planner like that of quorate plan without access to etcd.
func (proc *serviceProcess) planner(t testing.TB, c desired.Cluster) planning.Planner {
	t.Helper()
	return proc.plannerWithEtcd(t, nil, c)
}

// plannerWithEtcd returns a planner that observes the sim's etcd members. If sim is nil, etcd is unreachable.
func (proc *serviceProcess) plannerWithEtcd(t testing.TB, sim *sim, c desired.Cluster) planning.Planner {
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

func (unreachableEtcd) Observe(_ context.Context, clusters []etcdstatus.Cluster) (reports []etcdstatus.Report) {
	for _, c := range clusters {
		report := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: c.Name}}
		for _, m := range c.Members {
			report.Members = append(report.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone})
		}
		reports = append(reports, report)
	}
	return reports
}

// run commits the revision, and has the service reconcile it once. The first call starts the service.
func (proc *serviceProcess) run(t testing.TB, w dependencies, next revision) reconcile.Result {
	t.Helper()
	w.Kops = proc.kopsOrDefault(t)
	proc.deps = w
	if w.nodes == nil && !proc.drainsOnly {
		next.manifest = withCloudOnly(next.manifest)
	}
	if proc.repository == nil {
		proc.repository = &repository{Repository: rig.NewRepository(t, testprocess.MemoryDir(t))}
		proc.forgetEarlierRepository(t, next.manifest)
	}
	proc.repository.commit(next)
	proc.backUpEtcd(t, next.manifest)
	proc.pauseReads.Store(0)
	proc.reconciling.Store(true)
	defer proc.reconciling.Store(false)
	if proc.service == nil {
		proc.start(t)
	} else {
		proc.service.beginReconcile(t, proc.repository.Head)
	}
	return proc.service.awaitResult(t)
}

// forgetEarlierRepository removes the commit of the service that has built a saved cluster. A new repository lacks it, which would look
// like another history.
func (proc *serviceProcess) forgetEarlierRepository(t testing.TB, manifest string) {
	t.Helper()
	region := proc.region
	if proc.buckets != nil {
		region = proc.buckets
	}

	store, name := "s3://"+stateBucket, clusterName
	if configBase := regexp.MustCompile(`configBase: (s3://\S+)/([\w.-]+)`).FindStringSubmatch(manifest); configBase != nil {
		store, name = configBase[1], configBase[2]
	}

	url := store + "/.quorate/" + name + "/settings.json"
	settings, err := region.ReadObject(url)
	if err != nil {
		return // no service has run
	}
	if err := region.WriteObject(url, regexp.MustCompile(`"commit": ?"\w+"`).ReplaceAll(settings, []byte(`"commit":""`))); err != nil {
		t.Fatal(err)
	}
}

// backUpEtcd stores an hourly backup, without which no upgrade begins. Scenarios that keep the example's version get none, so
// that their buckets have only what Quorate has written.
func (proc *serviceProcess) backUpEtcd(t testing.TB, manifest string) {
	t.Helper()
	proc.mayUpgrade = proc.mayUpgrade || !strings.Contains(manifest, "1.34.2")
	if proc.backupsFail || !proc.mayUpgrade {
		return
	}

	region := proc.region
	if proc.buckets != nil {
		region = proc.buckets
	}
	backup := time.Now().UTC().Truncate(time.Hour).Format(time.RFC3339) + "-000001"
	for _, etcd := range []string{"main", "events"} {
		url := "s3://" + stateBucket + "/" + clusterName + "/backups/etcd/" + etcd + "/" + backup + "/_etcd_backup.meta"
		if err := region.WriteObject(url, []byte("{}")); err != nil {
			t.Fatal(err)
		}
	}
}

// withCloudOnly returns the manifest as it is committed for a service without access to Kubernetes.
func withCloudOnly(manifest string) string { return annotateCluster(manifest, "cloud-only", "true") }

func (proc *serviceProcess) start(t testing.TB) {
	t.Helper()
	proc.bookkeeping = awssim.New(awssim.Config{Region: clusterOf(t, proc.repository.latest.manifest).Region})
	t.Cleanup(proc.bookkeeping.Close)
	proc.bookkeeping.AddBucket(stateBucket)

	cfg := rig.NewConfig(proc.repository.Dir, testprocess.MemoryDir(t), proc.accessConfig(&proc.deps))
	cfg.PlanOnly = proc.planOnly
	proc.service = startService(t, cfg)
}

// stop shuts the service down.
func (proc *serviceProcess) stop() { proc.service.stop() }

// successor stops the process, and returns a new one for the same region and repository.
func (proc *serviceProcess) successor() *serviceProcess {
	proc.stop()
	return &serviceProcess{
		region:          proc.region,
		repository:      proc.repository,
		rewriteResponse: proc.rewriteResponse,
	}
}

// reconcile runs one reconcile without access to Kubernetes.
func (proc *serviceProcess) reconcile(t testing.TB, sim *sim, manifest, message string) reconcile.Result {
	t.Helper()
	return proc.run(t, dependencies{Etcd: sim}, revision{message: message, manifest: manifest})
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
func (proc *serviceProcess) converge(t testing.TB, sim *sim, manifest, message string, observers ...func(reconcile.Result)) (converged bool) {
	t.Helper()
	var result reconcile.Result
	ended := sim.pollUntil(func() bool {
		result = proc.reconcile(t, sim, manifest, message)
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

func serveAccessDenied(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
}
