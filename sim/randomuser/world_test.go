//go:build integration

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

// Access keys, by which the checks tell the service's calls from the user's.
const serviceKey, userKey = "service", "alice"

// A world is a region with one cluster, its repository, and the service. Seeds use it one after another.
type world struct {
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
	// current are the commits whose statuses the user reads: the head. That manifests are gone is said only once, so
	// while they are (wasDeleted), the commits since then count, too.
	current    []string
	wasDeleted bool

	permanent []awssim.Item
	tampering map[string]func() bool // changes by hand, each with a test of whether it is still there
	outage    bool                   // an instance is lost, and AWS has no capacity for another
	settled   bool                   // the cluster was converged, and the user has done nothing since
	pausedCLI bool

	mu    sync.Mutex // guards the rest, which AWS calls read as they arrive
	began time.Time
	story []string
	// candidates are the trees that the service may be applying: the last converged one, and the valid ones since.
	candidates []tree
	frozen     bool            // the user paused a converged cluster, so nothing is in flight
	terminated map[string]bool // instances that the user or the service terminated
	violations []string
}

// create builds the cluster. Everything ends with owner, or with stop.
func (w *world) create(owner *testing.T) {
	w.dir, w.bin, w.kops = owner.TempDir(), testprocess.Quorate(w.t), testprocess.Kops(w.t)
	testprocess.Kops(w.t)
	testprocess.Schedule(owner)
	network, release, err := simnet.Reserve()
	w.must(err)
	w.stop = sync.OnceFunc(func() { w.close(); release() })
	owner.Cleanup(w.stop)
	w.listen = fmt.Sprintf("127.%d.255.253:8081", network.Octet)
	w.Running, err = standalone.Simulation{
		Listen: "127.0.0.1:0", Socks: "127.0.0.1:0", Region: "us-east-1", Network: network, Speed: 400,
		Domains: []string{"example.com"}, Buckets: []string{bucket}, Users: []string{userKey},
	}.Start()
	w.must(err)
	w.Region.SetIntercept(w.checkCall)
	w.aws = aws.Config{Region: "us-east-1", BaseEndpoint: &w.URL, Credentials: credentials.NewStaticCredentialsProvider(userKey, "x", "")}
	downloads := kopstest.Downloads()
	w.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + w.dir, "GOGC=400", "QUORATE_LEASE_TIME=4s", "QUORATE_AWS_RATE_LIMIT=0", "QUORATE_PROXY=" + w.Proxy, "QUORATE_MUTANT=" + os.Getenv("QUORATE_MUTANT"),
		"AWS_ENDPOINT_URL=" + w.URL, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=" + userKey, "AWS_SECRET_ACCESS_KEY=x",
		"S3_ENDPOINT=" + w.URL, "S3_REGION=us-east-1", "S3_ACCESS_KEY_ID=kops", "S3_SECRET_ACCESS_KEY=x",
		"KOPS_STATE_STORE=s3://" + bucket, "KOPS_BASE_URL=http://" + downloads + "/1.36.2", "QUORATE_CHECKSUM_HOSTS=" + downloads,
		"GIT_CONFIG_SYSTEM=" + os.DevNull, "GIT_AUTHOR_NAME=Alice", "GIT_AUTHOR_EMAIL=alice@example.com", "GIT_COMMITTER_NAME=Alice", "GIT_COMMITTER_EMAIL=alice@example.com",
	}
	w.mustRun("git", "init", "-q", "--bare", "-b", "main", "origin.git")
	w.mustRun("git", "clone", "-q", "origin.git", "clone")
	w.etcd, err = observer.New(observer.World{Region: w.Region, Network: network, Dial: w.Nodes.DialContext, Cluster: clusterName, Zones: zones, Bucket: bucket})
	w.must(err)
	w.commit("creates the cluster", tree{controlPlaneType: "t3.medium", workerType: "t3.medium", workerMax: 2, drift: "fix"})
	w.startService()
	w.converge()
	w.permanent = w.Region.Inventory()
}

