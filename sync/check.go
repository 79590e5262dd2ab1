package sync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/inventory"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/queue"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

const (
	// minFleet is from how many clusters in an account and region they are checked through its inventory. Fewer are reconciled in
	// every check: that costs little, and delays no field.
	minFleet = 5
	// maxSpread bounds the time over which one check is spread, so that a nightly check stays in the night.
	maxSpread = 8 * time.Minute
	// probesPerWorker is how many quick checks run at once for each of --parallel. They mostly wait between two probes of etcd.
	probesPerWorker = 4
)

// fleetConfig is what a controller needs for quick checks.
type fleetConfig struct {
	// Inventory returns that of a cluster's account. If it is nil, every check is a reconcile.
	Inventory func(desired.Cluster) *inventory.Account
	// QuickCheck is [reconcile.Reconciler.QuickCheck]. It runs on Probes.
	QuickCheck func(context.Context, desired.Cluster, *reconcile.Baseline) (reconcile.Result, error)
	Probes     *queue.Queue
	// OnQuickCheck is called if a quick check found nothing, and no reconcile has overtaken it.
	OnQuickCheck func(ctx context.Context, c desired.Cluster, commit string, r reconcile.Result, took time.Duration)
	// Rotation and FullCheck are [Config.RotationInterval] and [Config.FullCheckInterval].
	Rotation, FullCheck time.Duration
}

// checkState is what the scheduled checks know of a cluster. The controller's lock guards it.
type checkState struct {
	// baseline is nil unless the last reconcile left one.
	baseline *reconcile.Baseline
	// reconciled is when that was, and reread when the reads that rotate were last the same.
	reconciled, reread time.Time
	// differs is set if the last plan had changes, so that the next one probably has too.
	differs bool
	probing bool
	// recording is set while a reconcile runs that reads everything afresh, and can leave a baseline.
	recording bool
}

// A check is one cluster's part in a scheduled check.
type check struct {
	member *member
	name   string
	checkState
	// full and rotates say what is due.
	full, rotates bool
}

// assignFleets tells each cluster whether it is checked through an inventory, and returns those that are. It needs the lock.
func (s *controller) assignFleets() map[*inventory.Account][]check {
	all := map[*inventory.Account][]check{}
	for name, m := range s.clusters {
		if m.fleet = nil; s.cfg.Fleet.Inventory != nil && m.want.Policy.DriftSchedule == "" {
			account := s.cfg.Fleet.Inventory(m.want)
			all[account] = append(all[account], check{member: m, name: name, checkState: m.checks})
		}
	}
	maps.DeleteFunc(all, func(_ *inventory.Account, fleet []check) bool { return len(fleet) < minFleet })
	for account, fleet := range all {
		for _, c := range fleet {
			c.member.fleet = account
		}
	}
	return all
}

// checkAll starts the scheduled check of all clusters that have no schedule of their own.
func (s *controller) checkAll(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fleets := s.assignFleets()
	for _, name := range slices.Sorted(maps.Keys(s.clusters)) {
		if m := s.clusters[name]; m.fleet == nil && m.want.Policy.DriftSchedule == "" {
			s.enqueue(ctx, m, schedule.Drift, m.priorityFor(schedule.Drift))
		}
	}
	for account, fleet := range fleets {
		if s.checking[account] {
			s.cfg.Log.Warn("a drift check is skipped, because the last one has not ended; raise --aws-rate-limit or lengthen --drift", "clusters", len(fleet))
			continue
		}
		s.checking[account] = true
		s.tasks.Go(func() {
			s.checkFleet(ctx, account, fleet)
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.checking, account)
		})
	}
}

// checkFleet reconciles at once the clusters that have changed in AWS, and spreads the checks of the others over the interval.
func (s *controller) checkFleet(ctx context.Context, account *inventory.Account, fleet []check) {
	began := time.Now()
	interval := s.cfg.Schedule.DriftInterval()
	markDue(fleet, began, interval, s.cfg.Fleet.FullCheck, func(c *check) (time.Time, *bool) { return c.reconciled, &c.full })
	markDue(fleet, began, interval, s.cfg.Fleet.Rotation, func(c *check) (time.Time, *bool) { return c.reread, &c.rotates })
	slices.SortFunc(fleet, func(a, b check) int { return cmp.Compare(a.name, b.name) })
	total := len(fleet)
	listable := slices.ContainsFunc(fleet, func(c check) bool { return c.baseline != nil })
	fleet = s.startChanged(ctx, fleet, account.Compare, func(check) bool { return true })
	fleet = s.startChanged(ctx, fleet, account.CompareRotating, func(c check) bool { return c.rotates })
	if listable {
		s.cfg.Log.Info("listed the account", "clusters", total, "changed", total-len(fleet), "took", time.Since(began).Round(time.Millisecond))
	}

	rotation := account.NewRotation()
	listed := time.Now()
	spread := min(interval*4/5, maxSpread) - listed.Sub(began)
	for i, c := range fleet {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(listed.Add(spread * time.Duration(i) / time.Duration(len(fleet))))):
		}
		s.startCheck(ctx, c, rotation, began)
	}
}

