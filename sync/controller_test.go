package sync

import (
	"context"
	"encoding/json"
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
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/statetest"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/topology"
)

// branch is a repository in memory.
type branch struct {
	mu       sync.Mutex
	commits  map[string]map[string]string // commit → unit path → manifest
	landings []gitrepo.MainlineCommit
	head     gitrepo.Commit
	err      error
}

func (b *branch) push(hash string, units map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.commits == nil {
		b.commits = map[string]map[string]string{}
	}
	hash = strings.Repeat(hash, 40)
	if _, known := b.commits[hash]; !known {
		b.landings = append(b.landings, gitrepo.MainlineCommit{Hash: hash, Parent: b.head.Hash})
	}
	b.commits[hash] = units
	b.head = gitrepo.Commit{Hash: hash, Previous: b.head.Hash}
}

func (b *branch) Head(context.Context) (gitrepo.Commit, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.head, b.err
}

func (b *branch) Units(commit, _ string) (gitrepo.Listing, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var listing gitrepo.Listing
	for path, manifest := range b.commits[commit] {
		listing.Units = append(listing.Units, gitrepo.Unit{Path: path, TreeHash: path + manifest, Files: []gitrepo.File{{Path: path + "/cluster.yaml", Data: []byte(manifest)}}})
	}
	return listing, nil
}

// MainlineCommits takes every commit to touch every file.
func (b *branch) MainlineCommits(_, newer string, _ func(string) bool) ([]gitrepo.MainlineCommit, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.landings), func(l gitrepo.MainlineCommit) bool { return l.Hash != newer }), nil
}

// File finds none: the branch has no rules.
func (*branch) File(string, string) ([]byte, error) { return nil, fs.ErrNotExist }

// IsDescendant takes the branch for one that is never rewritten.
func (*branch) IsDescendant(string, string) (bool, error) { return true, nil }

// wall is where statuses are posted.
type wall struct {
	mu     sync.Mutex
	posted []commitstatus.Status
}

func (w *wall) Post(_ context.Context, s commitstatus.Status) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.First && s.Context == "quorate/apply" && slices.ContainsFunc(w.posted, func(o commitstatus.Status) bool { return o.Commit == s.Commit && o.Context == s.Context }) {
		return nil // as the spool does
	}
	w.posted = append(w.posted, s)
	return nil
}

// last is the last status of a context.
func (w *wall) last(name string) commitstatus.Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range slices.Backward(w.posted) {
		if s.Context == name {
			return s
		}
	}
	return commitstatus.Status{}
}

// world is a service with everything around it.
type world struct {
	branch branch
	wall   wall

	mu   sync.Mutex
	runs []string
	// answer is what a reconcile of the cluster ends in; converged if there is none.
	answer map[string]func() reconcile.Result
	// left is what a check finds of a cluster.
	left      reconcile.Planned
	stop      context.CancelFunc
	auditor   audit.Recorder
	inventory memoryDocument
}

func serve(t *testing.T, w *world) {
	t.Helper()
	stream, err := schedule.New(schedule.Config{Poll: 30 * time.Second, WaitInterval: 5 * time.Second, Drift: "@every 10m", FirstRetry: 10 * time.Second, Rand: func() float64 { return 0 }})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	w.stop = stop
	cfg := w.config(t, stream)
	cfg.Auditor = w.auditor
	go newController(cfg).Run(ctx)
	t.Cleanup(func() { stop(); synctest.Wait() })
}

// config is all that a service requires.
func (w *world) config(t *testing.T, stream *schedule.Schedule) controllerConfig {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	return alone(controllerConfig{
		Repository: &w.branch, Poster: &w.wall, Pending: w.wall.pending, Statuses: w.wall.statuses, Schedule: stream, Run: w.run, Inventory: &w.inventory, Plan: w.plan, Log: log,
		Promotion: promotion.New(promotion.Config{History: &w.branch, Branch: "main", State: statetest.Document(t, filepath.Join(t.TempDir(), "promotion.json")), Log: log}),
	})
}

