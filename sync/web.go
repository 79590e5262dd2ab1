package sync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/backups"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/web"
)

// WebConfig configures the server for the UI, the health probes and the metrics.
type WebConfig struct {
	// Address is where to listen, such as ":8081". Empty disables the server.
	Address string
	// PublicURL, if set, makes statuses and notifications link to the UI.
	PublicURL *url.URL
	// HostNames are the host names that browsers may use in addition to that of PublicURL.
	HostNames []string
	// SignIn configures authentication. If it is nil, only the local host may see the UI.
	SignIn *web.SignIn
}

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
	return s.serveHTTP(context.Background(), listener, &s.elector.Web), nil // it must serve until the last reconcile has finished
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

// collectExpiryMetrics sets the metrics of when a cluster's etcd was last backed up and when its certificates expire.
func (s *Service) collectExpiryMetrics(c desired.Cluster, planned planning.Planned) {
	ctx := context.Background() // each request has its own timeout
	if planned.Stopped() {
		return
	}

	inspector := access.Inspector{Provider: s.access}
	for _, copied := range inspector.Backups(ctx, planned) {
		if copied.Backup.Known() && copied.Snapshot.Known() {
			newest := laterTime(copied.Backup.Value, copied.Snapshot.Value)
			s.metrics.SetBackupTime(c.Name, copied.Etcd, newest, backups.MaxAge(copied.Interval))
		}
	}

	instances := planned.State.Instances
	for kind, end := range inspector.Certificates(ctx, c, instances).EarliestExpiries(instances) {
		s.metrics.SetCertificateExpiry(c.Name, kind, end)
	}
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

// withLinks wraps a poster so that each status links to the UI, if the UI has a public URL.
func (s *Service) withLinks(next commitstatus.Poster) commitstatus.Poster {
	if s.cfg.Web.PublicURL == nil {
		return next
	}
	return web.LinkingPoster{Next: next, PublicURL: s.cfg.Web.PublicURL}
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
