package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/hosts/webhook"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/view/audit"
)

// openHost opens the Git host of a repository. If no kind of host is configured and there is no API credential, statuses are
// posted as Git notes.
func openHost(r RepositoryConfig, notes commitstatus.Poster, log *slog.Logger) (host.Host, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	cfg.Notes = notes

	hasCredential := cfg.TokenFile != "" || cfg.App != host.App{}
	detected := host.DetectKind(r.Git.URL)
	if cfg.Kind == "" && detected != host.Git && !hasCredential {
		log.Info("posting statuses as Git notes, because there is no credential for the Git host's API", "host", detected)
		cfg.Kind = host.Git
	}
	return host.Open(cfg)
}

// CheckEnforcement asks the Git host whether the branch requires the approvals status of the shard, which may be empty. It returns
// the zero condition if so, and otherwise says that it does not, or why that is unknown. An error means that r is invalid.
func CheckEnforcement(ctx context.Context, r RepositoryConfig, shard string) (condition.Condition, error) {
	gitHost, err := openHost(r, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return condition.Condition{}, err
	}
	return review.CheckEnforcement(ctx, gitHost, r.branch(), shard), nil
}

// PushTestNote pushes a note as the audit log would, but to refs/notes/quorate-doctor.
func PushTestNote(ctx context.Context, r RepositoryConfig) (err error) {
	const emptyTree = "4b825dc642cb6eb9a060e54bf8d69288fbee4904" // an object that every repository has
	if err := configureGitAuth(&r); err != nil {
		return fmt.Errorf("choose the credentials for Git: %w", err)
	}

	if r.Git.Dir, err = os.MkdirTemp("", "quorate-doctor-*"); err != nil {
		return fmt.Errorf("create a scratch directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.Git.Dir)) }()

	repo, err := gitrepo.Open(r.Git)
	if err != nil {
		return fmt.Errorf("open the repository: %w", err)
	}
	timestamp := func(string) string { return time.Now().Format(time.RFC3339Nano) + "\n" }
	return repo.EditNote(ctx, audit.Ref+"-doctor", emptyTree, timestamp)
}

// newWebhookHandler returns the HTTP handler for the webhooks of a repository's Git host.
func newWebhookHandler(r RepositoryConfig, deliver func(host.WebhookEvent), log *slog.Logger) (http.Handler, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	kind, path, err := host.Locate(cfg)
	if err != nil {
		return nil, err
	}
	if kind == host.Git {
		return nil, errors.New("--webhook-listen needs a Git host that has webhooks; name its kind with --host")
	}

	log.Info("accepting webhooks", "host", string(kind), "repository", path)
	return webhook.New(webhook.Config{
		Kind:       kind,
		Repository: path,
		Log:        log,
		Secret:     func() (string, error) { return host.ReadSecret(r.WebhookSecretFile) },
		Deliver:    deliver,
	}), nil
}

// startWebhookServer serves webhooks until ctx ends or stop is called. It does nothing if no webhook address is configured.
func (s *Service) startWebhookServer(ctx context.Context, handler http.Handler) (stop func(), err error) {
	if s.cfg.WebhookAddress == "" {
		return func() {}, nil
	}

	listener, err := net.Listen("tcp", s.cfg.WebhookAddress)
	if err != nil {
		return nil, fmt.Errorf("listen for webhooks: %w", err)
	}

	s.log.Info("listening for webhooks", "address", listener.Addr().String())
	s.cfg.Listeners.OnListenWebhooks("http://" + listener.Addr().String())
	return s.serveHTTP(ctx, listener, handler), nil
}

// serveHTTP serves in the background until ctx ends or stop is called. stop waits for requests in progress. The timeouts are
// short and drop slow clients, because the handlers take only milliseconds.
func (s *Service) serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler) (stop func()) {
	ctx, cancelServer := context.WithCancel(ctx)
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      15 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    64 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx }, // so that event streams end with the server
	}

	var tasks sync.WaitGroup
	tasks.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.log.Error("an HTTP server has failed", "address", listener.Addr().String(), "error", err)
		}
	})
	tasks.Go(func() {
		<-ctx.Done()
		shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		if err := server.Shutdown(shutdownCtx); err != nil {
			_ = server.Close() // the grace period is over
		}
	})

	return func() {
		cancelServer()
		tasks.Wait()
	}
}

// newStatusPoster returns the poster of commit statuses. It supports batches if statuses are Git notes. The APIs of Git hosts
// accept only one status at a time.
func (r *repository) newStatusPoster() commitstatus.Poster {
	poster := leaderHost{Host: r.host, elector: r.service.elector}
	if host.HasPullRequests(r.host) {
		return poster
	}
	return leaderNotes{leaderHost: poster, notes: commitstatus.NewNotes(r.git)}
}

// leaderNotes posts batches of statuses as Git notes, unless this service has lost the leadership.
type leaderNotes struct {
	leaderHost
	notes *commitstatus.Notes
}

func (n leaderNotes) PostAll(ctx context.Context, statuses []commitstatus.Status) error {
	if !n.elector.MayPost(ctx) {
		return nil
	}
	return n.notes.PostAll(ctx, statuses)
}

// An outbox pushes queued audit records and commit statuses in batches.
type outbox struct {
	service  *Service
	batches  *batch.Window
	spool    *commitstatus.Spool
	auditLog *audit.Log
}

// flushOutputs pushes the queued audit records and commit statuses each time that a batch of them is due, until ctx ends. Once
// per poll interval it also retries the statuses that could not be posted.
func (o *outbox) flushOutputs(ctx context.Context) {
	tick := time.Tick(cmp.Or(o.service.cfg.Schedule.Poll, 30*time.Second))
	for ctx.Err() == nil {
		watchdog.Do(ctx, "commit statuses", o.flushStatuses)
		select {
		case <-tick:
		case <-o.batches.Due():
			watchdog.Do(ctx, "audit log", o.flushAuditBatch)
		case <-ctx.Done():
		}
	}
}

// flushLastBatch pushes the audit records and commit statuses that are still queued when the service stops. Whatever it cannot
// write is left to the next leader.
func (o *outbox) flushLastBatch(ctx context.Context) {
	if !o.batches.IsBusy() {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	o.flushAuditBatch(ctx)
	o.flushStatuses(ctx)
}

// flushAuditBatch pushes the batched audit records. Call it before flushStatuses, so that no status announces a result that the
// audit log lacks.
func (o *outbox) flushAuditBatch(ctx context.Context) {
	if !o.service.cfg.PlanOnly && !o.service.elector.IsDeposed(ctx) {
		_ = o.auditLog.Flush(ctx) // the next poll tries again, and logs the error
	}
}

// flushStatuses posts the queued statuses. It warns about a status that the queue has dropped, because the host rejected it or it
// failed for too long. Statuses that stay queued for a retry are logged only at debug level, because the message would repeat on
// every flush.
func (o *outbox) flushStatuses(ctx context.Context) {
	err := o.spool.Flush(ctx)
	if errors.Is(err, commitstatus.ErrDeferred) {
		o.service.log.Debug("commit statuses are still queued", "reason", err)
		return
	}
	if err != nil {
		o.service.log.Warn("cannot post a commit status; giving up on it", "error", err)
	}
}
