package sync

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
)

const notificationsDocument = "notifications.json"

// startNotifier starts sending notifications. stop sends the remaining ones, and waits for the notifier to end.
func (s *Service) startNotifier(ctx context.Context, repo *repository) (stop func(), err error) {
	// No leader takes over the queue of a service that only monitors, so that one delivers it to the end.
	routes := slices.Clone(s.routes)
	if !s.elector.OnlyMonitors() {
		for i, route := range routes {
			routes[i].Receiver = leaderReceiver{Receiver: route.Receiver, elector: s.elector}
		}
	}

	doc, err := repo.session.Open(notificationsDocument)
	if err != nil {
		return nil, err
	}

	cfg := notify.Config{
		Routes:      routes,
		Environment: repo.promotion.EnvironmentOf,
		State:       doc,
		OnResult:    s.metrics.RecordNotification,
		Rollout:     s.latestRollout,
		Log:         s.log,
	}
	if public := s.cfg.Web.PublicURL; public != nil {
		cfg.PageURL = func(cluster, commit string) string { return web.CommitPageURL(public, cluster, commit) }
	}
	s.notifier = notify.New(cfg)

	// The notifier must run until the last reconcile has finished.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { s.notifier.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}, nil
}

// readRoutes reads the receivers of notifications from a file or the environment, and adds [Config.Receivers]. They have no flag,
// because their addresses are secrets.
func (s *Service) readRoutes() ([]notify.Route, error) {
	source := "$QUORATE_NOTIFY"
	text := os.Getenv("QUORATE_NOTIFY")
	if s.cfg.NotifyFile != "" {
		data, err := os.ReadFile(s.cfg.NotifyFile)
		if err != nil {
			return nil, fmt.Errorf("--notify-file: %w", err)
		}
		source = s.cfg.NotifyFile
		text = string(data)
	}

	routes, err := notify.ParseRoutes(source, text)
	if err != nil {
		return nil, err
	}
	for _, receiver := range s.cfg.Receivers {
		routes = append(routes, notify.Route{Receiver: receiver})
	}
	return routes, nil
}

// onVerdict publishes what is wrong with the head, and checks the receivers' environments against its rules.
func (r *repository) onVerdict(ctx context.Context, verdict headVerdict) {
	r.publisher.setVerdict(ctx, verdict)
	if names, isKnown := r.promotion.ListEnvironments(); isKnown {
		r.service.notifier.CheckEnvironments(verdict.commit, names)
	}
}
