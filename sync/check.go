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
	// minFleetSize is the number of clusters in one account and region from which they form a fleet: a drift check then lists the
	// AWS resources of the whole account once for all of them. Fewer clusters are each fully reconciled in every check.
	minFleetSize = 5
	// maxSpread bounds the time over which one scheduled check is spread, so that a nightly check ends during the night.
	maxSpread = 8 * time.Minute
	// probesPerWorker is how many quick checks run at once for each worker of --parallel. A quick check probes the health of a
	// fleet's cluster whose AWS resources have not changed, without planning. It spends most of its time waiting between two
	// probes of etcd.
	probesPerWorker = 4
)

// fleetConfig is what a controller needs for quick checks.
type fleetConfig struct {
	// Inventory returns the lister of all resources in a cluster's AWS account and region. If the field is nil, every check is a
	// full reconcile.
	Inventory func(desired.Cluster) *inventory.Account
	// QuickCheck probes a cluster's health and changes nothing. An error means that the cluster needs a full reconcile. It runs
	// on the Probes queue.
	QuickCheck func(context.Context, desired.Cluster, *reconcile.Baseline) (reconcile.Result, error)
	Probes     *queue.Queue
	// OnQuickCheck is called after a quick check that found no change, unless a reconcile was queued in the meantime.
	OnQuickCheck func(ctx context.Context, c desired.Cluster, commit string, r reconcile.Result, took time.Duration)
	// Rotation is how often each cluster rereads the resources that AWS cannot list for a whole account. FullCheck is how often
	// it is fully reconciled even if nothing has changed.
	Rotation, FullCheck time.Duration
}

// checkState is what scheduled drift checks remember about a cluster. It is guarded by controller.mu.
type checkState struct {
	// baseline is a snapshot of the cluster's AWS resources and health, for drift checks to compare with. It is nil unless the
	// last reconcile took one, which it does only if it finds nothing to do.
	baseline *reconcile.Baseline
	// lastReconcile is when the last reconcile began.
	lastReconcile time.Time
	// lastReread is when the resources that AWS cannot list for a whole account were last read.
	lastReread time.Time
	// planHadChanges is set if the last plan had changes. The next plan then probably has changes too.
	planHadChanges bool
	// inQuickCheck is set while a quick check is queued or running.
	inQuickCheck bool
	// recordingBaseline is set while a reconcile is running that uses no cached responses, and so can produce a baseline.
	recordingBaseline bool
}

// A clusterCheck is one cluster's part of a scheduled drift check, with a copy of its checkState from the start of the check.
type clusterCheck struct {
	cluster *managedCluster
	name    string
	checkState
	// needsFullCheck is set if a full reconcile is due.
	needsFullCheck bool
	// needsReread is set if it is this cluster's turn to reread the resources that AWS cannot list for a whole account.
	needsReread bool
}

// assignFleets groups the clusters by AWS account and region, sets the fleet of each cluster, and returns the fleets. Clusters
// with their own drift schedule, and groups smaller than minFleetSize, are in no fleet. The caller must hold s.mu.
func (s *controller) assignFleets() map[*inventory.Account][]clusterCheck {
	all := map[*inventory.Account][]clusterCheck{}
	for name, m := range s.clusters {
		m.fleet = nil
		if s.cfg.Fleet.Inventory != nil && m.want.Policy.DriftSchedule == "" {
			account := s.cfg.Fleet.Inventory(m.want)
			all[account] = append(all[account], clusterCheck{cluster: m, name: name, checkState: m.checks})
		}
	}
	maps.DeleteFunc(all, func(_ *inventory.Account, fleet []clusterCheck) bool { return len(fleet) < minFleetSize })
	for account, fleet := range all {
		for _, c := range fleet {
			c.cluster.fleet = account
		}
	}
	return all
}

// checkAll starts the scheduled drift check of all clusters that have no drift schedule of their own.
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

// checkFleet lists the resources of an AWS account, and immediately reconciles the clusters that have changed in AWS. It spreads
// the checks of the other clusters over the drift interval.
func (s *controller) checkFleet(ctx context.Context, account *inventory.Account, fleet []clusterCheck) {
	began := time.Now()
	interval := s.cfg.Schedule.DriftInterval()
	markDue(fleet, began, interval, s.cfg.Fleet.FullCheck, func(c *clusterCheck) (time.Time, *bool) { return c.lastReconcile, &c.needsFullCheck })
	markDue(fleet, began, interval, s.cfg.Fleet.Rotation, func(c *clusterCheck) (time.Time, *bool) { return c.lastReread, &c.needsReread })
	slices.SortFunc(fleet, func(a, b clusterCheck) int { return cmp.Compare(a.name, b.name) })
	total := len(fleet)
	hasBaseline := slices.ContainsFunc(fleet, func(c clusterCheck) bool { return c.baseline != nil })
	fleet = s.reconcileChanged(ctx, fleet, account.Compare, func(clusterCheck) bool { return true })
	fleet = s.reconcileChanged(ctx, fleet, account.CompareRotating, func(c clusterCheck) bool { return c.needsReread })
	if hasBaseline {
		s.cfg.Log.Info("listed the account", "clusters", total, "changed", total-len(fleet), "took", time.Since(began).Round(time.Millisecond))
	}

	rotation := account.NewRotation()
	listedAt := time.Now()
	spread := min(interval*4/5, maxSpread) - listedAt.Sub(began)
	for i, c := range fleet {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(listedAt.Add(spread * time.Duration(i) / time.Duration(len(fleet))))):
		}
		s.startCheck(ctx, c, rotation, began)
	}
}

