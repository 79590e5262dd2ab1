package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/quorate/quorate/sync/approval/promotion"
	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/hosts/webhook"
)

// openHost chooses the host. Told nothing, it stays with Git notes where there is no credential.
func openHost(r repositories.Repository, notes commitstatus.Poster, log *slog.Logger) (host.Host, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	cfg.Notes = notes
	credential := cfg.TokenFile != "" || cfg.App != host.App{}
	if kind := host.KindOf(r.Git.URL); cfg.Kind == "" && kind != host.Git && !credential {
		log.Info("posting Git notes, since there is no credential for the Git host", "host", kind)
		cfg.Kind = host.Git
	}
	return host.Open(cfg)
}

// newWebhookHandler receives the webhooks of the repository's host.
func newWebhookHandler(r repositories.Repository, deliver func(host.Heard), log *slog.Logger) (http.Handler, error) {
	cfg := r.Host
	cfg.Repository = r.Git.URL
	kind, path, err := host.Locate(cfg)
	if err != nil {
		return nil, err
	}
	if kind == host.Git {
		return nil, errors.New("--webhook-listen needs a Git host that has webhooks; say which with --host")
	}
	log.Info("taking webhooks", "host", string(kind), "repository", path)
	return webhook.New(webhook.Config{
		Kind: kind, Repository: path, Log: log,
		Secret:  func() (string, error) { return host.ReadSecret(r.WebhookSecretFile) },
		Deliver: deliver,
	}), nil
}

// startWebhookServer receives webhooks until ctx ends or stop is called, if there is an address for them.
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
	return serveHTTP(ctx, listener, handler), nil
}

// serveHTTP answers until ctx ends or stop is called, which waits for what is in progress. Slow clients are dropped: the
// handlers behind it take milliseconds.
func serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler) (stop func()) {
	ctx, end := context.WithCancel(ctx)
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 15 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx }, // who listens to events hears of the end
	}
	var tasks sync.WaitGroup
	tasks.Go(func() { server.Serve(listener) })
	tasks.Go(func() {
		<-ctx.Done()
		bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		if server.Shutdown(bye) != nil {
			_ = server.Close() // the remaining clients have had their time
		}
	})
	return func() { end(); tasks.Wait() }
}

// newStatusPoster posts in batches where statuses are Git notes. The APIs of Git hosts take one at a time.
func (r *repository) newStatusPoster() commitstatus.Poster {
	poster := leaderHost{r.host, r.service.elector}
	if _, hasPullRequests := r.host.(promotion.Reviews); hasPullRequests {
		return poster
	}
	return leaderNotes{poster, commitstatus.NewNotes(r.git)}
}

// leaderNotes are Git notes to which a deposed leader posts nothing.
type leaderNotes struct {
	leaderHost
	notes *commitstatus.Notes
}

func (n leaderNotes) PostAll(ctx context.Context, statuses []commitstatus.Status) error {
	if n.elector.Deposed(ctx) {
		return nil
	}
	return n.notes.PostAll(ctx, statuses)
}

// flushOutputs writes each batch, and from time to time the statuses that could not be posted before, until ctx ends.
func (r *repository) flushOutputs(ctx context.Context) {
	tick := time.Tick(cmp.Or(r.service.cfg.Schedule.Poll, 30*time.Second))
	for ctx.Err() == nil {
		r.flushStatuses(ctx)
		select {
		case <-tick:
		case <-r.batches.Due():
			r.flushAuditBatch(ctx)
		case <-ctx.Done():
		}
	}
}

// flushLastBatch runs when the service stops. What it cannot write is left to the next leader.
func (r *repository) flushLastBatch(ctx context.Context) {
	if !r.batches.IsBusy() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postLimit)
	defer cancel()
	r.flushAuditBatch(ctx)
	r.flushStatuses(ctx)
}

// flushAuditBatch comes before the statuses, which should not announce a result that the audit log lacks.
func (r *repository) flushAuditBatch(ctx context.Context) {
	if !r.service.cfg.PlanOnly && !r.service.elector.Deposed(ctx) {
		_ = r.auditLog.Flush(ctx) // the next poll tries again, and logs the error
	}
}

// flushStatuses does not tell again and again what has to wait longer, but it tells what was given up.
func (r *repository) flushStatuses(ctx context.Context) {
	switch err := r.spool.Flush(ctx); {
	case err == nil:
	case errors.Is(err, commitstatus.ErrDeferred):
		r.log.Debug("statuses still wait to be posted", "reason", err)
	default:
		r.log.Warn("a status could not be posted", "error", err)
	}
}
