package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	quoratesync "github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos/observer"
)

const (
	// speed is how much faster simulated time runs than real time. At one minute per second, the timing of the etcd members,
	// which use real time, stays in proportion.
	speed = 60
	// buildTimeout is how long building a cluster may take, in simulated time.
	buildTimeout = 3 * time.Hour

	reconcilePause      = 150 * time.Millisecond
	heartbeat, election = 100 * time.Millisecond, 500 * time.Millisecond
)

// The names that the manifests use.
const (
	region      = "us-east-1"
	clusterName = "ha.example.com"
	bucket      = "state.example.com"
)

// allMembers has one letter for each possible etcd member.
const allMembers = "abcde"

// Stage is a simulated region with real etcd members. Several runs can use it, one after another.
type Stage struct {
	Region *awssim.Region
	// Nodes can also dial etcd members by name.
	Nodes *kopsnode.Nodes

	dir        string
	kops       Kops
	renderer   *rendering.Renderer // for sessions in this process
	git        *gitHost
	clock      *clock
	network    simnet.Network
	hostFaults *hostFaults
	observer   *observer.Observer
	url        string // of the region
	closers    []func()

	// The current control plane, and the number of runs so far.
	memberLetters string
	machineType   string
	runs          int
}

// NewStage creates a region with a hosted zone and an empty state store.
func NewStage(k Kops) (*Stage, error) {
	dir, err := os.MkdirTemp("", "quorate-chaos-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	s := &Stage{dir: dir, kops: k, renderer: k.renderer()}
	s.closers = append(s.closers, func() { _ = os.RemoveAll(dir) })
	if err := s.setUp(); err != nil {
		s.Close()
		return nil, fmt.Errorf("set the stage: %w", err)
	}
	return s, nil
}

func (s *Stage) setUp() (err error) {
	if s.git, err = newGitHost(context.Background(), s.dir); err != nil {
		return err
	}
	if s.clock, err = newClock(s.clockFile(), speed); err != nil {
		return err
	}
	s.closers = append(s.closers, s.clock.close)
	network, release, err := simnet.Reserve()
	if err != nil {
		return err
	}
	s.network = network
	s.closers = append(s.closers, release)
	if s.Nodes, err = kopsnode.New(kopsnode.Config{
		Network: network, Speed: speed, Heartbeat: heartbeat, Election: election, Program: s.kops.Member, Environ: []string{kopsnode.ReduceSysmonWakeups},
	}); err != nil {
		return err
	}
	s.closers = append(s.closers, s.Nodes.Close)
	s.hostFaults = newHostFaults(s.clock, s.Nodes.Boot)
	// A fixed seed gives every region the same resource IDs, so that kops gets the same input and its output can be cached.
	s.Region = awssim.New(awssim.Config{Clock: s.clock, Dir: filepath.Join(s.dir, "volumes"), Network: network, Boot: s.hostFaults.boot, Zones: zonesOf(allMembers), Seed: 1})
	s.closers = append(s.closers, s.Region.Close)
	s.Region.SetTraits(awssim.UsualDelays)
	if err := s.Region.AddHostedZone("example.com"); err != nil {
		return err
	}
	s.Region.AddBucket(bucket)
	url, stop, err := s.Region.Listen("127.0.0.1:0")
	if err != nil {
		return err
	}
	s.url = url
	s.closers = append(s.closers, stop)
	s.observer, err = observer.New(observer.World{
		Region: s.Region, Network: network, Dial: s.Nodes.DialContext, Cluster: clusterName, Zones: zonesOf(allMembers), Bucket: bucket, Steady: s.clock.isSteady, Wait: s.clock.wait,
	})
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.observer.Close)
	return nil
}

// Close releases everything, in reverse order of creation.
func (s *Stage) Close() {
	for _, end := range slices.Backward(s.closers) {
		end()
	}
}

// RoundTrip sends a request to the region in process, without a socket.
func (s *Stage) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body == nil {
		request.Body = http.NoBody // as net/http's server does
	}
	recorder := httptest.NewRecorder()
	s.Region.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

// allowAll is the guard for clients that need no lease.
func allowAll(context.Context, string) error { return nil }

// Clients returns AWS clients whose calls are exempt from injected faults.
func (s *Stage) Clients(ctx context.Context) (awsapi.Clients, error) {
	return awsapi.Load(ctx, awsapi.Options{
		Region: region, HTTP: &http.Client{Transport: s}, MaxBackoff: time.Millisecond,
		Guard: allowAll, External: true,
	})
}

// openSession opens a session in this process, as quorate apply does. Its calls are exempt from injected faults. nodes is nil
// if there is no Kubernetes API.
func (s *Stage) openSession(ctx context.Context, text string, nodes *kubeclient.Cluster) (*quoratesync.Session, desired.Cluster, error) {
	c, err := buildCluster([]byte(text))
	if err != nil {
		return nil, c, err
	}
	env := s.kops.environment(s.renderer, s.Nodes.DialContext, s.clock.Now)
	env.HTTP, env.MaxBackoff, env.Kubernetes = &http.Client{Transport: s}, time.Millisecond, func(string) *kubeclient.Cluster { return nodes }
	session, err := openSession(ctx, c, env, quoratesync.Listeners{})
	return session, c, err
}

// Reconcile runs one reconcile of a manifest.
func (s *Stage) Reconcile(ctx context.Context, text string) (reconcile.Result, error) {
	session, c, err := s.openSession(ctx, text, nil)
	if err != nil {
		return reconcile.Result{}, err
	}
	r := session.Reconcile(ctx, c, c.Digest, committedSource{})
	return r, errors.Join(r.Err, session.Close(ctx))
}

// Build reconciles until the region matches the manifest.
func (s *Stage) Build(ctx context.Context, text string) error {
	session, c, err := s.openSession(ctx, text, nil)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	for end, last := s.clock.Now().Add(buildTimeout), ""; ; {
		r := session.Reconcile(ctx, c, c.Digest, committedSource{})
		switch {
		case ctx.Err() != nil || s.clock.Now().After(end):
			return fmt.Errorf("the region does not become what the manifest says: %s", last)
		case r.Err != nil:
			return fmt.Errorf("build the cluster: %w", r.Err)
		case r.Status.Converged:
			return nil
		case r.Report.State() == apply.Failed:
			return fmt.Errorf("build the cluster: %s", r.Report.Reason())
		}
		last = r.Report.Reason()
		wait(ctx, reconcilePause)
	}
}

// commit commits a manifest to the repository that the services poll.
func (s *Stage) commit(text string) error {
	_, err := s.git.commit(context.Background(), manifestFile, text)
	return err
}

func (s *Stage) clockFile() string { return filepath.Join(s.dir, "time") }

// StartWriter starts a client that keeps writing to the main etcd cluster. The returned function stops the client, and returns the
// number of acknowledged writes. It returns an error if any of them was lost.
func (s *Stage) StartWriter(ctx context.Context) (end func() (acknowledged int, err error)) {
	w := s.observer.Writer()
	writing, stop := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() { w.Run(writing) })
	return func() (int, error) {
		stop()
		done.Wait()
		acknowledged, lost, err := w.Audit(ctx)
		if err == nil && lost > 0 {
			err = fmt.Errorf("%d writes were lost", lost)
		}
		return acknowledged, err
	}
}
