package chaos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/hosts/webhook"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	syncstate "github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/metrics"
	"github.com/quorate/quorate/sync/view/web"
)

const manifestFile, rulesFile = "cluster.yaml", "quorate.yaml"

// following is the service around the reconciles of a table, joined as the run command joins it: it follows a Git host,
// obeys the rules there, takes webhooks and shows pages. No timer moves it. It polls when a webhook tells it to, and
// reconciles when the table lends it the only slot.
type following struct {
	table        *table
	host         *gitHost
	hooks, pages string // URLs

	schedule  *schedule.Schedule
	promotion *promotion.Promotion
	slot      sync.Slots
	// polled is raised when all that a poll found is taken, and reconciled when a reconcile's status is posted.
	polled, reconciled chan struct{}
}

// follow puts the table's manifest into a repository, and returns when the service has found the cluster as that says.
func (t *table) follow(ctx context.Context) (*following, error) {
	h, err := newGitHost(ctx, filepath.Join(t.dir, "host"))
	if err != nil {
		return nil, err
	}
	if _, err := h.commit(ctx, manifestFile, t.text); err != nil {
		return nil, err
	}
	f := &following{table: t, host: h, slot: sync.NewSlots(1), polled: make(chan struct{}, 1), reconciled: make(chan struct{}, 1)}
	cfg, err := f.wire(filepath.Join(t.dir, "state"))
	if err != nil {
		return nil, err
	}
	f.slot <- struct{}{}
	running, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		sync.NewLoop(cfg).Run(running)
	}()
	t.following, t.closers = f, append(t.closers, func() { stop(); <-f.slot; <-stopped })
	if err := expect(ctx, f.polled, "the first poll"); err != nil {
		return nil, err
	}
	return f, t.await(ctx, "the service follows the repository", t.well)
}

func (f *following) wire(state string) (cfg sync.LoopConfig, err error) {
	const never = 24 * time.Hour
	if f.schedule, err = schedule.New(schedule.Config{Poll: never, Soon: never, FirstRetry: never, MaxRetry: never, Drift: "0 0 29 2 *"}); err != nil {
		return cfg, err
	}
	repo, err := gitrepo.Open(gitrepo.Config{URL: f.listen(f.host) + "/" + gitRepository, Dir: filepath.Join(state, "git"), Auth: gitrepo.Auth{Token: gitToken}})
	if err != nil {
		return cfg, err
	}
	log := slog.New(slog.NewTextHandler(teller(f.table.tell), &slog.HandlerOptions{Level: slog.LevelWarn}))
	progress, err := syncstate.NewSession(context.Background(), syncstate.SessionConfig{CacheDir: state, Log: log}).Open("promotion.json")
	if err != nil {
		return cfg, err
	}
	f.promotion = promotion.New(promotion.Config{History: repo, Branch: "main", State: progress, Log: log})
	board, counts := web.NewBoard(filepath.Join(state, "runs"), log), metrics.New("chaos")
	f.pages = f.listen(web.Handler(web.Config{Health: web.NewHealth(state, never), Board: board, Plans: web.NewPlans(filepath.Join(state, "plans"), log), Metrics: counts.Handler()}))
	f.hooks = f.listen(webhook.New(webhook.Config{
		Kind: host.GitHub, Repository: gitRepository, Log: log,
		Secret: func() (string, error) { return webhookSecret, nil }, Deliver: func(host.Heard) { f.schedule.Wake("") },
	}))
	polling := false
	return sync.LoopConfig{
		Repository: repo, Poster: commitstatus.NewNotes(repo), Promotion: f.promotion, Schedule: f.schedule, Slots: f.slot, Log: log,
		Leads: func(context.Context) bool { return true }, Pending: func() []commitstatus.Status { return nil },
		Plan: func(context.Context, desired.Cluster) (reconcile.Planned, error) {
			return reconcile.Planned{}, errors.New("no scene removes the manifest of a deleted cluster")
		},
		Run: func(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
			if ctx.Err() != nil { // the table is being cleared
				return reconcile.Result{Err: ctx.Err()}
			}
			r := f.table.run(ctx, c, commit, f.promotion.Decide)
			board.Reconciled(c.Name, web.Commit{Hash: commit}, r)
			counts.Reconciler(c.Name, r, 0, time.Now(), time.Time{})
			return r
		},
		OnHead: func(c gitrepo.Commit, units map[string]manifests.Unit) {
			board.Follow("", web.Commit{Hash: c.Hash}, units)
		},
		// A poll is over when the loop takes its next turn, so one is made due.
		OnPoll: func(error) { polling = true; f.schedule.At(clusterName, time.Time{}) },
		OnTurn: func() {
			if polling {
				polling = false
				raise(f.polled)
			}
		},
		OnResult: func(schedule.Reason, desired.Cluster, reconcile.Result) { raise(f.reconciled) },
	}, board.Open()
}

// listen has no timeouts: a slow stranger stays until the scene ends.
func (f *following) listen(h http.Handler) (url string) {
	server := httptest.NewServer(h)
	f.table.closers = append(f.table.closers, server.Close)
	return server.URL
}

// reconcile lets the service reconcile the commit that it knows, and takes the slot back.
func (f *following) reconcile(ctx context.Context) error {
	select {
	case <-f.reconciled: // it made two with the last loan
	default:
	}
	f.schedule.At(clusterName, time.Time{})
	<-f.slot
	defer func() { f.slot <- struct{}{} }()
	return expect(ctx, f.reconciled, "a reconcile")
}

// push commits a file, or its deletion, and sends the webhook. It returns when the service has polled.
func (f *following) push(ctx context.Context, file, text string) error {
	commit, err := f.host.commit(ctx, file, text)
	if err != nil {
		return err
	}
	r, err := delivery(ctx, f.hooks, commit, webhookSecret)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	_ = answer.Body.Close()
	if answer.StatusCode != http.StatusAccepted {
		f.table.watch.Tell(observer.KeptOut, "the delivery about %s was answered with %s", file, answer.Status)
		return nil
	}
	return expect(ctx, f.polled, "the poll after a webhook")
}

// hangLimit only ends a scene in which the service hangs. It is far above what a poll or a reconcile takes.
const hangLimit = 5 * time.Minute

func expect(ctx context.Context, raised <-chan struct{}, what string) error {
	ctx, cancel := context.WithTimeout(ctx, hangLimit)
	defer cancel()
	select {
	case <-raised:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for %s: %w", what, ctx.Err())
	}
}

// teller makes lines of a log part of a scene's story.
type teller func(string)

func (tell teller) Write(line []byte) (int, error) {
	tell(strings.TrimSpace(string(line)))
	return len(line), nil
}
