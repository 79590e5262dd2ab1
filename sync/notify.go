package sync

import (
	"cmp"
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
	doc, err := repo.session.Open(notificationsDocument)
	if err != nil {
		return nil, err
	}

	cfg := notify.Config{
		Reread:      s.newRouteReader(),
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

// newRouteReader returns [notify.Config.Reread]. If the file becomes invalid, the last valid receivers stay.
func (s *Service) newRouteReader() func() ([]notify.Route, bool) {
	// No leader takes over the queue of a service that only monitors, so that one delivers it to the end.
	stopsWhenDeposed := !s.elector.OnlyMonitors()

	var last *string
	return func() ([]notify.Route, bool) {
		text, err := s.readRouteText()
		if last != nil && text == *last {
			return nil, false
		}
		last = &text

		if err == nil {
			err = s.setRoutes(text)
		}
		if err != nil {
			s.log.Error("the receivers of notifications stay as they were", "error", err)
		}

		routes := slices.Clone(s.routes)
		for i, route := range routes {
			if stopsWhenDeposed {
				routes[i].Receiver = leaderReceiver{Receiver: route.Receiver, elector: s.elector}
			}
		}
		return routes, true
	}
}

// readRouteText reads the receivers of notifications from a file or the environment. They have no flag, because their addresses are
// secrets.
func (s *Service) readRouteText() (string, error) {
	if s.cfg.NotifyFile == "" {
		return os.Getenv("QUORATE_NOTIFY"), nil
	}

	data, err := os.ReadFile(s.cfg.NotifyFile)
	if err != nil {
		return "", fmt.Errorf("--notify-file: %w", err)
	}
	return string(data), nil
}

// setRoutes sets s.routes to the receivers in text, followed by [Config.Receivers].
func (s *Service) setRoutes(text string) error {
	routes, err := notify.ParseRoutes(cmp.Or(s.cfg.NotifyFile, "$QUORATE_NOTIFY"), text)
	if err != nil {
		return err
	}

	for _, receiver := range s.cfg.Receivers {
		routes = append(routes, notify.Route{Receiver: receiver})
	}
	s.routes = routes
	return nil
}

// onVerdict publishes what is wrong with the head, and checks the receivers' environments against its rules.
func (r *repository) onVerdict(ctx context.Context, verdict headVerdict) {
	r.publisher.setVerdict(ctx, verdict)
	if names, isKnown := r.promotion.ListEnvironments(); isKnown {
		r.service.notifier.CheckEnvironments(verdict.commit, names)
	}
}
