package leader

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/state"
)

// standbyReport lists the dependencies that work on a standby. The leader deletes the reports that it has read, so every report
// is fresh without comparing clocks.
type standbyReport struct {
	Holder lease.Holder `json:"holder"`
	Passed []string     `json:"passed"`
}

// findAdvantage returns a reason to hand over if the standby is strictly healthier than the leader, and nil otherwise. That is
// the case if every dependency that works for the leader works for the standby, and at least one more does. Because this is a
// strict order, leadership cannot move in a circle, and an outage that affects all services causes no failover.
func (r standbyReport) findAdvantage(leader map[string]error) (reason error) {
	for _, name := range slices.Sorted(maps.Keys(leader)) {
		worksHere := leader[name] == nil
		worksThere := slices.Contains(r.Passed, name)
		if worksHere && !worksThere {
			return nil
		}
		if !worksHere && worksThere && reason == nil {
			reason = fmt.Errorf("%s works for %s, but not here: %w", name, r.Holder, leader[name])
		}
	}
	return reason
}

// reportAsStandby runs the check once per round and writes the result for the leader, until ctx ends.
func (e *Elector) reportAsStandby(ctx context.Context, store *state.Store, candidacy Candidacy) {
	ctx, task := watchdog.Begin(ctx, "standby check")
	defer task.End()

	for {
		watchdog.Heartbeat(ctx)
		results := candidacy.Check(ctx)
		if ctx.Err() != nil {
			return
		}

		if err := e.writeStandbyReport(ctx, store, results); err != nil && ctx.Err() == nil {
			e.cfg.Log.Debug("cannot tell the leader that this standby is ready", "error", err)
		}

		var ofLeader leaderFailures
		if len(listFailures(results)) > 0 {
			ofLeader, _, _ = state.Get[leaderFailures](ctx, store, failuresFile) // without them, no failure is excused
		}
		candidacy.OnCheck(results, ofLeader.Checks)

		if !sleep(ctx, e.roundDuration()) {
			return
		}
	}
}

// writeStandbyReport saves the results of a check for the leader. While a check fails, this service also waits a round before it
// takes a free lease.
func (e *Elector) writeStandbyReport(ctx context.Context, store *state.Store, results map[string]error) error {
	report := standbyReport{Holder: e.cfg.Identity}
	var delay time.Duration
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if results[name] != nil {
			delay = e.roundDuration()
			continue
		}
		report.Passed = append(report.Passed, name)
	}

	e.mu.Lock()
	e.acquireDelay = delay
	e.isNew = false
	e.mu.Unlock()

	return state.Update(ctx, store, standbysFile, func(all *map[string]standbyReport) error {
		if *all == nil {
			*all = map[string]standbyReport{}
		}
		(*all)[e.id] = report
		return nil
	})
}

// delayAcquire waits if this service has failed a check or has resigned, so that healthier services can take a free lease first.
//
// So does a new service, if the lease was released and there has been a standby. In an upgrade, the leader's successor starts before the
// standby has looked again. With a wrong digest of kops, it would lead for long enough to turn all statuses red.
func (e *Elector) delayAcquire(ctx context.Context, last lease.Record) error {
	e.mu.Lock()
	delay := e.acquireDelay
	isNew := e.isNew
	e.mu.Unlock()

	if isNew && last.Released {
		if _, hadStandby, _ := state.Get[leaderFailures](ctx, e.newStateStore(), failuresFile); hadStandby {
			delay = e.roundDuration()
		}
	}

	sleep(ctx, delay)
	return ctx.Err()
}

// listFailures returns the sorted names of the checks that have failed.
func listFailures(results map[string]error) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(results)), func(name string) bool { return results[name] == nil })
}
