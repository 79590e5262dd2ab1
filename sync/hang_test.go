package sync

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/testsize"
)

// A poll holds the mirror's lock until its request times out. Whatever a person waits for must be on the page before that.
func TestAResumeAndACheckAreAnsweredWhileTheGitHostHangs(t *testing.T) {
	testsize.Large(t)
	const cluster = "c0.example.com"

	// The Git host stops answering once isHanging is set.
	origin := newLargeRepository(t, 1, 0)
	var isHanging atomic.Bool
	hangs, timedOut := make(chan struct{}), make(chan struct{})
	markHang, markTimeout := sync.OnceFunc(func() { close(hangs) }), sync.OnceFunc(func() { close(timedOut) })
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(strings.TrimSuffix(origin.serveHTTP(), "/fleet.git"))))
	gitHost := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isHanging.Load() {
			proxy.ServeHTTP(w, r)
			return
		}
		markHang()
		<-r.Context().Done()
		markTimeout()
	}))
	defer gitHost.Close()

	// The reconciler asks its source what the real one asks: for the history, and before each of three steps for the newest commit.
	var isPaused atomic.Bool
	var applied string
	isPaused.Store(true)
	run := func(ctx context.Context, req reconcile.Request) reconcile.Result {
		applied = cmp.Or(applied, req.Commit)
		if !req.Source.IsInHistory(req.Commit, applied) {
			t.Errorf("commit %s is not found in the history of %s", applied, req.Commit)
		}
		if isPaused.Load() {
			return reconcile.Result{Status: status.Status{Sync: status.Paused}}
		}

		var result reconcile.Result
		for range 3 {
			if wait, waits := errors.AsType[*condition.WaitError](req.Source.ConfirmCommit(ctx, req.Commit)); waits {
				result.Report.NotReady = []condition.Condition{wait.Reason}
			}
		}
		return built(result)
	}

	polls, results := make(chan string, 10), make(chan schedule.Reason, 10)
	outside := (&testEnv{}).fakes(t)
	outside.repository, outside.run = nil, run
	opened := openFakeTerm(t, Config{
		Repository: RepositoryConfig{Git: gitrepo.Config{URL: gitHost.URL + "/fleet.git"}},
		Schedule:   schedule.Config{Poll: time.Hour, Drift: "0 0 1 1 *", WaitInterval: time.Hour},
		Listeners: Listeners{
			OnPoll:   func(commit string, _ error) { polls <- commit },
			OnResult: func(reason schedule.Reason, _ desired.Cluster, _ reconcile.Result) { results <- reason },
		},
	}, outside)
	s := opened.service
	s.term.Store(opened)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { opened.loop(ctx) })
	defer running.Wait()
	defer stop()

	// The cluster is reconciled once. A commit that does not affect it follows, and then the next poll hangs.
	<-polls
	<-results
	origin.commit("main", "main", map[string]string{"README.md": "no cluster"})
	opened.schedule.Wake()
	<-polls
	isHanging.Store(true)
	opened.schedule.Wake()
	<-hangs

	awaitAnswer := func(to string, want status.Sync) {
		t.Helper()
		select {
		case <-results:
		case <-timedOut:
			t.Fatalf("%s has no answer before the poll has timed out", to)
		}
		if got := s.board.Status(cluster); got.Sync != want {
			t.Errorf("after %s, the page says %s (%s), want %s", to, got.Sync, got.SyncReason(), want)
		}
	}

	s.RequestCheck(cluster, "ann")
	awaitAnswer("a check", status.Paused)

	isPaused.Store(false)
	opened.fleet.Enqueue(ctx, cluster, schedule.Retry) // as the watcher of pauses does
	awaitAnswer("a resume", status.Progressing)
	if why := s.board.Status(cluster).SyncReason(); !why.Is(condition.CommitUnconfirmed) {
		t.Errorf("after a resume, the cluster waits for %q, want the Git host", why)
	}
}
