package sync

import (
	"context"
	"sync"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state/leader"
	"github.com/quorate/quorate/sync/watchers"
)

// run runs the term until ctx ends: the loop, and beside it the outbox, the watchers and the reviews of pull requests.
func (t *term) run(ctx context.Context) error {
	s := t.service
	defer t.leases.ReleaseAll(ctx)
	defer t.git.Close()

	// The outbox must run until the last reconcile has finished.
	delivering, stopOutbox := context.WithCancel(context.WithoutCancel(ctx))
	var outbox sync.WaitGroup
	outbox.Go(func() { t.out.Deliver(delivering) })
	defer outbox.Wait()
	defer stopOutbox()

	s.term.Store(t)
	defer s.term.Store(nil)
	if !s.cfg.PlanOnly {
		s.board.SetJournal(t.out.Audit.Log)
		defer s.board.SetJournal(web.NoJournal{})
	}

	// Each watcher queues a reconcile when it sees a reason for one.
	watch := watchers.Watchers{
		Fleet:          t.fleet,
		Out:            t.out,
		Reconciler:     s.reconciler,
		Access:         s.access,
		Elector:        s.elector,
		Board:          s.board,
		Metrics:        s.metrics,
		PauseChanged:   t.pauseChanged,
		Poll:           s.cfg.Schedule.Poll,
		HealthInterval: s.cfg.HealthInterval,
		PlanOnly:       s.cfg.PlanOnly,
		Log:            s.log,
	}

	// A service that cannot tell who leads only observes and notifies.
	if s.elector.OnlyMonitors() {
		_, why := s.elector.Lease()
		s.log.Warn("this service only monitors the clusters, and posts no statuses", "reason", why)
		s.showStandby(leader.UnknownLeader)
		t.loop(ctx, watch.Health, watch.Pauses)

		// The state store works again. The leader cannot report that, because what this service has notified was never saved.
		if s.elector.IsDeposed(ctx) {
			t.out.Notifier.ResolveFailures()
		}
		return nil
	}

	s.showLeading(t)
	if s.cfg.WebhookAddress != "" {
		hooks, err := newWebhookHandler(t.cfg, t.handleWebhook, s.log)
		if err != nil {
			return err
		}
		s.elector.Webhooks.SetHandler(hooks)
	}
	t.out.Resume()

	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { t.out.Guard(ctx) })
	tasks.Go(func() { t.awaitReadiness(ctx) })
	tasks.Go(func() {
		// Before the first poll, a pull request that releases a hold would seem to do less, and lose its approvals.
		select {
		case <-t.polled:
		case <-ctx.Done():
		}
		t.reviews.Run(ctx)
	})
	tasks.Go(func() {
		// A merged pull request shows how far its rollouts are.
		for {
			select {
			case <-t.out.RolloutChanged:
				t.reviews.RolloutChanged()
			case <-ctx.Done():
				return
			}
		}
	})

	t.loop(ctx, watch.Health, watch.Pauses, watch.Backups)
	return nil
}

// loop polls and reconciles until ctx ends, and runs the watchers beside that. Then it lets the calls in progress finish, posts what
// it knows, and returns.
func (t *term) loop(ctx context.Context, watch ...func(context.Context)) {
	t.service.log.Info("watching", "host", t.host.String(), "repository", t.git.String(), "follows", t.cfg.Git.DescribeRef(), "path", t.cfg.Path)

	// From here on, the caller only waits for loops that are watched themselves.
	resume := watchdog.FromContext(ctx).Suspend()
	defer resume()

	go t.reconcileInTurn()

	// Polls have their own goroutine: a Git host that hangs must not delay repairs and rollouts.
	var producers sync.WaitGroup
	polls := make(chan schedule.Reason, 1)
	for _, watcher := range watch {
		producers.Go(func() { watcher(ctx) })
	}
	producers.Go(func() {
		for reason := range polls {
			watchdog.Do(ctx, "poll", func(ctx context.Context) { t.poll(ctx, reason) })
		}
	})

	for trigger := range t.schedule.Triggers(ctx) {
		_, dispatch := watchdog.Begin(ctx, "scheduler")
		switch {
		case trigger.Reason.IsFromGit():
			select {
			case polls <- trigger.Reason:
			default: // a poll is already queued
			}
		case trigger.Cluster == "":
			t.fleet.EnqueueDriftChecks(ctx)
		default:
			t.fleet.Enqueue(ctx, trigger.Cluster, trigger.Reason)
		}
		dispatch.End()
	}

	// Stop in the order in which work is handed on: whatever queues reconciles, then those, and then their reports.
	close(polls)
	producers.Wait()
	t.fleet.Close()
	t.out.Wait()
}

// reconcileInTurn starts a reconcile for each turn that the fleet hands out, until the fleet is closed.
func (t *term) reconcileInTurn() {
	for turn := range t.fleet.Turns() {
		go func() {
			defer turn.End()
			watchdog.Do(turn.Context, "reconcile", func(ctx context.Context) { t.reconcile(ctx, turn) })
		}()
	}
}