// markDue marks the clusters that would otherwise go for longer than period, and enough of the oldest others that each check does
// an equal share.
func markDue(fleet []check, now time.Time, interval, period time.Duration, of func(*check) (last time.Time, due *bool)) {
	slices.SortFunc(fleet, func(a, b check) int {
		x, _ := of(&a)
		y, _ := of(&b)
		return cmp.Or(x.Compare(y), cmp.Compare(a.name, b.name))
	})
	share := int(float64(len(fleet)) * interval.Seconds() / period.Seconds())
	for i := range fleet {
		if last, due := of(&fleet[i]); fleet[i].baseline != nil {
			*due = share > 0 || now.Sub(last) >= period-interval/2
			share--
		}
	}
}

// startChanged compares the selected clusters with their baselines, reconciles those that differ, and returns all others.
func (s *controller) startChanged(ctx context.Context, fleet []check, compare func(context.Context, []*inventory.Baseline) (map[*inventory.Baseline]string, error), selected func(check) bool) []check {
	var baselines []*inventory.Baseline
	for _, c := range fleet {
		if c.baseline != nil && selected(c) {
			baselines = append(baselines, c.baseline.AWS)
		}
	}
	changed, err := compare(ctx, baselines)
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot list the account, so its clusters are reconciled one by one", "error", apply.ReasonOf(err).String())
	}
	return slices.DeleteFunc(fleet, func(c check) bool {
		if c.baseline == nil || changed[c.baseline.AWS] == "" {
			return false
		}
		why := "a change in " + changed[c.baseline.AWS]
		if err != nil {
			why = changed[c.baseline.AWS] + " cannot be listed, or have changed"
		}
		s.requestReconcile(ctx, c, queue.Check, why)
		return true
	})
}

// requestReconcile reconciles a cluster, unless that has happened since its check began.
func (s *controller) requestReconcile(ctx context.Context, c check, p queue.Priority, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil && c.member.checks.baseline == c.baseline {
		s.cfg.Log.Info("a check needs a reconcile", "cluster", c.name, "reason", why)
		s.enqueue(ctx, c.member, schedule.Drift, p)
	}
}

// startCheck queues a quick check, or a reconcile if one is due.
func (s *controller) startCheck(ctx context.Context, c check, rotation *inventory.Rotation, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := c.member
	switch want := m.want; {
	case m.checks.baseline != c.baseline, m.checks.probing: // it was reconciled since the account was listed, or is still being probed
	case m.checks.recording: // another reconcile would discard its baseline, so a slow cluster would never get one
	case c.baseline == nil, c.full:
		s.enqueue(ctx, m, schedule.Drift, m.priorityFor(schedule.Drift))
	default:
		m.checks.probing = true
		s.tasks.Add(1)
		s.cfg.Fleet.Probes.Add(ctx, m, queue.Check, func(job context.Context) {
			defer s.tasks.Done()
			s.quickCheck(ctx, job, c, want, rotation, began)
			s.mu.Lock()
			defer s.mu.Unlock()
			m.checks.probing = false
		})
	}
}

// quickCheck sends its requests with the context of its job. What it starts gets that of the controller.
func (s *controller) quickCheck(ctx, job context.Context, c check, want desired.Cluster, rotation *inventory.Rotation, round time.Time) {
	if ctx.Err() != nil {
		return
	}
	began := time.Now()
	result, err := s.cfg.Fleet.QuickCheck(job, want, c.baseline)
	switch {
	case errors.Is(err, apply.ErrUnreachable):
		s.requestReconcile(ctx, c, queue.Unreachable, apply.ErrUnreachable.Error())
		return
	case err != nil:
		s.requestReconcile(ctx, c, queue.Rollout, err.Error())
		return
	}
	if result.Reread = c.rotates; c.rotates {
		if operation := rotation.Reread(job, c.baseline.AWS); operation != "" {
			s.requestReconcile(ctx, c, queue.Check, "a change in the response to "+operation)
			return
		}
	}
	m := c.member
	s.mu.Lock()
	head := s.head
	text := m.status.text
	current := ctx.Err() == nil && m.checks.baseline == c.baseline && s.clusters[c.name] == m && !m.running
	if current && (m.status.due || m.status.apply != commitstatus.Success) { // a commit changed its rules, and needs a status
		s.enqueue(ctx, m, schedule.Drift, queue.Check)
		current = false
	}
	if current && c.rotates {
		m.checks.reread = round
	}
	if current {
		m.turn <- struct{}{} // it is free, because no reconcile is running or queued
	}
	s.mu.Unlock()
	if !current {
		return
	}
	defer func() { <-m.turn }()
	s.cfg.Fleet.OnQuickCheck(ctx, want, head.Hash, result, time.Since(began))
	s.reportDrift(ctx, m, head.Hash, want, result)
	s.followMaintenance(m, want, result)
	s.recordProgress(ctx, head, want, result)
	s.cfg.Log.Info("reconciled", "cluster", c.name, "commit", head.Hash, "trigger", schedule.Drift, "mode", result.Mode, "state", commitstatus.Success,
		"changes", 0, "text", text, "code", "", "health", result.Status.Health.State, "sync", result.Status.Sync, "quick", true)
	s.cfg.OnResult(schedule.Drift, want, result)
}
