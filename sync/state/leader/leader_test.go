package leader

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/test/framework/statetest"
)

var errBroken = errors.New("broken")

// An election is a group of services that share a bucket.
type election struct {
	t      *testing.T
	bucket statetest.Bucket

	mu       sync.Mutex
	services []*service
	// terms has the name of each leader, in order.
	terms []string
}

// A service does what sync.Service does with an Elector.
type service struct {
	*Elector
	kopsstore.Notes
	name string
	stop func()
	term atomic.Pointer[Term]
	// broken has the dependencies that fail for this service: "git", "aws", "s3", or "state" (all of S3 except the lease).
	broken sync.Map
	// storeWarnings counts the log lines about an unusable state store.
	storeWarnings  atomic.Int32
	failsForLeader atomic.Pointer[[]string]
}

// Write receives the service's log.
func (s *service) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "cannot use the state store") {
		s.storeWarnings.Add(1)
	}
	return len(line), nil
}

func (s *service) failure(dependency string) error {
	if _, broken := s.broken.Load(dependency); broken {
		return errBroken
	}
	return nil
}

func (s *service) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := s.s3Failure(key); err != nil {
		return nil, "", err
	}
	return s.Notes.Get(ctx, key)
}

func (s *service) Put(ctx context.Context, key string, data []byte, etag string) (string, error) {
	if err := s.s3Failure(key); err != nil {
		return "", err
	}
	return s.Notes.Put(ctx, key, data, etag)
}

func (s *service) s3Failure(key string) error {
	if strings.HasSuffix(key, "/leader.json") {
		return s.failure("s3")
	}
	return errors.Join(s.failure("s3"), s.failure("state"))
}

func (s *service) check(context.Context) map[string]error {
	return map[string]error{"git": s.failure("git"), "aws": s.failure("aws")}
}

func (s *service) onCheck(_ map[string]error, failsForLeader []string) {
	s.failsForLeader.Store(&failsForLeader)
}

func (e *election) start(name, dir string, broken ...string) *service {
	s := &service{name: name, Notes: &e.bucket}
	for _, dependency := range broken {
		s.broken.Store(dependency, true)
	}
	s.Elector = New(Config{
		Identity: lease.Holder{Host: name}, LeaseTime: lease.DefaultDuration, Now: time.Now, StateDir: dir, OnStandby: func(string) {}, Log: slog.New(slog.NewTextHandler(s, nil)),
		Open: func(context.Context, Location) (kopsstore.Notes, error) { return s, nil },
	})
	candidacy := Candidacy{Source: "repo", Check: s.check, OnCheck: s.onCheck, Locations: func(context.Context) (map[string]Location, error) {
		if err := s.failure("git"); err != nil {
			return map[string]Location{}, err
		}
		return map[string]Location{"s3://state": {Cluster: "a", ConfigBase: "s3://state/a"}}, nil
	}}
	ctx, cancel := context.WithCancel(e.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for term := s.Await(ctx, candidacy); term != nil; term = s.Await(ctx, candidacy) {
			e.runTerm(s, term)
			term.End(ctx)
		}
	})
	s.stop = func() { cancel(); running.Wait() }
	e.t.Cleanup(s.stop)
	e.mu.Lock()
	e.services = append(e.services, s)
	e.mu.Unlock()
	time.Sleep(time.Second)
	return s
}

func (e *election) runTerm(s *service, term *Term) {
	if _, err := term.State.Open("doc.json"); err != nil {
		term.Resign(err)
		return
	}
	if term.lease != nil {
		e.mu.Lock()
		e.terms = append(e.terms, s.name)
		e.mu.Unlock()
	}
	s.term.Store(term)
	defer s.term.Store(nil)
	term.Monitor(s.check)
	for s.IsActive(term.Context) && clock.Sleep(term.Context, time.Second) {
		e.checkOneWriter()
	}
}

func (e *election) checkOneWriter() {
	e.mu.Lock()
	defer e.mu.Unlock()
	var writers []string
	for _, s := range e.services {
		if held, err := s.Lease(); err == nil && time.Now().Before(held.Deadline()) {
			writers = append(writers, s.name)
		}
	}
	if len(writers) > 1 {
		e.t.Errorf("services %v may write at the same time, want at most one", writers)
	}
}

