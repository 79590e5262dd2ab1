package sync

import (
	"context"
	"os"
	"slices"
	"sync"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
)

const notificationsDocument = "notifications.json"

// startNotifier starts sending notifications. stop sends the remaining ones, and waits for the notifier to end.
func (s *Service) startNotifier(ctx context.Context, session *state.Session) (stop func(), err error) {
	configured, err := s.readReceivers()
	if err != nil {
		return nil, err
	}

	// No leader takes over the queue of a service that only monitors, so that one delivers it to the end.
	receivers := slices.Concat(configured, s.cfg.Receivers)
	if !s.elector.OnlyMonitors() {
		for i, receiver := range receivers {
			receivers[i] = leaderReceiver{Receiver: receiver, elector: s.elector}
		}
	}

	doc, err := session.Open(notificationsDocument)
	if err != nil {
		return nil, err
	}

	cfg := notify.Config{
		Receivers: receivers,
		State:     doc,
		OnResult:  s.metrics.RecordNotification,
		Rollout:   s.latestRollout,
		Log:       s.log,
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

// readReceivers reads the receivers of notifications from a file or the environment. They have no flag, because their addresses
// are secrets.
func (s *Service) readReceivers() ([]notify.Receiver, error) {
	if s.cfg.NotifyFile != "" {
		return notify.ReadReceivers(s.cfg.NotifyFile)
	}
	return notify.ParseReceivers(os.Getenv("QUORATE_NOTIFY"))
}
