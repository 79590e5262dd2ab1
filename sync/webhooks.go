package sync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/git/webhook"
	"github.com/quorate/quorate/sync/report/web"
)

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
	return web.Serve(ctx, listener, handler, s.log), nil
}

// handleWebhook forwards a webhook event to the pull request planner, and polls immediately if the followed ref was pushed.
func (t *term) handleWebhook(event host.WebhookEvent) {
	t.reviews.HandleWebhook(event)
	if event.Ref != "" && event.Ref == t.cfg.Git.Ref() {
		t.service.log.Info("a webhook announced a push", "follows", t.cfg.Git.DescribeRef(), "commit", printable.Shorten(event.After, 40))
		t.schedule.Wake()
	}
}