// alone is for a service that always leads, shares no slots, and has no listener.
func alone(cfg controllerConfig) controllerConfig {
	cfg.Queue, cfg.Leads = queue.New(4), func(context.Context) bool { return true }
	cfg.OnRemoved = func(string) {}
	cfg.OnTurn, cfg.OnPoll = func() {}, func(string, error) {}
	cfg.OnHead = func(gitrepo.Commit, map[string]manifests.Unit, []string) {}
	if cfg.Statuses == nil {
		cfg.Statuses = func(string) []commitstatus.Status { return nil }
	}
	if cfg.Inventory == nil {
		cfg.Inventory = &memoryDocument{}
	}
	cfg.OnResult = func(schedule.Reason, desired.Cluster, reconcile.Result) {}
	return cfg
}

type memoryDocument struct{ data []byte }

func (d *memoryDocument) Load(value any) error {
	if d.data == nil {
		return nil
	}
	return json.Unmarshal(d.data, value)
}

func (d *memoryDocument) SaveBatched(_ sync.Locker, get func() any) (err error) {
	d.data, err = json.Marshal(get())
	return err
}

func (w *world) run(_ context.Context, t task) reconcile.Result {
	c := t.cluster
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.skipErr != nil {
		w.runs = append(w.runs, "repair "+c.Name)
		return reconcile.Result{Err: t.skipErr}
	}
	w.runs = append(w.runs, t.commit[:1]+" "+c.Name)
	if answer := w.answer[c.Name]; answer != nil {
		return answer()
	}
	return reconcile.Result{Planned: reconcile.Planned{Cluster: c}}
}

// ran takes the reconciles made since the last check of them, sorted.
func (w *world) ran() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	runs := w.runs
	w.runs = nil
	slices.Sort(runs)
	return runs
}

func named(name string) string {
	return strings.ReplaceAll(string(examples.HA), "ha.example.com", name)
}

func after(t *testing.T, w *world, d time.Duration, want ...string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if d := cmp.Diff(want, w.ran()); d != "" {
		t.Errorf("passes (-want +got):\n%s", d)
	}
}

// because is a reason that only has words, and is another one if more than their numbers are.
func because(text string) condition.Condition {
	c := condition.Of(condition.RequestFailed, "why", text).WithActor(condition.AWS)
	c.About = strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
	return c
}

func waiting(reason string) func() reconcile.Result {
	return func() reconcile.Result {
		return reconcile.Result{Report: apply.Report{NotReady: []condition.Condition{because(reason)}}}
	}
}

func TestOnlyClustersWhoseManifestChangedAreRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com"), "two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com", "a two.example.com")
		after(t, w, time.Minute)

		w.branch.push("b", map[string]string{"one": named("one.example.com"), "two": named("two.example.com") + "# edited\n"})
		after(t, w, time.Minute, "b two.example.com")
		if got := w.wall.last("quorate/apply/two.example.com"); got.State != commitstatus.Success || got.Commit[:1] != "b" {
			t.Errorf("status of the edited cluster: %+v", got)
		}
	})
}

// TestAServiceThatStartsDoesNotTakeBackWhatWasSaid of the commit that it finds; of one that the branch comes to later,
// what was said long ago counts no more.
func TestAServiceThatStartsDoesNotTakeBackWhatWasSaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		one := map[string]string{"one": named("one.example.com")}
		w.branch.push("a", one)
		serve(t, w)
		after(t, w, time.Minute, "a one.example.com")
		w.branch.push("b", map[string]string{"one": named("one.example.com") + "# edited\n"})
		after(t, w, time.Minute, "b one.example.com")
		w.branch.push("a", one)
		after(t, w, time.Minute, "a one.example.com")
		var looks []string
		for _, s := range w.wall.posted {
			if s.Description == "observing AWS" {
				looks = append(looks, fmt.Sprintf("%s first=%t", s.Commit[:1], s.First))
			}
		}
		if d := cmp.Diff([]string{"a first=true", "b first=false", "a first=false"}, looks); d != "" {
			t.Error(d)
		}
	})
}

