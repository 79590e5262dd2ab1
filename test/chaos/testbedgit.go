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
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos/observer"
)

const manifestFile = "cluster.yaml"

// gitFollower is quorate run on a testbed. It polls a Git host, obeys the rules in the repository, receives webhooks and serves
// the UI. No timer triggers it: after each reconcile, it blocks until the testbed requests the next one.
type gitFollower struct {
	testbed           *testbed
	host              *gitHost
	service           *sync.Service
	webhookURL, uiURL string

	results chan reconcile.Result
	resume  chan struct{}
	polls   chan poll
	// blocked is true while the service waits for resume.
	blocked bool
}

type poll struct {
	commit string
	err    error
}

// startFollower commits the testbed's manifest to a new repository, and starts a service that polls it. It returns when the
// service reports that the cluster has converged.
func (t *testbed) startFollower(ctx context.Context) (*gitFollower, error) {
	h, err := newGitHost(ctx, filepath.Join(t.dir, "host"))
	if err != nil {
		return nil, err
	}
	f := &gitFollower{testbed: t, host: h, results: make(chan reconcile.Result), resume: make(chan struct{}), polls: make(chan poll, 100)}
	if t.commit, err = h.commit(ctx, manifestFile, t.manifest); err != nil {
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
			t.log(err.Error())
		}
	}()
	t.follower, t.closers = f, append(t.closers, func() { stop(); <-stopped })
	return f, t.await(ctx, "the service follows the repository", t.isConverged)
}

func (f *gitFollower) config(ctx context.Context) (sync.Config, error) {
	const never = 24 * time.Hour
	t, secret := f.testbed, filepath.Join(f.testbed.dir, "webhook-secret")
	listeners := t.listeners()
	listeners.OnListen, listeners.OnListenWebhooks = func(url string) { f.uiURL = url }, func(url string) { f.webhookURL = url }
	listeners.OnPoll = func(commit string, err error) {
		select {
		case f.polls <- poll{commit, err}:
		default: // the buffer is full of polls that no scenario has read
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
		Repository: sync.RepositoryConfig{
			Git:  gitrepo.Config{URL: f.listen(f.host) + "/" + gitRepository, Auth: gitrepo.Auth{Token: gitToken}},
			Host: host.Config{Kind: host.GitHub, URL: f.listen(http.HandlerFunc(hostAPI)), TokenFile: secret}, WebhookSecretFile: secret,
		},
		Schedule: schedule.Config{Poll: never, WaitInterval: never, FirstRetry: never, MaxRetry: never, Drift: "0 0 29 2 *"},
		StateDir: filepath.Join(t.dir, "state"), Access: access.Config{Environment: t.environment()},
		Web: sync.WebConfig{Address: "127.0.0.1:0"}, WebhookAddress: "127.0.0.1:0", Listeners: listeners,
		Log: slog.New(slog.NewTextHandler(logWriter(t.log), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}, os.WriteFile(secret, []byte(webhookSecret), 0o600)
}

// hostAPI is the API of a Git host that has no pull requests and accepts every commit status.
func hostAPI(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	path := r.URL.Path
	isList := strings.HasSuffix(path, "/pulls") || strings.HasSuffix(path, "/statuses") || strings.Contains(path, "/matching-refs/")
	if r.Method == http.MethodGet && isList {
		fmt.Fprint(w, "[]")
	} else {
		fmt.Fprint(w, "{}")
	}
}

// listen serves h without timeouts, so that a slow client stays connected until the scenario ends.
func (f *gitFollower) listen(h http.Handler) (url string) {
	server := httptest.NewServer(h)
	f.testbed.closers = append(f.testbed.closers, server.Close)
	return server.URL
}

// reconcile lets the service reconcile the last commit that it polled.
func (f *gitFollower) reconcile(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	defer f.testbed.watchCalls(ctx)()
	if f.blocked {
		f.service.RequestCheck(clusterName, "the scenario")
		f.resume <- struct{}{}
	}
	select {
	case r := <-f.results:
		f.blocked = true
		f.testbed.record(r)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for a reconcile: %w", ctx.Err())
	}
}

// push commits a file, or its deletion, and sends the webhook. It returns when the service has polled.
func (f *gitFollower) push(ctx context.Context, file, text string) error {
	redirected := f.host.redirected.Load()
	commit, err := f.host.commit(ctx, file, text)
	if err != nil {
		return err
	}
	r, err := newPushWebhook(ctx, f.webhookURL, commit, webhookSecret)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusAccepted {
		f.testbed.watch.AddFinding(observer.WebhookRejected, "the delivery about %s was answered with %s", file, response.Status)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	for {
		select {
		case p := <-f.polls:
			if f.testbed.commit = p.commit; p.commit == commit || f.host.redirected.Load() > redirected {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for the poll after a webhook: %w", ctx.Err())
		}
	}
}

// hangTimeout ends a scenario in which the service hangs. It is far longer than a poll or a reconcile takes.
const hangTimeout = 5 * time.Minute

// logWriter adapts a scenario's log function to io.Writer.
type logWriter func(string)

func (log logWriter) Write(line []byte) (int, error) {
	log(strings.TrimSpace(string(line)))
	return len(line), nil
}
