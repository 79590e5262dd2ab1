package sync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// fakeBranch is an in-memory repository with one branch.
type fakeBranch struct {
	manifests.Repository
	// rules is the content of quorate.yaml in all commits, if any.
	rules string

	mu      sync.Mutex
	commits map[string]map[string]string // commit → unit path → manifest
	head    gitrepo.Commit
	err     error
}

func (b *fakeBranch) push(hash string, units map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.commits == nil {
		b.commits = map[string]map[string]string{}
	}
	hash = strings.Repeat(hash, 40)
	b.commits[hash] = units
	b.head = gitrepo.Commit{Hash: hash, Previous: b.head.Hash}
}

func (b *fakeBranch) Head(context.Context) (gitrepo.Commit, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.head, b.err
}

func (b *fakeBranch) Units(commit, _ string) (layout.Listing, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var listing layout.Listing
	for path, manifest := range b.commits[commit] {
		listing.Units = append(listing.Units, layout.Unit{Path: path, TreeHash: path + manifest, Files: []layout.File{{Path: path + "/cluster.yaml", Data: []byte(manifest)}}})
	}
	return listing, nil
}

func (b *fakeBranch) File(string, string) ([]byte, error) {
	if b.rules == "" {
		return nil, fs.ErrNotExist
	}
	return []byte(b.rules), nil
}

// IsDescendant always reports true, as if the branch were never rewritten.
func (*fakeBranch) IsDescendant(string, string) (bool, error) { return true, nil }

// fakePoster records commit statuses.
type fakePoster struct {
	mu     sync.Mutex
	posted []commitstatus.Status
}

func (p *fakePoster) Post(_ context.Context, s commitstatus.Status) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.First && s.Context == "quorate/apply" && slices.ContainsFunc(p.posted, func(o commitstatus.Status) bool { return o.Commit == s.Commit && o.Context == s.Context }) {
		return nil // like commitstatus.Sender
	}
	p.posted = append(p.posted, s)
	return nil
}

// last returns the most recent status with the given context.
func (p *fakePoster) last(name string) commitstatus.Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range slices.Backward(p.posted) {
		if s.Context == name {
			return s
		}
	}
	return commitstatus.Status{}
}

// testEnv holds the fake surroundings of the loop.
type testEnv struct {
	branch fakeBranch
	poster fakePoster

	mu   sync.Mutex
	runs []string
	// results overrides the result of a cluster's reconciles. By default a cluster is up to date.
	results map[string]func() reconcile.Result
	// planned is what plan returns for every cluster.
	planned planning.Planned
	stop    context.CancelFunc
	auditor audit.Recorder
	// stateDir is kept across restarts.
	stateDir string
}

func startLoop(t *testing.T, env *testEnv) {
	t.Helper()
	intervals := schedule.Config{Poll: 30 * time.Second, WaitInterval: 5 * time.Second, Drift: "@every 10m", FirstRetry: 10 * time.Second, Rand: func() float64 { return 0 }}
	term := openFakeTerm(t, Config{Schedule: intervals}, env.fakes(t))

	ctx, stop := context.WithCancel(t.Context())
	env.stop = stop
	go term.loop(ctx)
	t.Cleanup(func() { stop(); synctest.Wait() })
}

func (env *testEnv) fakes(t *testing.T) fakes {
	if env.stateDir == "" {
		env.stateDir = t.TempDir()
	}
	return fakes{
		session:    statetest.Session(t, env.stateDir),
		repository: &env.branch,
		poster:     &env.poster,
		posted:     &env.poster,
		auditor:    env.auditor,
		run:        env.run,
		plan:       env.plan,
	}
}

func (env *testEnv) run(_ context.Context, req reconcile.Request) reconcile.Result {
	c := req.Cluster
	env.mu.Lock()
	defer env.mu.Unlock()
	if req.Skip != nil {
		env.runs = append(env.runs, "repair "+c.Name)
		return reconcile.Result{Err: req.Skip}
	}
	env.runs = append(env.runs, req.Commit[:1]+" "+c.Name)
	if result := env.results[c.Name]; result != nil {
		got := result()
		if got.Status.Sync != "" {
			return got
		}
		return built(got)
	}
	return built(reconcile.Result{Planned: planning.Planned{Cluster: c}})
}