// TestAHaltedRollIsAFailureUntilTheNextCommit posts it once its group has recovered on the old template, and leaves it.
func TestAHaltedRollIsAFailureUntilTheNextCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		halted := apply.Report{Halted: true, Repairs: []controlplane.Repair{{Advice: repair.Advice{Verb: repair.Wait, Reason: because("halted: zone a").WithActor(condition.Author)}}}}
		back := halted
		back.Repairs = []controlplane.Repair{{Advice: repair.Advice{Verb: repair.Terminate, Reason: because("halted: going back").WithActor(condition.Service)}, Acted: true}}
		reports := []apply.Report{back, back, halted, halted, halted}
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			r := reports[0]
			reports = reports[1:]
			return reconcile.Result{Report: r}
		}}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, 3*time.Second, "a one.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || got.Description != "waiting: halted: going back [RequestFailed]" {
			t.Errorf("status while it steps back: %+v", got)
		}
		after(t, w, time.Minute, "a one.example.com", "a one.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || got.Description != "halted: zone a [RequestFailed]" {
			t.Errorf("status when it has stepped back: %+v", got)
		}
	})
}

func TestAClusterThatWaitsIsRunAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": waiting("zone us-east-1a is in progress")}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, 6*time.Second, "a one.example.com", "a one.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || !strings.Contains(got.Description, "zone us-east-1a is in progress") {
			t.Errorf("status: %+v", got)
		}
	})
}

// TestAStatusTellsHowLongAClusterHasWaited lets the sentence change in its numbers, which is the same wait, and
// then in its words.
func TestAStatusTellsHowLongAClusterHasWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behind, zone := 9000, "b"
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			behind -= 100
			return waiting(fmt.Sprintf("etcd main in us-east-1%s is %d entries behind", zone, behind))()
		}}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		said := func() string { return w.wall.last("quorate/apply/one.example.com").Description }
		time.Sleep(time.Second)
		if got := said(); !strings.HasPrefix(got, "waiting: ") {
			t.Errorf("at first: %q", got)
		}
		time.Sleep(47 * time.Second)
		if got := said(); !strings.HasPrefix(got, "waiting 40 s: ") {
			t.Errorf("after 48 s: %q", got)
		}
		w.mu.Lock()
		zone = "c"
		w.mu.Unlock()
		time.Sleep(6 * time.Second)
		if got := said(); !strings.HasPrefix(got, "waiting: ") || !strings.Contains(got, "us-east-1c") {
			t.Errorf("before the next wait: %q", got)
		}
	})
}

func TestAClusterThatAnotherProcessChangesIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := &lease.HeldError{Record: lease.Record{ID: "7", Holder: lease.Holder{Service: "quorate run", Host: "b", Process: 7}}}
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Err: held} }}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, 6*time.Second, "a one.example.com", "a one.example.com")
		want := "waiting: " + held.Error() + " [LeaseHeld]"
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || got.Description != want {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestAFailingClusterIsRunAgainLaterAndLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { return reconcile.Result{Err: errors.New("no route to AWS")} }}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, 9*time.Second, "a one.example.com")
		after(t, w, 6*time.Second, "a one.example.com")  // after 10 s
		after(t, w, 10*time.Second)                      // not yet
		after(t, w, 10*time.Second, "a one.example.com") // 20 s after the second
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Error {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestDriftIsCheckedOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, time.Minute, "a one.example.com")
		after(t, w, 11*time.Minute, "a one.example.com")
	})
}

func TestAVanishedManifestDestroysNothingAndIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com"), "two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com", "a two.example.com")
		w.branch.push("b", map[string]string{"two": named("two.example.com")})
		after(t, w, time.Minute)
		got := w.wall.last("quorate/apply/one.example.com")
		if got.Commit[:1] != "b" || got.State != commitstatus.Failure || !strings.Contains(got.Description, "nothing is destroyed") {
			t.Errorf("status: %+v", got)
		}
		after(t, w, 11*time.Minute, "b two.example.com") // drift checks what is left
	})
}

