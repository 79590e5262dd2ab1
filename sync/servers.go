package sync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/hosts/webhook"
	"github.com/quorate/quorate/sync/pauses"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/web"
)

// startWebServer starts serving the UI, the health probes and the metrics, if an address is configured. It is called before the
// state directory is locked, so that a standby can report that it is alive but not ready.
func (s *Service) startWebServer() (stop func(), err error) {
	cfg := s.cfg.Web
	if cfg.Address == "" {
		return func() {}, nil
	}

	listener, err := net.Listen("tcp", cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("open the address of --listen: %w", err)
	}

	s.log.Info("showing health, metrics and the web UI", "address", listener.Addr().String())
	s.cfg.Listeners.OnListen("http://" + listener.Addr().String())
	s.elector.Web.SetHandler(s.WebHandler(serviceNameSuffixes(listener.Addr())...))
	return web.Serve(context.Background(), listener, &s.elector.Web, s.log), nil // it must serve until the last reconcile has finished
}

// WebHandler serves the UI, its API, the health probes and the metrics. hostNames are added to those of [WebConfig].
func (s *Service) WebHandler(hostNames ...string) http.Handler {
	cfg := s.cfg.Web
	return web.Handler(web.Config{
		Health:    s.health,
		Board:     s.board,
		Plans:     s.plans,
		Metrics:   s.metrics.Handler(),
		PublicURL: cfg.PublicURL,
		SignIn:    cfg.SignIn,
		Check:     s.RequestCheck,
		HostNames: slices.Concat(hostNames, cfg.HostNames),
		Pause:     s.newPauseHandler((*state.Store).SetPause),
		Resume:    s.newPauseHandler((*state.Store).Resume),
	})
}

// serviceNameSuffixes returns the suffixes of Kubernetes service names, which the UI accepts as host names. It returns none for a
// loopback address, because the DNS of a laptop's network could forge such a name.
func serviceNameSuffixes(address net.Addr) []string {
	if at, ok := address.(*net.TCPAddr); ok && at.IP.IsLoopback() {
		return nil
	}
	return []string{".svc", ".svc.cluster.local"}
}

// newPauseHandler returns the handler of the UI's pause or resume button. change is [state.Store.SetPause] or
// [state.Store.Resume]. It returns nil for a plan-only service.
func (s *Service) newPauseHandler(
	change func(*state.Store, context.Context, state.Request) (*state.Pause, error),
) func(context.Context, string, state.Request) error {
	if s.cfg.PlanOnly {
		return nil
	}

	return func(ctx context.Context, name string, request state.Request) error {
		repo, cluster := s.findCluster(name)
		if repo == nil {
			return fmt.Errorf("this service has no valid manifest of %s; use quorate pause or quorate resume", name)
		}

		ctx, cancel := context.WithTimeout(ctx, pauses.Timeout)
		defer cancel()
		store, err := s.access.ClusterStore(ctx, cluster)
		if err != nil {
			return fmt.Errorf("open the state store of %s: %w", name, err)
		}
		if _, err := change(store, ctx, request); err != nil {
			return err
		}

		if pause, err := store.Pause(ctx); err == nil { // after an error, the next poll updates the UI
			s.board.SetPause(name, pause)
		}
		s.onCommand(name)
		return nil
	}
}

// onCommand is called after this process has carried out a user's command for a cluster. It schedules a reconcile, and polls the
// pauses immediately.
func (s *Service) onCommand(cluster string) {
	repo, _ := s.findCluster(cluster)
	if repo == nil {
		return
	}

	repo.schedule.RequeueSoon(cluster)
	select {
	case repo.pauseChanged <- struct{}{}:
	default: // a poll is already due
	}
}

// findCluster returns the running repository and the named cluster. The repository is nil if this service does not manage the
// cluster.
func (s *Service) findCluster(name string) (*repository, desired.Cluster) {
	repo := s.repo.Load()
	if repo == nil {
		return nil, desired.Cluster{}
	}
	cluster, found := repo.ManagedClusters()[name]
	if !found {
		return nil, desired.Cluster{}
	}
	return repo, cluster
}

// RequestCheck polls the repository and reconciles the cluster immediately. by names the requesting user, for the log.
func (s *Service) RequestCheck(cluster, by string) {
	s.log.Info("a check was asked for", "cluster", cluster, "by", by)
	repo := s.repo.Load()
	if repo == nil {
		return
	}
	repo.schedule.Wake()
	repo.schedule.RequeueAt(cluster, time.Now())
}

// showStandby shows in the health probes and the metrics that this service does not lead. reason says why it could not
// take over. It is empty if another service is known to lead, and the standby's own checks decide.
func (s *Service) showStandby(reason string) {
	if reason != "" {
		s.health.SetUnready("standby: " + reason)
	}
	s.metrics.SetLeader(false)
}

// showLeading shows in the metrics that this service leads, and loads the earlier reconciles into the UI.
func (s *Service) showLeading(r *repository) {
	s.metrics.SetLeader(true)
	s.metrics.SetSpool(r.spool)
	if err := s.board.Open(); err != nil {
		s.log.Warn("cannot load earlier reconciles into the web UI", "error", err)
	}
}

// publishPlan stores the page of a pull request's plan. It returns the public URLs of the plan for this cluster and of the plans
// for all clusters. Both are empty if the UI has no public URL.
func (s *Service) publishPlan(page render.Page) (clusterURL, overviewURL string) {
	if s.cfg.Web.Address == "" {
		return "", ""
	}
	s.plans.Save(page)
	if s.cfg.Web.PublicURL == nil {
		return "", ""
	}
	return web.PlanPageURLs(s.cfg.Web.PublicURL, page.Head, page.Cluster)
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
	return web.Serve(ctx, listener, handler, s.log), nil
}

// handleWebhook forwards a webhook event to the pull request planner, and polls immediately if the followed ref was pushed.
func (r *repository) handleWebhook(event host.WebhookEvent) {
	if r.reviews != nil {
		r.reviews.HandleWebhook(event)
	}
	if event.Ref != "" && event.Ref == r.Git.Ref() {
		r.log.Info("a webhook announced a push", "follows", r.Git.DescribeRef(), "commit", printable.Shorten(event.After, 40))
		r.schedule.Wake()
	}
}
