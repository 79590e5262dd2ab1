package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/sync/git/repositories"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/hosts/webhook"
)

// hostFlags say how the service and the repository's Git host speak to each other.
func hostFlags(c *cobra.Command, r *repositories.Repository) {
	f := c.Flags()
	f.StringVar((*string)(&r.Host.Kind), "host", "", "Git host, such as github, gitlab, gitea (also Forgejo), or git, which posts Git notes (default by the repository's URL)")
	f.StringVar(&r.Host.URL, "host-url", "", "web address of the Git host, if it is not that of the repository")
	f.StringVar(&r.Host.TokenFile, "host-token-file", "", "file with an access token for the Git host, read anew each time")
	f.Int64Var(&r.Host.App.ID, "host-app-id", 0, "ID of the GitHub App to authenticate as, instead of a token")
	f.Int64Var(&r.Host.App.Installation, "host-app-installation", 0, "installation of the GitHub App")
	f.StringVar(&r.Host.App.KeyFile, "host-app-key-file", "", "file with the private key of the GitHub App")
	f.StringVar(&r.WebhookSecretFile, "webhook-secret-file", "", "file with the secret that webhooks are signed with")
}

// openHost chooses the host. Told nothing, it stays with Git notes where there is no credential.
func openHost(r repositories.Repository, notes commitstatus.Poster, log *slog.Logger) (host.Host, error) {
	cfg := r.Host
	cfg.Repository, cfg.Notes = r.Git.URL, notes
	credential := cfg.TokenFile != "" || cfg.App != host.App{}
	if kind := host.KindOf(r.Git.URL); cfg.Kind == "" && kind != host.Git && !credential {
		log.Info("posting Git notes, since there is no credential for the Git host", "host", kind)
		cfg.Kind = host.Git
	}
	return host.Open(cfg)
}

// hooksOf takes the webhooks of the repository's host.
func hooksOf(r repositories.Repository, deliver func(host.Heard), log *slog.Logger) (http.Handler, error) {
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

// listenTo serves what others tell the service until ctx ends, if it has an address to be told at. The
// returned function is that of [serve].
func (s serving) listenTo(ctx context.Context, handler http.Handler) (stop func(), err error) {
	if s.listen == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", s.listen)
	if err != nil {
		return nil, fmt.Errorf("listen for webhooks: %w", err)
	}
	s.log.Info("listening for webhooks", "address", listener.Addr().String())
	return serve(ctx, listener, handler), nil
}

// serve answers until ctx ends or stop is called, which waits for what is in progress. Slow clients are dropped: the
// handlers behind it take milliseconds.
func serve(ctx context.Context, listener net.Listener, handler http.Handler) (stop func()) {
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

// catchUp posts what could not be posted before, at the start and from time to time, until ctx ends. What
// has to wait longer is not told again and again; what was given up is.
func catchUp(ctx context.Context, spool *commitstatus.Spool, every time.Duration, log *slog.Logger) {
	tick := time.Tick(every)
	for ctx.Err() == nil {
		switch err := spool.Flush(ctx); {
		case err == nil:
		case errors.Is(err, commitstatus.ErrDeferred):
			log.Debug("statuses still wait to be posted", "reason", err)
		default:
			log.Warn("a status could not be posted", "error", err)
		}
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}