// takeRuns returns the reconciles since the last call, sorted.
func (env *testEnv) takeRuns() []string {
	env.mu.Lock()
	defer env.mu.Unlock()
	runs := env.runs
	env.runs = nil
	slices.Sort(runs)
	return runs
}

// manifestNamed returns the HA example manifest with the given cluster name.
func manifestNamed(name string) string {
	return strings.ReplaceAll(string(examples.HA), "ha.example.com", name)
}

// expectRunsAfter advances the clock by d, and checks which reconciles ran since the last check.
func expectRunsAfter(t *testing.T, env *testEnv, d time.Duration, want ...string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if d := cmp.Diff(want, env.takeRuns()); d != "" {
		t.Errorf("reconciles (-want +got):\n%s", d)
	}
}

// newReason returns a condition with the given text. Texts that differ only in their digits count as the same reason.
func newReason(text string) condition.Condition {
	c := condition.Of(condition.RequestFailed, "why", text).WithActor(condition.AWS)
	c.About = strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
	return c
}

func waitingResult(reason string) func() reconcile.Result {
	return func() reconcile.Result {
		return reconcile.Result{Report: apply.Report{NotReady: []condition.Condition{newReason(reason)}}}
	}
}

func TestOnlyClustersWithChangedManifestsAreReconciled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com", "a two.example.com")
		expectRunsAfter(t, env, time.Minute)

		env.branch.push("b", map[string]string{"one": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com") + "# edited\n"})
		expectRunsAfter(t, env, time.Minute, "b two.example.com")
		if got := env.poster.last("quorate/apply/two.example.com"); got.State != commitstatus.Success || got.Commit[:1] != "b" {
			t.Errorf("status of the edited cluster = %+v, want success on commit b", got)
		}
	})
}

// At startup, the service must not overwrite the statuses of the head commit. If the branch returns to that commit later, the
// old statuses are stale and are replaced.
func TestStartupDoesNotOverwriteExistingStatuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		one := map[string]string{"one": manifestNamed("one.example.com")}
		env.branch.push("a", one)
		startLoop(t, env)
		expectRunsAfter(t, env, time.Minute, "a one.example.com")
		env.branch.push("b", map[string]string{"one": manifestNamed("one.example.com") + "# edited\n"})
		expectRunsAfter(t, env, time.Minute, "b one.example.com")
		env.branch.push("a", one)
		expectRunsAfter(t, env, time.Minute, "a one.example.com")
		var observing []string
		for _, s := range env.poster.posted {
			if s.Description == "observing AWS" {
				observing = append(observing, fmt.Sprintf("%s first=%t", s.Commit[:1], s.First))
			}
		}
		if d := cmp.Diff([]string{"a first=true", "b first=false", "a first=false"}, observing); d != "" {
			t.Error(d)
		}
	})
}

// The failure is posted once the group has recovered on the old template. The cluster is then not retried.
func TestAHaltedRollIsAFailureUntilTheNextCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		halted := apply.Report{Halts: []apply.Halt{{IsFinal: true}}, Repairs: []apply.Repair{{Remediation: action.Remediation{Verb: action.VerbWait, Reason: newReason("halted: zone a").WithActor(condition.Author)}}}}
		rollingBack := halted
		rollingBack.Repairs = []apply.Repair{{Remediation: action.Remediation{Verb: action.VerbTerminate, Reason: newReason("halted: going back").WithActor(condition.Service)}, Acted: true}}
		reports := []apply.Report{rollingBack, rollingBack, halted, halted, halted}
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			r := reports[0]
			reports = reports[1:]
			return reconcile.Result{Report: r}
		}}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, 3*time.Second, "a one.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || got.Description != "waiting: halted: going back [RequestFailed]" {
			t.Errorf("status during the rollback = %+v, want pending", got)
		}
		expectRunsAfter(t, env, time.Minute, "a one.example.com", "a one.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || got.Description != "halted: zone a [RequestFailed]" {
			t.Errorf("status after the rollback = %+v, want a failure", got)
		}
	})
}

func TestWaitingClusterIsRequeuedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": waitingResult("zone us-east-1a is in progress")}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, 11*time.Second, "a one.example.com", "a one.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || !strings.Contains(got.Description, "zone us-east-1a is in progress") {
			t.Errorf("status = %+v, want pending with the wait reason", got)
		}
	})
}

// The waiting time keeps counting while only the numbers in the reason change. It restarts when the words change.
func TestStatusShowsHowLongAClusterHasWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behind, zone := 9000, "b"
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			behind -= 100
			return waitingResult(fmt.Sprintf("etcd main in us-east-1%s is %d entries behind", zone, behind))()
		}}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		description := func() string { return env.poster.last("quorate/apply/one.example.com").Description }
		time.Sleep(time.Second)
		if got := description(); !strings.HasPrefix(got, "waiting: ") {
			t.Errorf("description after 1 s = %q, want no waiting time", got)
		}
		time.Sleep(47 * time.Second)
		if got := description(); !strings.HasPrefix(got, "waiting 40 s: ") {
			t.Errorf("description after 48 s = %q, want a waiting time of 40 s", got)
		}
		env.mu.Lock()
		zone = "c"
		env.mu.Unlock()
		time.Sleep(6 * time.Second)
		if got := description(); !strings.HasPrefix(got, "waiting: ") || !strings.Contains(got, "us-east-1c") {
			t.Errorf("description after the reason changed = %q, want us-east-1c and no waiting time", got)
		}
	})
}

func TestClusterWaitsWhileAnotherProcessHoldsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := &lease.HeldError{Record: lease.Record{ID: "7", Holder: lease.Holder{Service: "quorate run", Host: "b", Process: 7}}}
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Err: held} }}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, 6*time.Second, "a one.example.com", "a one.example.com")
		want := "waiting: " + held.Error() + " [LeaseHeld]"
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || got.Description != want {
			t.Errorf("status = %+v, want pending with LeaseHeld", got)
		}
	})
}

func TestFailingClusterIsRetriedWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Err: errors.New("no route to AWS")} }}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, 9*time.Second, "a one.example.com")
		expectRunsAfter(t, env, 6*time.Second, "a one.example.com")  // first retry, after 10 s
		expectRunsAfter(t, env, 10*time.Second)                      // second retry not due yet
		expectRunsAfter(t, env, 10*time.Second, "a one.example.com") // second retry, 20 s after the first
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Error {
			t.Errorf("status = %+v, want an error", got)
		}
	})
}

func TestDriftIsCheckedOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Minute, "a one.example.com")
		expectRunsAfter(t, env, 11*time.Minute, "a one.example.com")
	})
}

func TestRemovedManifestIsReportedAndDestroysNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com", "a two.example.com")
		env.branch.push("b", map[string]string{"two": manifestNamed("two.example.com")})
		expectRunsAfter(t, env, time.Minute)
		got := env.poster.last("quorate/apply/one.example.com")
		if got.Commit[:1] != "b" || got.State != commitstatus.Failure || !strings.Contains(got.Description, "nothing is destroyed") {
			t.Errorf("status = %+v, want a failure on commit b that says that nothing is destroyed", got)
		}
		expectRunsAfter(t, env, 11*time.Minute, "b two.example.com") // the drift check covers only the remaining cluster
	})
}

func TestManifestRemovedWhileTheServiceWasDownIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		env.branch.push("b", map[string]string{"two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "b two.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure {
			t.Errorf("status = %+v, want a failure", got)
		}
	})
}

func TestTwoManifestsOfOneClusterAreBothRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com"), "copy": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a two.example.com")
		for _, unit := range []string{"one", "copy"} {
			got := env.poster.last("quorate/manifests/" + unit)
			if got.State != commitstatus.Failure || !strings.Contains(got.Description, "copy and one") {
				t.Errorf("status of %s = %+v, want a failure that names both folders", unit, got)
			}
		}
		env.branch.push("b", map[string]string{"one": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com")})
		expectRunsAfter(t, env, time.Minute, "b one.example.com")
		if got := env.poster.last("quorate/manifests/one"); got.State != commitstatus.Success {
			t.Errorf("status after the copy was removed = %+v, want success", got)
		}
	})
}

