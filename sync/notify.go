package sync

import (
	"context"
	"os"
	"sync"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/web"
)

const notificationsDocument = "notifications.json"

// startNotifier starts sending notifications. It reads the receivers from a file or the environment, because their addresses are
// secrets. stop sends the remaining notifications, and waits for the notifier to end.
func (s *Service) startNotifier(ctx context.Context, session *state.Session) (stop func(), err error) {
	var receivers []notify.Receiver
	if s.cfg.NotifyFile != "" {
		receivers, err = notify.ReadReceivers(s.cfg.NotifyFile)
	} else {
		receivers, err = notify.ParseReceivers(os.Getenv("QUORATE_NOTIFY"))
	}
	if err != nil {
		return func() {}, err
	}

	receivers = append(receivers, s.cfg.Receivers...)
	for i, r := range receivers {
		receivers[i] = leaderReceiver{r, s.elector}
	}

	cfg := notify.Config{
		Receivers: receivers,
		OnResult:  s.metrics.RecordNotification,
		Rollout:   s.latestRollout,
		Log:       s.log,
	}
	if cfg.State, err = session.Open(notificationsDocument); err != nil {
		return nil, err
	}
	if public := s.cfg.Web.PublicURL; public != nil {
		cfg.PageURL = func(cluster, commit string) string { return web.CommitPageURL(public, cluster, commit) }
	}
	s.notifier = notify.New(cfg)

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it must run until the last reconcile has finished
	var task sync.WaitGroup
	task.Go(func() { s.notifier.Run(ctx) })
	return func() { cancel(); task.Wait() }, nil
}
