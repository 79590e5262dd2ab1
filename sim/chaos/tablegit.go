package chaos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

const manifestFile, rulesFile = "cluster.yaml", "quorate.yaml"

// following is quorate run on a table: it follows a Git host, obeys the rules there, takes webhooks and serves the UI. No
// timer moves it. After each reconcile it is held until the table asks for the next.
type following struct {
	table        *table
	host         *gitHost
	service      *sync.Service
	hooks, pages string // URLs

	results chan reconcile.Result
	resume  chan struct{}
	polls   chan poll
	// held is set while the service waits for resume.
	held bool
}

type poll struct {
	commit string
	err    error
}

// follow puts the table's manifest into a repository, and returns when the service has found the cluster as that says.
func (t *table) follow(ctx context.Context) (*following, error) {
	h, err := newGitHost(ctx, filepath.Join(t.dir, "host"))
	if err != nil {
		return nil, err
	}
	f := &following{table: t, host: h, results: make(chan reconcile.Result), resume: make(chan struct{}), polls: make(chan poll, 100)}
	if t.commit, err = h.commit(ctx, manifestFile, t.text); err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(ctx)
	cfg, err := f.config(running)
	if err == nil {
		f.service, err = sync.New(cfg)
	}
	if err = errors.Join(err, t.closeSession(ctx)); err != nil {
		stop()
		return nil, err
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := f.service.Run(running); err != nil {
			t.tell(err.Error())
		}
	}()
	t.following, t.closers = f, append(t.closers, func() { stop(); <-stopped })
	return f, t.await(ctx, "the service follows the repository", t.well)
}

func (f *following) config(ctx context.Context) (sync.Config, error) {
	const never = 24 * time.Hour
	t, secret := f.table, filepath.Join(f.table.dir, "webhook-secret")
	listeners := t.listeners()
	listeners.OnListen, listeners.OnListenWebhooks = func(url string) { f.pages = url }, func(url string) { f.hooks = url }
	listeners.OnPoll = func(commit string, err error) {
		select {
		case f.polls <- poll{commit, err}:
		default: // nobody has waited for a hundred polls
		}
	}
	listeners.OnResult = func(_ schedule.Reason, _ desired.Cluster, r reconcile.Result) {
		select {
		case f.results <- r:
		case <-ctx.Done():
		}
		select {
		case <-f.resume:
		case <-ctx.Done():
		}
	}
	return sync.Config{
		Repository: repositories.Repository{
			Git:  gitrepo.Config{URL: f.listen(f.host) + "/" + gitRepository, Auth: gitrepo.Auth{Token: gitToken}},
			Host: host.Config{Kind: host.GitHub, URL: f.listen(http.HandlerFunc(hostAPI)), TokenFile: secret}, WebhookSecretFile: secret,
		},
		Schedule: schedule.Config{Poll: never, WaitInterval: never, FirstRetry: never, MaxRetry: never, Drift: "0 0 29 2 *"},
		StateDir: filepath.Join(t.dir, "state"), Access: access.Config{Environment: t.environment()},
		Web: sync.WebConfig{Address: "127.0.0.1:0"}, WebhookAddress: "127.0.0.1:0", Listeners: listeners,
		Log: slog.New(slog.NewTextHandler(teller(t.tell), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}, os.WriteFile(secret, []byte(webhookSecret), 0o600)
}

// hostAPI is that of a Git host without pull requests, which takes every status.
func hostAPI(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet && (strings.HasSuffix(r.URL.Path, "/pulls") || strings.HasSuffix(r.URL.Path, "/statuses")) {
		fmt.Fprint(w, "[]")
	} else {
		fmt.Fprint(w, "{}")
	}
}

// listen has no timeouts: a slow stranger stays until the scene ends.
func (f *following) listen(h http.Handler) (url string) {
	server := httptest.NewServer(h)
	f.table.closers = append(f.table.closers, server.Close)
	return server.URL
}

// reconcile lets the service reconcile the commit that it knows.
func (f *following) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hangLimit)
	defer cancel()
	defer f.table.watchCalls(ctx)()
	if f.held {
		f.service.RequestCheck(clusterName, "the scene")
		f.resume <- struct{}{}
	}
	select {
	case r := <-f.results:
		f.held = true
		f.table.record(r)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for a reconcile: %w", ctx.Err())
	}
}

// push commits a file, or its deletion, and sends the webhook. It returns when the service has polled.
func (f *following) push(ctx context.Context, file, text string) error {
	redirected := f.host.redirected.Load()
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
	ctx, cancel := context.WithTimeout(ctx, hangLimit)
	defer cancel()
	for {
		select {
		case p := <-f.polls:
			if f.table.commit = p.commit; p.commit == commit || f.host.redirected.Load() > redirected {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for the poll after a webhook: %w", ctx.Err())
		}
	}
}

// hangLimit only ends a scene in which the service hangs. It is far above what a poll or a reconcile takes.
const hangLimit = 5 * time.Minute

// teller makes lines of a log part of a scene's story.
type teller func(string)

func (tell teller) Write(line []byte) (int, error) {
	tell(strings.TrimSpace(string(line)))
	return len(line), nil
}