func TestABrokenManifestStopsOnlyItsOwnCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": "kind: [", "two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a two.example.com")
		if got := env.poster.last("quorate/manifests/one"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "one/cluster.yaml:2") {
			t.Errorf("status = %+v, want a failure with the file and line", got)
		}
	})
}

func TestDuplicateOfAnAcceptedManifestFailsOnlyTheDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env, valid := &testEnv{}, manifestNamed("one.example.com")
		env.branch.push("a", map[string]string{"one": valid})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com")
		env.branch.push("b", map[string]string{"one": valid, "copy": valid})
		expectRunsAfter(t, env, time.Minute)
		if s := env.poster.last("quorate/manifests/copy"); s.State != commitstatus.Failure {
			t.Errorf("status of the copy = %+v, want a failure", s)
		}
		env.stop()
		synctest.Wait()
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "b one.example.com")
	})
}

func TestAClusterWithInvalidManifestsIsStillRepaired(t *testing.T) {
	type units = map[string]string
	const typo = "kind: ["
	valid, repaired := manifestNamed("one.example.com"), []string{"repair one.example.com"}
	for name, c := range map[string]struct {
		commits []units
		runs    []string // after the last commit, and again after a restart
	}{
		"after a typo":                     {[]units{{"one": valid}, {"one": typo}}, repaired},
		"after two":                        {[]units{{"one": valid}, {"one": typo}, {"one": typo + "["}}, repaired},
		"in a folder of one-file clusters": {[]units{{"all/one.yaml": valid}, {"all": typo}}, repaired},
		"not if it was removed in between": {[]units{{"one": valid}, {}, {"one": typo}}, nil},
		"not if it was never accepted":     {[]units{{"one": valid, "copy": valid}, {"one": typo, "copy": typo}}, nil},
		"it is applied if it has moved":    {[]units{{"one": valid}, {"one": typo, "new": valid}}, []string{"b one.example.com"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env := &testEnv{}
				for i, commit := range c.commits {
					env.takeRuns()
					env.branch.push(string(rune('a'+i)), commit)
					if i == 0 {
						startLoop(t, env)
					}
					time.Sleep(40 * time.Second)
					synctest.Wait()
				}
				if d := cmp.Diff(c.runs, slices.Compact(env.takeRuns())); d != "" {
					t.Errorf("reconciles (-want +got):\n%s", d)
				}
				env.stop()
				synctest.Wait()
				startLoop(t, env)
				expectRunsAfter(t, env, time.Second, c.runs...)
			})
		})
	}
}

func TestClustersAreRepairedAfterARestartWhileGitIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com")
		env.stop()
		synctest.Wait()
		env.branch.err = errors.New("connection refused")
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "repair one.example.com")
	})
}

func TestARepositoryThatCannotBeReadIsPolledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		env.branch.err = gitrepo.ErrEmpty
		startLoop(t, env)
		expectRunsAfter(t, env, time.Minute)
		env.branch.mu.Lock()
		env.branch.err = nil
		env.branch.mu.Unlock()
		expectRunsAfter(t, env, time.Minute, "a one.example.com")
	})
}

func TestForbiddenChangeIsRefusedAndNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forbidden := diff.Plan{Changes: []diff.Change{{Ref: topology.Ref{Kind: topology.KindVPC, Name: "one"}, Effect: diff.Forbid, Reason: condition.Of(condition.ManifestRefused, "why", "AWS cannot change the CIDR of a VPC")}}}
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			return reconcile.Result{Planned: planning.Planned{Plan: forbidden}, Report: apply.Report{Outcomes: []apply.Outcome{{State: apply.Failed}}}}
		}}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, 5*time.Minute, "a one.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "AWS cannot change the CIDR") {
			t.Errorf("status = %+v, want a failure with the reason for the refusal", got)
		}
	})
}

func TestPanicInOneReconcileDoesNotStopTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { panic("index out of range") }}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com"), "two": manifestNamed("two.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com", "a two.example.com")
		got := env.poster.last("quorate/apply/one.example.com")
		if got.State != commitstatus.Error || strings.Contains(got.Description, "goroutine") {
			t.Errorf("status = %+v, want an error without a stack trace", got)
		}
	})
}

func TestForcePushIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Second, "a one.example.com")
		env.branch.push("b", map[string]string{"one": manifestNamed("one.example.com")})
		env.branch.mu.Lock()
		env.branch.head.Rewritten = true
		env.branch.mu.Unlock()
		expectRunsAfter(t, env, time.Minute)
		if got := env.poster.last("quorate/history"); !strings.Contains(got.Description, "force-pushed") {
			t.Errorf("status = %+v, want it to mention the force push", got)
		}
	})
}

func TestShutdownPostsAPendingStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{}
		env.results = map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			env.stop()
			return reconcile.Result{Err: context.Canceled}
		}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		expectRunsAfter(t, env, time.Minute, "a one.example.com")
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || !strings.Contains(got.Description, "[ServiceStopping]") {
			t.Errorf("status = %+v, want pending with ServiceStopping", got)
		}
	})
}

// Not every client wraps the context's error, so a canceled request can look like any failure or wait.
func TestAReconcileThatAShutdownCutShortReportsNothing(t *testing.T) {
	const falseCause = "connection closed"
	for name, cutShort := range map[string]reconcile.Result{
		"an error":    {Err: errors.New(falseCause)},
		"a wait":      waitingResult(falseCause)(),
		"a condition": {Err: condition.Fail(condition.Of(condition.CommitUnreadable, "why", falseCause))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()

				isFirst := true
				env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
					if isFirst {
						isFirst = false
						return waitingResult("a node boots")()
					}
					stop()
					return cutShort
				}}}
				env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})

				var log strings.Builder
				auditor := &fakeAuditor{}
				env.auditor = auditor
				openFakeTerm(t, Config{Log: slog.New(slog.NewTextHandler(&log, nil))}, env.fakes(t)).loop(ctx)

				got := env.poster.last("quorate/apply/one.example.com")
				if got.State != commitstatus.Pending || !strings.Contains(got.Description, "[ServiceStopping]") {
					t.Errorf("status = %+v, want pending with ServiceStopping", got)
				}
				for output, text := range map[string]string{
					"commit statuses": fmt.Sprint(env.poster.posted),
					"log":             log.String(),
					"audit log":       fmt.Sprint(auditor.records, auditor.ended),
				} {
					if strings.Contains(text, falseCause) {
						t.Errorf("%q is in the %s:\n%s", falseCause, output, text)
					}
				}
			})
		})
	}
}

func TestShutdownDoesNotOverwriteASuccess(t *testing.T) {
	for name, succeedsFirst := range map[string]bool{"of this process": true, "from before a restart": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env, succeeds := &testEnv{}, succeedsFirst
				env.results = map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
					if succeeds {
						succeeds = false
						return reconcile.Result{}
					}
					env.stop()
					return reconcile.Result{Err: errors.New("connection closed")} // not every client wraps the context's error
				}}
				env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
				startLoop(t, env)
				<-time.After(time.Hour)
				got := env.poster.last("quorate/apply/one.example.com")
				if succeedsFirst && got.State != commitstatus.Success || !succeedsFirst && !got.First {
					t.Errorf("status = %+v, want the earlier success to be kept", got)
				}
			})
		})
	}
}

// Pending returns the pending statuses that no later status has replaced.
func (p *fakePoster) Pending() []commitstatus.Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []commitstatus.Status
	for i, s := range p.posted {
		later := func(o commitstatus.Status) bool { return o.Commit == s.Commit && o.Context == s.Context }
		if s.State == commitstatus.Pending && !slices.ContainsFunc(p.posted[i+1:], later) {
			all = append(all, s)
		}
	}
	return all
}

