package sync

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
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
		Health:         s.health,
		Board:          s.board,
		Plans:          s.plans,
		Metrics:        s.metrics.Handler(),
		PublicURL:      cfg.PublicURL,
		SignIn:         cfg.SignIn,
		LocalOperators: cfg.LocalOperators,
		Check:          s.RequestCheck,
		HostNames:      slices.Concat(hostNames, cfg.HostNames),
		Pause:          s.newPauseHandler((*state.Store).SetPause),
		Resume:         s.newPauseHandler((*state.Store).Resume),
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