// expectTerms advances the clock by an hour, and checks the leaders of all terms so far. Only the last may still post.
func (e *election) expectTerms(terms ...string) {
	e.t.Helper()
	time.Sleep(time.Hour)
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Equal(e.terms, terms) {
		e.t.Fatalf("terms: %v, want %v", e.terms, terms)
	}
	for _, s := range e.services {
		if s.term.Load() != nil && s.MayPost(e.t.Context()) && s.name != terms[len(terms)-1] {
			e.t.Errorf("%s may still post, but is not the last leader", s.name)
		}
	}
}

func runElection(t *testing.T, test func(t *testing.T, e *election)) {
	synctest.Test(t, func(t *testing.T) { test(t, &election{t: t}) })
}

func TestStandbyTakesOverWithTheLeadersState(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		a, b := e.start("a", t.TempDir()), e.start("b", t.TempDir())
		e.expectTerms("a")
		old, _ := a.term.Load().State.Open("doc.json")
		if err := errors.Join(old.Save("approved"), old.Flush()); err != nil {
			t.Fatal(err)
		}
		a.broken.Store("s3", true) // to the standby, this is the same as kill -9
		time.Sleep(30 * time.Second)
		if b.term.Load() == nil {
			t.Fatal("the standby has not taken over after 30 s")
		}
		a.broken.Clear()
		if err := errors.Join(old.Save("overwritten"), old.Flush()); err == nil {
			t.Error("the deposed leader's write succeeded, want an error")
		}
		e.expectTerms("a", "b")
		b.stop()
		e.expectTerms("a", "b", "a")
		doc, err := a.term.Load().State.Open("doc.json")
		if err != nil {
			t.Fatal(err)
		}
		var got string
		if state.Load(doc, &got); got != "approved" {
			t.Errorf("state = %q, want the first leader's document", got)
		}
	})
}

func TestLeaderResignsOnlyForABetterStandby(t *testing.T) {
	for name, c := range map[string]struct {
		broken map[string][]string
		want   []string
	}{
		"the leader lost Git":           {map[string][]string{"a": {"git"}, "b": nil}, []string{"a", "b"}},
		"the leader lost AWS":           {map[string][]string{"a": {"aws"}, "b": nil}, []string{"a", "b"}},
		"the leader lost S3":            {map[string][]string{"a": {"s3"}, "b": nil}, []string{"a", "b"}},
		"the leader lost its documents": {map[string][]string{"a": {"state"}, "b": nil}, []string{"a", "b"}},
		"Git is down for all":           {map[string][]string{"a": {"git"}, "b": {"git"}}, []string{"a"}},
		"each has its own fault":        {map[string][]string{"a": {"git"}, "b": {"aws"}}, []string{"a"}},
		"the standby has fewer faults":  {map[string][]string{"a": {"git", "aws"}, "b": {"git"}}, []string{"a", "b"}},
		"only one standby can work":     {map[string][]string{"a": {"aws"}, "b": {"aws"}, "c": nil}, []string{"a", "c"}},
		"there is no standby":           {map[string][]string{"a": {"git", "aws", "s3"}}, []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			runElection(t, func(t *testing.T, e *election) {
				for _, name := range slices.Sorted(maps.Keys(c.broken)) {
					e.start(name, t.TempDir())
				}
				e.expectTerms("a")
				for _, s := range e.services {
					for _, dependency := range c.broken[s.name] {
						s.broken.Store(dependency, true)
					}
				}
				e.expectTerms(c.want...)
				for _, s := range e.services {
					s.broken.Clear()
				}
				e.expectTerms(c.want...)
			})
		})
	}
}

func TestShortLeaderOutageCausesNoFailover(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		a := e.start("a", t.TempDir())
		e.start("b", t.TempDir())
		for range 10 {
			a.broken.Store("git", true)
			time.Sleep(15 * time.Second)
			a.broken.Clear()
			time.Sleep(25 * time.Second)
		}
		e.expectTerms("a")
	})
}