// Commits arrive while a cluster is waiting. Some leave its desired state unchanged, and one changes it.
func TestNoCommitStaysPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": waitingResult("etcd main catches up")}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		time.Sleep(time.Minute)
		other := manifestNamed("one.example.com") + "# a comment\n"
		env.branch.push("b", map[string]string{"one": other})
		time.Sleep(time.Minute)
		env.branch.push("c", map[string]string{"one": strings.Replace(other, "maxSize: 6", "maxSize: 7", 1)})
		time.Sleep(time.Minute)
		env.branch.push("d", map[string]string{"one": strings.Replace(other, "maxSize: 6", "maxSize: 7", 1), "two": manifestNamed("two.example.com")})
		time.Sleep(time.Minute)
		env.mu.Lock()
		delete(env.results, "one.example.com")
		env.mu.Unlock()
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := env.poster.Pending(); len(left) > 0 {
			t.Errorf("statuses still pending = %+v, want none", left)
		}
		var got []string
		env.poster.mu.Lock()
		defer env.poster.mu.Unlock()
		for _, commit := range []string{"a", "b", "c", "d"} {
			for _, s := range slices.Backward(env.poster.posted) {
				if s.Commit == strings.Repeat(commit, 40) && s.Context == "quorate/apply/one.example.com" {
					got = append(got, fmt.Sprintf("%s %s: %s", commit, s.State, s.Description))
					break
				}
			}
		}
		const done, superseded = "success: 0 resources as the manifest says", "success: superseded by commit cccccccccc before its rollout ended; that commit gets the result"
		if diff := cmp.Diff([]string{"a " + superseded, "b " + superseded, "c " + done, "d " + done}, got); diff != "" {
			t.Errorf("final statuses (-want +got):\n%s", diff)
		}
	})
}

func TestOnlyTheCommitThatAHaltBlamesStaysFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cluster = "one.example.com"
		bad := strings.Repeat("a", 40)
		env := &testEnv{results: map[string]func() reconcile.Result{cluster: waitingResult("a node boots")}}

		// The record of a rollout says which commit a halt blames.
		env.stateDir = t.TempDir()
		halted := map[string][]rollouts.Record{cluster: {{ID: "1", Cluster: cluster, Commit: bad, State: rollouts.Halted}}}
		if err := statetest.Document(t, filepath.Join(env.stateDir, "rollouts.json")).Save(halted); err != nil {
			t.Fatal(err)
		}

		env.branch.push("a", map[string]string{"one": manifestNamed(cluster)})
		startLoop(t, env)
		time.Sleep(time.Minute)
		env.branch.push("b", map[string]string{"one": strings.Replace(manifestNamed(cluster), "maxSize: 6", "maxSize: 7", 1)})
		time.Sleep(time.Minute)

		env.mu.Lock()
		env.results[cluster] = func() reconcile.Result {
			result := built(waitingResult("a node has not joined")())
			result.Status.Sync = status.Blocked
			result.Status.Operation.Halted = true
			return result
		}
		env.mu.Unlock()
		time.Sleep(time.Minute)

		want := func(commit string, state commitstatus.State) {
			t.Helper()
			synctest.Wait()
			got := map[string]commitstatus.State{}
			for _, posted := range env.poster.Statuses(strings.Repeat(commit, 40)) {
				got[posted.Context] = posted.State
			}
			if got["quorate/apply/"+cluster] != state || got["quorate/apply"] != state {
				t.Errorf("the statuses of commit %s are %v, want %s", commit, got, state)
			}
		}
		want("a", commitstatus.Failure)
		want("b", commitstatus.Failure)

		env.branch.push("c", map[string]string{"one": strings.Replace(manifestNamed(cluster), "maxSize: 6", "maxSize: 8", 1)})
		time.Sleep(time.Minute)
		want("a", commitstatus.Failure)
		want("b", commitstatus.Success)
	})
}

func TestNoCommitStaysPendingAfterItsManifestIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := &testEnv{results: map[string]func() reconcile.Result{"one.example.com": waitingResult("etcd main catches up")}}
		env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
		startLoop(t, env)
		time.Sleep(time.Minute)
		env.branch.push("b", nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := env.poster.Pending(); len(left) > 0 {
			t.Errorf("statuses still pending = %+v, want none", left)
		}
		if got := env.poster.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "nothing is destroyed") {
			t.Errorf("status = %+v, want a failure that says that nothing is destroyed", got)
		}
	})
}
