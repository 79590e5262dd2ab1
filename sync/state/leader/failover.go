package leader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/clock"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
)

// Once per round, each standby replica reports which of its dependencies work, and the leader reads the reports. A round is half
// the duration of the leader's lease: 10 s by default.
const (
	roundsPerLease = 2
	// roundsToResign is the number of consecutive rounds in which a standby must be healthier before the leader resigns. It rides
	// out an outage that ends a moment earlier for the standby than for the leader.
	roundsToResign = 3
	// roundsWithoutStore is how long the leader may be unable to use its state store: three lease times. Until then it keeps
	// posting the error, which no other service could do if S3 is down for all of them.
	roundsWithoutStore = 6
	// roundsToForgetStandby is how long a standby still counts after its last report.
	roundsToForgetStandby = roundsWithoutStore
	// roundsPerQuietCheck is how often a leader with no standby and no errors checks for a standby: every 30 s by default.
	roundsPerQuietCheck = 3
	// standbysFile is in the S3 folder of the leader's documents, so that writing it proves that a standby may also write the
	// other documents.
	standbysFile = "standbys.json"
	// failuresFile has the [leaderFailures].
	failuresFile = "leader-failures.json"
)

// leaderFailures has the names of the checks that fail for the leader.
type leaderFailures struct {
	Checks []string `json:"checks"`
}

// A Check tests the dependencies that a service needs in order to work. It maps the name of each dependency, such as
// "repository", to an error, or to nil if the dependency works. Names must mean the same in all services.
type Check func(context.Context) map[string]error

func (e *Elector) roundDuration() time.Duration { return e.cfg.LeaseTime / roundsPerLease }

// Monitor checks in the background whether this service should remain the leader. It resigns if the state store stays unusable,
// or if a standby is healthier than this service. check runs only while there is a standby.
func (t *Term) Monitor(check Check) {
	if t.lease == nil {
		return
	}
	m := &monitor{term: t, check: check, roundsSinceStandby: roundsToForgetStandby}
	t.watchers.Go(func() { m.run(t.Context) })
}

// monitor decides, round by round, whether the leader should resign.
type monitor struct {
	term  *Term
	check Check
	// roundsSinceStandby counts the rounds since a standby last reported. It does not advance while reports cannot be read.
	roundsSinceStandby int
	// storeFailures counts the consecutive rounds in which the state store was unusable.
	storeFailures int
	// roundsOutperformed counts the consecutive rounds in which a standby reported that it is healthier.
	roundsOutperformed int
	// published is what this leader has last written to failuresFile, or nil.
	published *[]string
}

// run checks once per round whether to resign, until the term ends.
func (m *monitor) run(ctx context.Context) {
	elector := m.term.elector
	for round := 0; clock.Sleep(ctx, elector.roundDuration()); round++ {
		if round%roundsPerQuietCheck != 0 && m.isQuiet() {
			continue
		}

		reason := m.runRound(ctx)
		if reason == nil || ctx.Err() != nil {
			continue
		}

		// If there is a standby, it will lead, and this service must post nothing while the new leader is unknown.
		elector.setSawLeader(m.hasStandby())
		m.term.Resign(reason)
	}
}

// hasStandby reports whether a standby has reported recently.
func (m *monitor) hasStandby() bool { return m.roundsSinceStandby < roundsToForgetStandby }

// isQuiet reports whether there is no standby and no sign of trouble with the state store.
func (m *monitor) isQuiet() bool {
	if m.hasStandby() || m.storeFailures > 0 {
		return false
	}
	return m.term.State.Err() == nil && time.Now().Before(m.term.lease.Deadline())
}

// runRound reads the standbys' reports and checks the state store. It returns the reason to resign, or nil to keep leading.
func (m *monitor) runRound(ctx context.Context) error {
	ctx, task := watchdog.Begin(ctx, "leader check")
	defer task.End()

	// Reports that could be read but not deleted still prove that there is a standby.
	reports, err := m.takeReports(ctx)
	if len(reports) > 0 {
		m.roundsSinceStandby = 0
	} else if err == nil {
		m.roundsSinceStandby++
	}

	saveErr := m.term.State.Err()
	if errors.Is(saveErr, state.ErrDeposed) {
		return saveErr
	}
	if err != nil {
		return m.recordStoreFailure(ctx, err)
	}
	if saveErr != nil {
		return m.recordStoreFailure(ctx, saveErr)
	}
	m.storeFailures = 0

	return m.compareWithStandbys(ctx, reports)
}

// compareWithStandbys returns the reason to resign once a standby has been healthier for roundsToResign rounds, and otherwise nil.
func (m *monitor) compareWithStandbys(ctx context.Context, reports map[string]standbyReport) error {
	if !m.hasStandby() {
		m.roundsOutperformed = 0
	}
	if len(reports) == 0 {
		return nil
	}

	// With these, a new standby can tell a broken cluster from a mistake in its own settings.
	own := m.check(ctx)
	if failures := listFailures(own); m.published == nil || !slices.Equal(*m.published, failures) {
		if err := state.Put(ctx, m.term.store, failuresFile, leaderFailures{Checks: failures}); err == nil {
			m.published = &failures
		}
	}

	for _, report := range reports {
		if reason := report.findAdvantage(own); reason != nil {
			m.roundsOutperformed++
			if m.roundsOutperformed < roundsToResign {
				return nil
			}
			return reason
		}
	}
	m.roundsOutperformed = 0
	return nil
}

// recordStoreFailure counts a round in which the state store was unusable. It returns the reason to resign, or nil to keep leading.
func (m *monitor) recordStoreFailure(ctx context.Context, err error) error {
	if m.storeFailures == 0 && ctx.Err() == nil {
		m.term.elector.cfg.Log.Warn("cannot use the state store", "error", err)
	}

	// A lease that is still being renewed would block a standby forever. With an expired lease there is nothing to hand over.
	renewed := time.Now().Before(m.term.lease.Deadline())
	m.storeFailures++
	if m.storeFailures >= roundsWithoutStore && (renewed || m.hasStandby()) {
		return fmt.Errorf("the state store cannot be used: %w", err)
	}
	return nil
}

// takeReports reads and deletes the reports of the standbys. It leaves out a report that this service wrote before it led.
// It returns the reports even if they cannot be deleted, because they still prove that there is a standby.
func (m *monitor) takeReports(ctx context.Context) (reports map[string]standbyReport, err error) {
	elector := m.term.elector
	ctx, cancel := context.WithTimeout(ctx, elector.roundDuration())
	defer cancel()

	err = state.UpdateOrReplace(ctx, m.term.store, standbysFile, func(all *map[string]standbyReport) error {
		reports = maps.Clone(*all)
		clear(*all)
		return nil
	})
	delete(reports, elector.id)
	return reports, err
}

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

		if !clock.Sleep(ctx, e.roundDuration()) {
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

	clock.Sleep(ctx, delay)
	return ctx.Err()
}

// listFailures returns the sorted names of the checks that have failed.
func listFailures(results map[string]error) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(results)), func(name string) bool { return results[name] == nil })
}
