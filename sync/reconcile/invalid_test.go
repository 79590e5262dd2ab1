package reconcile_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/topology"
)

// served is a scenario whose reconciles a service asks for, from a Git repository.
type served struct {
	*scenario
	dir string
	// turns are the reconciles that the service asks for; the test runs them.
	turns chan func()

	mu     gosync.Mutex
	posted []commitstatus.Status
}

func (s *served) Post(_ context.Context, status commitstatus.Status) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.posted = append(s.posted, status)
	return nil
}

func (s *served) git(args ...string) string {
	s.Helper()
	out, err := exec.CommandContext(s.Context(), "git", append([]string{"-C", s.dir, "-c", "user.name=Ann", "-c", "user.email=ann@example.com"}, args...)...).CombinedOutput()
	if err != nil {
		s.Fatalf("git %v: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s *served) push(file, text string) (commit string) {
	s.must(os.MkdirAll(filepath.Dir(filepath.Join(s.dir, file)), 0o700))
	s.must(os.WriteFile(filepath.Join(s.dir, file), []byte(text), 0o600))
	s.git("add", ".")
	s.git("commit", "-m", "Change "+file)
	return s.git("rev-parse", "HEAD")
}

// alone is for a service that always leads, shares no slots, has no listener, and knows of no status that is pending.
func alone(cfg sync.LoopConfig) sync.LoopConfig {
	cfg.Slots, cfg.Leads = sync.NewSlots(4), func(context.Context) bool { return true }
	cfg.Pending = func() []commitstatus.Status { return nil }
	cfg.OnTurn, cfg.OnPoll = func() {}, func(error) {}
	cfg.OnHead = func(gitrepo.Commit, map[string]manifests.Unit) {}
	cfg.OnResult = func(schedule.Reason, desired.Cluster, reconcile.Result) {}
	return cfg
}

// serve starts a service that knows nothing of the one before.
func (s *served) serve() (stop func()) {
	repo, err := gitrepo.Open(gitrepo.Config{URL: s.dir, Branch: "main", Dir: s.TempDir()})
	s.must(err)
	stream, err := schedule.New(schedule.Config{Poll: 10 * time.Millisecond, Soon: time.Millisecond, Drift: "@every 1s", DriftJitter: time.Millisecond})
	s.must(err)
	quiet := slog.New(slog.DiscardHandler)
	service := sync.NewLoop(alone(sync.LoopConfig{Repository: repo, Poster: s, Schedule: stream, Log: quiet,
		Promotion: promotion.New(promotion.Config{History: repo, Branch: "main", State: statetest.Document(s, filepath.Join(s.TempDir(), "promotion.json")), Log: quiet}),
		Plan: func(context.Context, desired.Cluster) (reconcile.Planned, error) {
			return reconcile.Planned{}, errors.New("no cluster is deleted here")
		},
		Run: func(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
			result := make(chan reconcile.Result, 1)
			select {
			case s.turns <- func() { s.want, s.commit = c, commit; s.reconcile(); result <- s.last }:
			case <-ctx.Done():
			}
			select {
			case r := <-result:
				return r
			case <-ctx.Done():
				return reconcile.Result{Err: ctx.Err()}
			}
		}}))
	ctx, cancel := context.WithCancel(s.Context())
	var task gosync.WaitGroup
	task.Go(func() { service.Run(ctx) })
	s.Cleanup(task.Wait)
	return func() { cancel(); task.Wait() }
}

// await runs reconciles until something is so, and lets the simulated time pass between them.
func (s *served) await(what string, pass func(), so func() bool) {
	s.Helper()
	for limit := time.After(storyLimit); ; pass() {
		select {
		case turn := <-s.turns:
			if turn(); so() {
				return
			}
		case <-limit:
			s.Fatalf("%s: never; it was said:\n%s", what, strings.Join(s.said, "\n"))
		}
	}
}

func TestATypoInTheMiddleOfARollStrandsNoZoneAndStopsNoRepair(t *testing.T) {
	t.Parallel()
	s := &served{scenario: newScenario(t, small), dir: t.TempDir(), turns: make(chan func())}
	first := s.instanceOf(masterIn("a"))
	s.sim.change(func() { s.sim.budget = true })
	s.git("init", "-b", "main")
	s.push("ha/cluster.yaml", large)
	stop := s.serve()
	s.await("the first node is drained", s.minute, func() bool { return s.tagsOf(first)[topology.TagLeaving] != "" && s.cordoned() > 0 })

	invalid := []string{s.push("ha/cluster.yaml", strings.Replace(large, "cloudProvider: aws", "cloudProvider: [aws", 1))}
	s.await("the service has seen the typo", func() {}, func() bool { return s.want.Policy.Paused != "" })
	s.sim.change(func() { s.sim.budget = false })
	serves := func(zone string) bool {
		instances := s.group(masterIn(zone)).Instances
		return len(instances) == 1 && slices.Equal(s.targets(*instances[0].InstanceId), []string{"healthy"}) && s.sim.members("main") == 3
	}
	s.await("the zone serves again", s.minute, func() bool { return serves("a") })

	stop()
	invalid = append(invalid, s.push("README.md", "Clusters"))
	hung := s.instanceOf(masterIn("a"))
	s.sim.region.KillInstance(hung)
	s.serve()
	s.await("the next service repairs a node", s.minute, func() bool { return serves("a") && s.instanceOf(masterIn("a")) != hung })
	if got := s.versions(masterIn("b"), masterIn("c"), workers); !slices.Equal(got, []string{"1 [1]", "1 [1]", "1 [1 1 1]"}) {
		t.Errorf("the roll went on to %v", got)
	}

	s.push("ha/cluster.yaml", large)
	s.await("the roll is done", s.minute, s.well)
	s.wantQuorum()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, commit := range invalid {
		of := slices.DeleteFunc(slices.Clone(s.posted), func(status commitstatus.Status) bool { return status.Commit != commit })
		if len(of) != 1 || of[0].State != commitstatus.Failure {
			t.Errorf("an invalid commit has the statuses %+v", of)
		}
	}
}