func TestALeaderWarnsOnceOfAnOutageOfS3(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		a := e.start("a", t.TempDir())
		e.expectTerms("a")
		a.broken.Store("s3", true)
		e.expectTerms("a")
		if n := a.storeWarnings.Load(); n != 1 {
			t.Errorf("got %d warnings, want 1", n)
		}
	})
}

func TestOneServiceLeadsAfterAnOutageOfS3(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		a, b := e.start("a", t.TempDir()), e.start("b", t.TempDir())
		e.expectTerms("a")
		a.broken.Store("s3", true)
		b.broken.Store("s3", true)
		e.expectTerms("a")
		a.broken.Clear()
		e.expectTerms("a", "a")
		b.broken.Clear()
		e.expectTerms("a", "a")
	})
}

func TestClustersAreMonitoredWhileS3IsDownForAll(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		e.start("a", t.TempDir())
		e.start("b", t.TempDir())
		e.expectTerms("a")
		for _, s := range e.services {
			s.broken.Store("s3", true)
		}
		time.Sleep(90 * time.Second)
		for _, s := range e.services { // each must assume that the other is dead
			if s.term.Load() == nil || s.IsDeposed(t.Context()) {
				t.Errorf("%s neither monitors nor notifies", s.name)
			}
			if s.MayPost(t.Context()) {
				t.Errorf("%s may replace the statuses of a leader that it cannot see", s.name)
			}
		}
	})
}

func TestAReplicaThatNeverSawTheLeasePostsNothing(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		e.start("leader", t.TempDir())
		blind := e.start("blind", t.TempDir(), "s3")

		e.expectTerms("leader")
		if !blind.OnlyMonitors() {
			t.Error("the replica does not monitor the clusters, so no one might be notified")
		}
	})
}

func TestAStandbyLearnsWhatFailsForTheLeaderToo(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		leader := e.start("leader", t.TempDir(), "aws")
		standby := e.start("standby", t.TempDir(), "aws")
		standby.broken.Store("git", true)

		e.expectTerms("leader")
		if got := *standby.failsForLeader.Load(); !slices.Equal(got, []string{"aws"}) {
			t.Errorf("the standby has learned %q, want only aws", got)
		}

		leader.broken.Clear()
		e.expectTerms("leader")
		if got := *standby.failsForLeader.Load(); len(got) > 0 {
			t.Errorf("after the leader's recovery, the standby has learned %q, want nothing", got)
		}
	})
}

func TestRestartFindsTheLeaseWithoutGit(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		dir := t.TempDir()
		e.start("first", dir).stop()
		e.start("second", dir, "git")
		e.expectTerms("first", "second")
	})
}

func TestNothingIsConfirmedWhileTheLeaderIsUnknown(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		a := e.start("a", t.TempDir(), "s3")
		if _, err := a.Lease(); err == nil || !errors.Is(a.term.Load().State.Flush(), errBroken) {
			t.Errorf("want both Lease and Flush to fail while the leader is unknown; Lease returned %v", err)
		}
		a.broken.Clear()
		e.expectTerms("a")
	})
}

func TestLeaderStopsWhenItsStateWasTakenOver(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		term := e.start("a", t.TempDir()).term.Load()
		doc, _ := term.State.Open("doc.json")
		err := state.Update(t.Context(), term.store, "doc.json", func(d *map[string]any) error {
			(*d)["term"] = "another"
			return nil
		})
		if err := errors.Join(err, doc.Save("late")); err != nil {
			t.Fatal(err)
		}
		e.expectTerms("a", "a")
	})
}

// In an upgrade, the leader's successor starts within a second, and may have a wrong token.
func TestANewProcessLeavesAReleasedLeaseToTheStandby(t *testing.T) {
	runElection(t, func(t *testing.T, e *election) {
		dir := t.TempDir()
		old := e.start("old", dir)
		e.start("standby", t.TempDir())
		e.expectTerms("old")

		old.stop()
		e.start("upgraded", dir, "git")

		e.expectTerms("old", "standby")
	})
}
