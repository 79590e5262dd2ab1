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

	"github.com/quorate/quorate/desired"
	quoratesync "github.com/quorate/quorate/sync"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sync/reconcile"
)

const (
	// speed is the pace of simulated time: a minute passes in a second, so that the members' own time, which is real,
	// keeps its proportion.
	speed = 60
	// buildLimit is when a world counts as stuck, in simulated time.
	buildLimit = 3 * time.Hour

	reconcilePause      = 150 * time.Millisecond
	heartbeat, election = 100 * time.Millisecond, 500 * time.Millisecond
)

// What the manifests describe.
const (
	region      = "us-east-1"
	clusterName = "ha.example.com"
	bucket      = "state.example.com"
)

// seldomWatched keeps the runtime's own watchman from waking with each system call of a member, and has him look 100 times
// a second instead: that is a fifth of what a member at rest costs. He does so to be in time for a trace, which is due in
// eleven days.
const seldomWatched = "GODEBUG=schedtrace=1000000000"

// everyMember has a letter for each member that there can be.
const everyMember = "abcde"

// Stage is a simulated world, which may outlive a day.
type Stage struct {
	Region *awssim.Region
	// Nodes also lead to members of etcd by their names.
	Nodes *kopsnode.Nodes

	dir      string
	kops     Kops
	asked    *rendering.Renderer // by this process
	git      *gitHost
	clock    *clock
	network  simnet.Network
	hazards  *hazards
	observer *observer.Observer
	url      string // of the region
	closers  []func()

	// What was built, and how many days it has seen.
	masters     string
	machineType string
	days        int
}

// NewStage sets up a region with a hosted zone and a state store, in which nothing is.
func NewStage(k Kops) (*Stage, error) {
	dir, err := os.MkdirTemp("", "quorate-chaos-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	s := &Stage{dir: dir, kops: k, asked: k.renderer()}
	s.closers = append(s.closers, func() { _ = os.RemoveAll(dir) })
	if err := s.furnish(); err != nil {
		s.Close()
		return nil, fmt.Errorf("set the stage: %w", err)
	}
	return s, nil
}

func (s *Stage) furnish() (err error) {
	if s.git, err = newGitHost(context.Background(), s.dir); err != nil {
		return err
	}
	if s.clock, err = newClock(s.time(), speed); err != nil {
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
		Network: network, Speed: speed, Heartbeat: heartbeat, Election: election, Program: s.kops.Member, Environ: []string{seldomWatched},
	}); err != nil {
		return err
	}
	s.closers = append(s.closers, s.Nodes.Close)
	s.hazards = newHazards(s.clock, s.Nodes.Boot)
	// All regions begin with the same ids, so that kops is asked the same in each.
	s.Region = awssim.New(awssim.Config{Clock: s.clock, Dir: filepath.Join(s.dir, "volumes"), Network: network, Boot: s.hazards.boot, Zones: zonesOf(everyMember), Seed: 1})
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
		Region: s.Region, Network: network, Dial: s.Nodes.DialContext, Cluster: clusterName, Zones: zonesOf(everyMember), Bucket: bucket, Steady: s.clock.steady, Wait: s.clock.wait,
	})
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.observer.Close)
	return nil
}

// Close takes everything down, the last first.
func (s *Stage) Close() {
	for _, end := range slices.Backward(s.closers) {
		end()
	}
}

// RoundTrip hands a request to the region without a socket in between.
func (s *Stage) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body == nil {
		request.Body = http.NoBody // what a server makes of it
	}
	recorder := httptest.NewRecorder()
	s.Region.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

// anything is the guard of who needs no lease.
func anything(context.Context, string) error { return nil }

// Clients are AWS clients that no fault of calls hits.
func (s *Stage) Clients(ctx context.Context) (awsapi.Clients, error) {
	return awsapi.Load(ctx, awsapi.Options{
		Region: region, HTTP: &http.Client{Transport: s}, MaxBackoff: time.Millisecond,
		Guard: anything, External: true,
	})
}

// openSession is an operator in this process, whom no fault of calls hits. nodes is nil without a Kubernetes API.
func (s *Stage) openSession(ctx context.Context, text string, nodes apply.Nodes) (*quoratesync.Session, desired.Cluster, error) {
	c, err := build([]byte(text))
	if err != nil {
		return nil, c, err
	}
	env := s.kops.environment(s.asked, s.Nodes.DialContext, s.clock.Now)
	env.HTTP, env.MaxBackoff, env.Kubernetes = &http.Client{Transport: s}, time.Millisecond, func() apply.Nodes { return nodes }
	session, err := openSession(ctx, c, env, quoratesync.Listeners{})
	return session, c, err
}

// Reconcile runs one reconcile of a manifest.
func (s *Stage) Reconcile(ctx context.Context, text string) (reconcile.Result, error) {
	session, c, err := s.openSession(ctx, text, nil)
	if err != nil {
		return reconcile.Result{}, err
	}
	r := session.Reconcile(ctx, c, c.Digest, committed{})
	return r, errors.Join(r.Err, session.Close(ctx))
}

// Build reconciles until the region is what the manifest says.
func (s *Stage) Build(ctx context.Context, text string) error {
	session, c, err := s.openSession(ctx, text, nil)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	for end, last := s.clock.Now().Add(buildLimit), ""; ; {
		r := session.Reconcile(ctx, c, c.Digest, committed{})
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

// commit makes a manifest what the services see.
func (s *Stage) commit(text string) error {
	_, err := s.git.commit(context.Background(), manifestFile, text)
	return err
}

func (s *Stage) time() string { return filepath.Join(s.dir, "time") }

// Members are the ids of those members that have a vote, follow their leader and have caught up, by etcd cluster and name.
func (s *Stage) Members(ctx context.Context) map[string]map[string]uint64 {
	all := map[string]map[string]uint64{}
	for etcd, l := range s.observer.Look(ctx) {
		all[etcd] = map[string]uint64{}
		for _, name := range l.Serving() {
			all[etcd][name] = l[name].ID
		}
	}
	return all
}

// Write has a client write to the main etcd without a break. Its end counts the writes that were acknowledged, and
// tells what became of them that must not be.
func (s *Stage) Write(ctx context.Context) (end func() (acknowledged int, err error)) {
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