// markDue chooses the clusters that are due for a task which each of them needs once per period. It marks those that would
// otherwise exceed the period, and enough of the oldest others that each check does an equal share. Clusters without a baseline
// are skipped. fields returns when a cluster last had the task, and the flag to set.
func markDue(fleet []clusterCheck, now time.Time, interval, period time.Duration, fields func(*clusterCheck) (last time.Time, due *bool)) {
	slices.SortFunc(fleet, func(a, b clusterCheck) int {
		lastA, _ := fields(&a)
		lastB, _ := fields(&b)
		return cmp.Or(lastA.Compare(lastB), cmp.Compare(a.name, b.name))
	})
	share := int(float64(len(fleet)) * interval.Seconds() / period.Seconds())
	for i := range fleet {
		if last, due := fields(&fleet[i]); fleet[i].baseline != nil {
			*due = share > 0 || now.Sub(last) >= period-interval/2
			share--
		}
	}
}

// reconcileChanged compares the AWS resources of the selected clusters with their snapshots from the last reconcile, and queues a
// reconcile of those that differ. It returns the remaining clusters.
func (s *controller) reconcileChanged(ctx context.Context, fleet []clusterCheck, compare func(context.Context, []*inventory.Baseline) (map[*inventory.Baseline]string, error), selected func(clusterCheck) bool) []clusterCheck {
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
	return slices.DeleteFunc(fleet, func(c clusterCheck) bool {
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

// requestReconcile queues a reconcile of a cluster, unless its baseline was replaced or dropped since its check began.
func (s *controller) requestReconcile(ctx context.Context, c clusterCheck, p queue.Priority, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil && c.cluster.checks.baseline == c.baseline {
		s.cfg.Log.Info("a check needs a reconcile", "cluster", c.name, "reason", why)
		s.enqueue(ctx, c.cluster, schedule.Drift, p)
	}
}

// startCheck queues a quick check of a cluster, or a full reconcile if one is due or there is no baseline.
func (s *controller) startCheck(ctx context.Context, c clusterCheck, rotation *inventory.Rotation, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := c.cluster
	switch want := m.want; {
	case m.checks.baseline != c.baseline, m.checks.inQuickCheck: // it was reconciled since the account was listed, or is still being probed
	case m.checks.recordingBaseline: // another reconcile would discard its baseline, so a slow cluster would never get one
	case c.baseline == nil, c.needsFullCheck:
		s.enqueue(ctx, m, schedule.Drift, m.priorityFor(schedule.Drift))
	default:
		m.checks.inQuickCheck = true
		s.tasks.Add(1)
		s.cfg.Fleet.Probes.Add(ctx, m, queue.Check, func(job context.Context) {
			defer s.tasks.Done()
			s.quickCheck(ctx, job, c, want, rotation, began)
			s.mu.Lock()
			defer s.mu.Unlock()
			m.checks.inQuickCheck = false
		})
	}
}

// quickCheck probes the health of one cluster and, if that is due, rereads its resources that AWS cannot list for a whole
// account. It queues a reconcile if anything has changed, and otherwise reports the cluster as up to date. Requests use jobCtx,
// the context of the queue's job. Queued reconciles use ctx, the controller's.
func (s *controller) quickCheck(ctx, jobCtx context.Context, c clusterCheck, want desired.Cluster, rotation *inventory.Rotation, checkBegan time.Time) {
	if ctx.Err() != nil {
		return
	}
	began := time.Now()
	result, err := s.cfg.Fleet.QuickCheck(jobCtx, want, c.baseline)
	switch {
	case errors.Is(err, apply.ErrUnreachable):
		s.requestReconcile(ctx, c, queue.Unreachable, apply.ErrUnreachable.Error())
		return
	case err != nil:
		s.requestReconcile(ctx, c, queue.Rollout, err.Error())
		return
	}
	result.Reread = c.needsReread
	if c.needsReread {
		if operation := rotation.Reread(jobCtx, c.baseline.AWS); operation != "" {
			s.requestReconcile(ctx, c, queue.Check, "a change in the response to "+operation)
			return
		}
	}
	m := c.cluster
	s.mu.Lock()
	head := s.head
	text := m.status.text
	notReconciledSince := m.checks.baseline == c.baseline && !m.running
	current := ctx.Err() == nil && notReconciledSince && s.clusters[c.name] == m
	if current && (m.status.needsPost || m.status.apply != commitstatus.Success) { // a commit changed its rules, and needs a status
		s.enqueue(ctx, m, schedule.Drift, queue.Check)
		current = false
	}
	if current && c.needsReread {
		m.checks.lastReread = checkBegan
	}
	if current {
		m.exclusive <- struct{}{} // this cannot block, because no reconcile is running or queued
	}
	s.mu.Unlock()
	if !current {
		return
	}
	defer func() { <-m.exclusive }()
	s.cfg.Fleet.OnQuickCheck(ctx, want, head.Hash, result, time.Since(began))
	s.reportDrift(ctx, m, head.Hash, want, result)
	s.trackMaintenance(m, want, result)
	s.recordProgress(ctx, head, want, result)
	s.cfg.Log.Info("reconciled", "cluster", c.name, "commit", head.Hash, "trigger", schedule.Drift, "mode", result.Mode, "state", commitstatus.Success,
		"changes", 0, "text", text, "code", "", "health", result.Status.Health.State, "sync", result.Status.Sync, "quick", true)
	s.cfg.OnResult(schedule.Drift, want, result)
}