func (w *world) close() {
	if w.service != nil && w.service.Process.Kill() == nil {
		<-w.exited
	}
	if w.etcd != nil {
		w.etcd.Close()
	}
	if w.Running != nil {
		w.Running.Close()
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// tell adds a line to the story.
func (w *world) tell(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.story = append(w.story, fmt.Sprintf("%s %5.1fs  ", time.Now().UTC().Format(time.TimeOnly), time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
}

func (w *world) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	if program == "quorate" {
		program = filepath.Join(w.bin, program)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = w.dir, w.env
	return cmd
}

// run returns what a program prints, and whether it succeeded.
func (w *world) run(program string, args ...string) (string, bool) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), *patience)
	defer cancel()
	output, err := w.command(ctx, program, args...).CombinedOutput()
	if ctx.Err() != nil || crash.Match(output) {
		w.t.Fatalf("%s %s hung or crashed: %v\n%s", program, args, err, output)
	}
	return string(output), err == nil
}

func (w *world) mustRun(program string, args ...string) string {
	w.t.Helper()
	output, ok := w.run(program, args...)
	if !ok {
		w.t.Fatalf("%s %s failed:\n%s", program, args, output)
	}
	return output
}

var crash = regexp.MustCompile(`(?m)^.*(panic:|goroutine \d+ \[|runtime error|ReconcileCrashed).*$`)

func (w *world) startService() {
	log, err := os.OpenFile(filepath.Join(w.dir, "service.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	w.must(err)
	defer log.Close()
	service := w.command(context.Background(), "quorate", "run", "--repo", "origin.git", "--cache-dir", "state", "--listen", w.listen,
		"--poll", "200ms", "--soon", "400ms", "--drift", "@every 1s")
	service.Env = append(slices.Clip(w.env), "AWS_ACCESS_KEY_ID="+serviceKey)
	service.Stdout, service.Stderr = log, log
	service.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	w.must(service.Start())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		service.Wait()
	}()
	w.service, w.exited = service, exited
}

func (w *world) stopService(signal syscall.Signal) {
	w.must(w.service.Process.Signal(signal))
	select {
	case <-w.exited:
	case <-time.After(*patience):
		w.t.Fatalf("the service does not exit on %s", signal)
	}
}

// readLog returns what the service has logged during this seed.
func (w *world) readLog() string {
	file, err := os.Open(filepath.Join(w.dir, "service.log"))
	w.must(err)
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, int64(w.logFrom), math.MaxInt32))
	w.must(err)
	return string(text)
}

func (w *world) head() tree { return w.commits[len(w.commits)-1] }

// commit makes the clone equal to the tree, and pushes it.
func (w *world) commit(what string, next tree, pushFlags ...string) {
	w.t.Helper()
	w.must(os.RemoveAll(filepath.Join(w.dir, "clone/clusters")))
	for name, text := range next.files() {
		name = filepath.Join(w.dir, "clone", name)
		w.must(os.MkdirAll(filepath.Dir(name), 0o700))
		w.must(os.WriteFile(name, []byte(text), 0o600))
	}
	w.mu.Lock()
	if w.frozen = w.frozen && (w.pausedCLI || !next.valid() || next.paused != ""); next.valid() {
		w.candidates = append(w.candidates, next)
	}
	serial := len(w.story) // no two commits are the same, or one would inherit the statuses of the other
	w.mu.Unlock()
	w.commits, w.settled = append(w.commits, next), false
	w.mustRun("git", "-C", "clone", "add", "-A")
	w.mustRun("git", "-C", "clone", "commit", "-q", "--allow-empty", "-m", fmt.Sprintf("%s (%s, %d)", what, w.t.Name(), serial))
	w.mustRun("git", append([]string{"-C", "clone", "push", "-q", "origin", "HEAD:main"}, pushFlags...)...)
	hash := strings.TrimSpace(w.mustRun("git", "-C", "clone", "rev-parse", "HEAD"))
	if !next.allDeleted || !w.wasDeleted {
		w.current = nil
	}
	w.current, w.wasDeleted = append(w.current, hash), next.allDeleted
	w.tell("%s: commit %.10s", what, hash)
}
