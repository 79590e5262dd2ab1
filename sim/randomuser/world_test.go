//go:build soak

package randomuser

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/standalone"
	"github.com/quorate/quorate/sim/testprocess"
)

// The access key IDs by which the checks distinguish the service's calls from the user's.
const serviceKey, userKey = "service", "alice"

// A testEnv is a region with one cluster, its repository, and the service. Seeds use it one after another.
type testEnv struct {
	t *testing.T // of the current seed
	*standalone.Running
	dir, bin, kops, listen string
	env                    []string
	aws                    aws.Config
	etcd                   *observer.Observer

	stop    func()
	service *exec.Cmd
	exited  chan struct{}
	logFrom int    // where in the log the current seed begins
	shown   string // the statuses that were seen last

	commits []tree // of the current seed; the last is the head
	// statusCommits are the commits whose statuses the user reads, normally only the head. The service reports deleted
	// manifests only once. While they are deleted (wasDeleted), all commits since the deletion therefore count.
	statusCommits []string
	wasDeleted    bool

	permanent     []awssim.Item
	manualChanges map[string]func() bool // manual changes, each with a function that reports whether it is still present
	outage        bool                   // an instance is lost, and AWS has no capacity for another
	converged     bool                   // the cluster was converged, and the user has done nothing since
	pausedCLI     bool

	mu     sync.Mutex // guards the following fields, which checkCall uses concurrently
	began  time.Time
	events []string
	// candidates are the trees that the service may be applying: the last converged one, and the valid ones since.
	candidates []tree
	frozen     bool            // the user paused a converged cluster, so nothing is in flight
	terminated map[string]bool // instances that the user or the service terminated
	violations []string
}

// create builds the cluster. It is torn down when owner ends, or by stop.
func (e *testEnv) create(owner *testing.T) {
	e.dir, e.bin, e.kops = owner.TempDir(), testprocess.Quorate(e.t), testprocess.Kops(e.t)
	testprocess.Kops(e.t)
	testprocess.Schedule(owner)
	network, release, err := simnet.Reserve()
	e.must(err)
	e.stop = sync.OnceFunc(func() { e.close(); release() })
	owner.Cleanup(e.stop)
	e.listen = fmt.Sprintf("127.%d.255.253:8081", network.Octet)
	e.Running, err = standalone.Simulation{
		Listen: "127.0.0.1:0", Socks: "127.0.0.1:0", Region: "us-east-1", Network: network, Speed: 400,
		Domains: []string{"example.com"}, Buckets: []string{bucket}, Users: []string{userKey},
	}.Start()
	e.must(err)
	e.Region.SetIntercept(e.checkCall)
	e.aws = aws.Config{Region: "us-east-1", BaseEndpoint: &e.URL, Credentials: credentials.NewStaticCredentialsProvider(userKey, "x", "")}
	downloads := kopstest.Downloads()
	e.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + e.dir, "GOGC=400", "QUORATE_LEASE_TIME=4s", "QUORATE_AWS_RATE_LIMIT=0", "QUORATE_PROXY=" + e.Proxy, "QUORATE_MUTANT=" + os.Getenv("QUORATE_MUTANT"),
		"AWS_ENDPOINT_URL=" + e.URL, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=" + userKey, "AWS_SECRET_ACCESS_KEY=x",
		"S3_ENDPOINT=" + e.URL, "S3_REGION=us-east-1", "S3_ACCESS_KEY_ID=kops", "S3_SECRET_ACCESS_KEY=x",
		"KOPS_STATE_STORE=s3://" + bucket, "KOPS_BASE_URL=http://" + downloads + "/1.36.2", "QUORATE_CHECKSUM_HOSTS=" + downloads,
		"GIT_CONFIG_SYSTEM=" + os.DevNull, "GIT_AUTHOR_NAME=Alice", "GIT_AUTHOR_EMAIL=alice@example.com", "GIT_COMMITTER_NAME=Alice", "GIT_COMMITTER_EMAIL=alice@example.com",
	}
	e.mustRun("git", "init", "-q", "--bare", "-b", "main", "origin.git")
	e.mustRun("git", "clone", "-q", "origin.git", "clone")
	e.etcd, err = observer.New(observer.World{Region: e.Region, Network: network, Dial: e.Nodes.DialContext, Cluster: clusterName, Zones: zones, Bucket: bucket})
	e.must(err)
	e.commit("creates the cluster", tree{controlPlaneType: "t3.medium", workerType: "t3.medium", workerMax: 2, drift: "fix"})
	e.startService()
	e.converge()
	e.permanent = e.Region.Inventory()
}