func TestAManifestThatVanishedWhileNoServiceWatchedIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		w.branch.push("b", map[string]string{"two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "b two.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestTwoManifestsOfOneClusterAreBothRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com"), "copy": named("one.example.com"), "two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a two.example.com")
		for _, unit := range []string{"one", "copy"} {
			got := w.wall.last("quorate/manifests/" + unit)
			if got.State != commitstatus.Failure || !strings.Contains(got.Description, "copy and one") {
				t.Errorf("status of %s: %+v", unit, got)
			}
		}
		w.branch.push("b", map[string]string{"one": named("one.example.com"), "two": named("two.example.com")})
		after(t, w, time.Minute, "b one.example.com")
		if got := w.wall.last("quorate/manifests/one"); got.State != commitstatus.Success {
			t.Errorf("the repaired unit: %+v", got)
		}
	})
}

func TestABrokenManifestStopsOnlyItsOwnCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": "kind: [", "two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a two.example.com")
		if got := w.wall.last("quorate/manifests/one"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "one/cluster.yaml:2") {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestASecondManifestOfAClusterFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, valid := &world{}, named("one.example.com")
		w.branch.push("a", map[string]string{"one": valid})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com")
		w.branch.push("b", map[string]string{"one": valid, "copy": valid})
		after(t, w, time.Minute)
		if s := w.wall.last("quorate/manifests/copy"); s.State != commitstatus.Failure {
			t.Errorf("the copy was told: %+v", s)
		}
		w.stop()
		synctest.Wait()
		serve(t, w)
		after(t, w, time.Second, "b one.example.com")
	})
}

func TestAClusterWithInvalidManifestsIsStillRepaired(t *testing.T) {
	type units = map[string]string
	const typo = "kind: ["
	valid, repaired := named("one.example.com"), []string{"repair one.example.com"}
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
				w := &world{}
				for i, commit := range c.commits {
					w.ran()
					w.branch.push(string(rune('a'+i)), commit)
					if i == 0 {
						serve(t, w)
					}
					time.Sleep(40 * time.Second)
					synctest.Wait()
				}
				if d := cmp.Diff(c.runs, slices.Compact(w.ran())); d != "" {
					t.Errorf("reconciles (-want +got):\n%s", d)
				}
				w.stop()
				synctest.Wait()
				serve(t, w)
				after(t, w, time.Second, c.runs...)
			})
		})
	}
}

func TestClustersAreRepairedAfterARestartWhileGitIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com")
		w.stop()
		synctest.Wait()
		w.branch.err = errors.New("connection refused")
		serve(t, w)
		after(t, w, time.Second, "repair one.example.com")
	})
}

func TestAForbiddenChangeIsRefusedAndNotTriedOverAndOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forbidden := diff.Plan{Changes: []diff.Change{{Ref: topology.Ref{Kind: topology.KindVPC, Name: "one"}, Effect: diff.Forbid, Reason: condition.Of(condition.ManifestRefused, "why", "AWS cannot change the CIDR of a VPC")}}}
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			return reconcile.Result{Planned: reconcile.Planned{Plan: forbidden}, Report: apply.Report{Outcomes: []apply.Outcome{{State: apply.Failed}}}}
		}}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, 5*time.Minute, "a one.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "AWS cannot change the CIDR") {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestABugInOneReconcileDoesNotEndTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result { panic("index out of range") }}}
		w.branch.push("a", map[string]string{"one": named("one.example.com"), "two": named("two.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com", "a two.example.com")
		got := w.wall.last("quorate/apply/one.example.com")
		if got.State != commitstatus.Error || strings.Contains(got.Description, "goroutine") {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestAForcePushIsSaid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, time.Second, "a one.example.com")
		w.branch.push("b", map[string]string{"one": named("one.example.com")})
		w.branch.mu.Lock()
		w.branch.head.Rewritten = true
		w.branch.mu.Unlock()
		after(t, w, time.Minute)
		if got := w.wall.last("quorate/history"); !strings.Contains(got.Description, "force-pushed") {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestStoppingPostsBeforeItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		w.answer = map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
			w.stop()
			return reconcile.Result{Err: context.Canceled}
		}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		after(t, w, time.Minute, "a one.example.com")
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Pending || !strings.Contains(got.Description, "[ServiceStopping]") {
			t.Errorf("status: %+v", got)
		}
	})
}