func (e *testEnv) close() {
	if e.service != nil && e.service.Process.Kill() == nil {
		<-e.exited
	}
	if e.etcd != nil {
		e.etcd.Close()
	}
	if e.Running != nil {
		e.Running.Close()
	}
}

func (e *testEnv) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

// logEvent adds a line to the seed's event log.
func (e *testEnv) logEvent(format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events = append(e.events, fmt.Sprintf("%s %5.1fs  ", time.Now().UTC().Format(time.TimeOnly), time.Since(e.began).Seconds())+fmt.Sprintf(format, args...))
}

func (e *testEnv) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if program == "quorate" {
		program = filepath.Join(e.bin, program)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = e.dir, e.env
	return cmd
}

// run returns what a program prints, and whether it succeeded.
func (e *testEnv) run(program string, args ...string) (string, bool) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), *waitTimeout)
	defer cancel()
	output, err := e.command(ctx, program, args...).CombinedOutput()
	if ctx.Err() != nil || crash.Match(output) {
		e.t.Fatalf("%s %s hung or crashed: %v\n%s", program, args, err, output)
	}
	return string(output), err == nil
}

func (e *testEnv) mustRun(program string, args ...string) string {
	e.t.Helper()
	output, ok := e.run(program, args...)
	if !ok {
		e.t.Fatalf("%s %s failed:\n%s", program, args, output)
	}
	return output
}

var crash = regexp.MustCompile(`(?m)^.*(panic:|goroutine \d+ \[|runtime error|ReconcileCrashed).*$`)

func (e *testEnv) startService() {
	log, err := os.OpenFile(filepath.Join(e.dir, "service.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	e.must(err)
	defer log.Close()
	service := e.command(context.Background(), "quorate", "run", "--repo", "origin.git", "--cache-dir", "state", "--listen", e.listen,
		"--poll", "200ms", "--soon", "400ms", "--drift", "@every 1s")
	service.Env = append(slices.Clip(e.env), "AWS_ACCESS_KEY_ID="+serviceKey)
	service.Stdout, service.Stderr = log, log
	service.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	e.must(service.Start())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		service.Wait()
	}()
	e.service, e.exited = service, exited
}

func (e *testEnv) stopService(signal syscall.Signal) {
	e.must(e.service.Process.Signal(signal))
	select {
	case <-e.exited:
	case <-time.After(*waitTimeout):
		e.t.Fatalf("the service did not exit after signal %s", signal)
	}
}

// readLog returns what the service has logged during this seed.
func (e *testEnv) readLog() string {
	file, err := os.Open(filepath.Join(e.dir, "service.log"))
	e.must(err)
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, int64(e.logFrom), math.MaxInt32))
	e.must(err)
	return string(text)
}

func (e *testEnv) head() tree { return e.commits[len(e.commits)-1] }

// commit makes the clone equal to the tree, and pushes it.
func (e *testEnv) commit(what string, next tree, pushFlags ...string) {
	e.t.Helper()
	e.must(os.RemoveAll(filepath.Join(e.dir, "clone/clusters")))
	for name, text := range next.files() {
		name = filepath.Join(e.dir, "clone", name)
		e.must(os.MkdirAll(filepath.Dir(name), 0o700))
		e.must(os.WriteFile(name, []byte(text), 0o600))
	}
	e.mu.Lock()
	if e.frozen = e.frozen && (e.pausedCLI || !next.valid() || next.paused != ""); next.valid() {
		e.candidates = append(e.candidates, next)
	}
	serial := len(e.events) // makes each commit unique, so that none inherits the statuses of another
	e.mu.Unlock()
	e.commits, e.converged = append(e.commits, next), false
	e.mustRun("git", "-C", "clone", "add", "-A")
	e.mustRun("git", "-C", "clone", "commit", "-q", "--allow-empty", "-m", fmt.Sprintf("%s (%s, %d)", what, e.t.Name(), serial))
	e.mustRun("git", append([]string{"-C", "clone", "push", "-q", "origin", "HEAD:main"}, pushFlags...)...)
	hash := strings.TrimSpace(e.mustRun("git", "-C", "clone", "rev-parse", "HEAD"))
	if !next.allDeleted || !e.wasDeleted {
		e.statusCommits = nil
	}
	e.statusCommits, e.wasDeleted = append(e.statusCommits, hash), next.allDeleted
	e.logEvent("%s: commit %.10s", what, hash)
}