func TestStoppingKeepsASuccess(t *testing.T) {
	for name, succeedsFirst := range map[string]bool{"of this process": true, "from before a restart": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, succeeds := &world{}, succeedsFirst
				w.answer = map[string]func() reconcile.Result{"one.example.com": func() reconcile.Result {
					if succeeds {
						succeeds = false
						return reconcile.Result{}
					}
					w.stop()
					return reconcile.Result{Err: errors.New("connection closed")} // not every client wraps the context's error
				}}
				w.branch.push("a", map[string]string{"one": named("one.example.com")})
				serve(t, w)
				<-time.After(time.Hour)
				got := w.wall.last("quorate/apply/one.example.com")
				if succeedsFirst && got.State != commitstatus.Success || !succeedsFirst && !got.First {
					t.Errorf("this status replaces the success: %+v", got)
				}
			})
		})
	}
}

// pending are the statuses that were never ended.
func (w *wall) pending() []commitstatus.Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []commitstatus.Status
	for i, s := range w.posted {
		later := func(o commitstatus.Status) bool { return o.Commit == s.Commit && o.Context == s.Context }
		if s.State == commitstatus.Pending && !slices.ContainsFunc(w.posted[i+1:], later) {
			all = append(all, s)
		}
	}
	return all
}

// TestNoCommitStaysPending lets commits come while a cluster waits: one that says the same of it, and one that
// says something else.
func TestNoCommitStaysPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": waiting("etcd main catches up")}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		time.Sleep(time.Minute)
		other := named("one.example.com") + "# a comment\n"
		w.branch.push("b", map[string]string{"one": other})
		time.Sleep(time.Minute)
		w.branch.push("c", map[string]string{"one": strings.Replace(other, "maxSize: 6", "maxSize: 7", 1)})
		time.Sleep(time.Minute)
		w.branch.push("d", map[string]string{"one": strings.Replace(other, "maxSize: 6", "maxSize: 7", 1), "two": named("two.example.com")})
		time.Sleep(time.Minute)
		w.mu.Lock()
		delete(w.answer, "one.example.com")
		w.mu.Unlock()
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := w.wall.pending(); len(left) > 0 {
			t.Errorf("pending for ever: %+v", left)
		}
		var said []string
		w.wall.mu.Lock()
		defer w.wall.mu.Unlock()
		for _, commit := range []string{"a", "b", "c", "d"} {
			for _, s := range slices.Backward(w.wall.posted) {
				if s.Commit == strings.Repeat(commit, 40) && s.Context == "quorate/apply/one.example.com" {
					said = append(said, fmt.Sprintf("%s %s: %s", commit, s.State, s.Description))
					break
				}
			}
		}
		const done, superseded = "success: 0 resources as the manifest says", "success: superseded by commit cccccccccc before it was applied"
		if diff := cmp.Diff([]string{"a " + superseded, "b " + superseded, "c " + done, "d " + done}, said); diff != "" {
			t.Errorf("-want +said:\n%s", diff)
		}
	})
}

// TestNoCommitStaysPendingWhoseManifestIsGone removes the manifest of a cluster while it waits.
func TestNoCommitStaysPendingWhoseManifestIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{answer: map[string]func() reconcile.Result{"one.example.com": waiting("etcd main catches up")}}
		w.branch.push("a", map[string]string{"one": named("one.example.com")})
		serve(t, w)
		time.Sleep(time.Minute)
		w.branch.push("b", nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := w.wall.pending(); len(left) > 0 {
			t.Errorf("pending for ever: %+v", left)
		}
		if got := w.wall.last("quorate/apply/one.example.com"); got.State != commitstatus.Failure || !strings.Contains(got.Description, "nothing is destroyed") {
			t.Errorf("said %+v", got)
		}
	})
}
