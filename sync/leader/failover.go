package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/state"
)

// Standbys report, and the leader reads their reports, twice in a lease time: a round is 10 s by default.
const (
	roundsPerLease = 2
	// roundsToResign is how often in a row a standby must be better. It rides out an outage that ends for the standby a
	// moment before it does for the leader.
	roundsToResign = 3
	// roundsWithoutStore is how long the leader may be unable to use its store, three lease times. Until then it posts
	// the error, which no other service could if S3 is down for all.
	roundsWithoutStore = 6
	// roundsAlone is how often a leader without a standby and without trouble checks for one: every 30 s.
	roundsAlone = 3
	// standbysFile is in the state folder, so that writing it proves the permission for the other documents.
	standbysFile = "standbys.json"
)

// A Check tests what a service needs in order to work. It maps the name of each need, such as "repository", to an error,
// or to nil if the need is met. Names must mean the same in all services.
type Check func(context.Context) map[string]error

// standbyReport lists the needs that are met on a standby. The leader deletes what it has read, so a report is fresh
// without any clock.
type standbyReport struct {
	Holder lease.Holder `json:"holder"`
	Passed []string     `json:"passed"`
}

// betterThan reports that the standby meets every need that the leader does, and one that fails there. Since this is a
// strict order, leadership cannot move in a circle, and an outage that affects all services moves nothing.
func (r standbyReport) betterThan(leader map[string]error) (reason error) {
	for _, name := range slices.Sorted(maps.Keys(leader)) {
		switch err, passed := leader[name], slices.Contains(r.Passed, name); {
		case err == nil && !passed:
			return nil
		case err != nil && passed && reason == nil:
			reason = fmt.Errorf("%s works for %s, but not here: %w", name, r.Holder, err)
		}
	}
	return reason
}

func (e *Elector) round() time.Duration { return e.cfg.LeaseTime / roundsPerLease }

// reportAsStandby tells the leader what this service could do, until ctx ends.
func (e *Elector) reportAsStandby(ctx context.Context, store *state.Store, check Check) {
	for ok := true; ok; ok = sleep(ctx, e.round()) {
		report := standbyReport{Holder: e.cfg.Identity}
		handicap := time.Duration(0)
		for name, err := range check(ctx) {
			if err == nil {
				report.Passed = append(report.Passed, name)
			} else {
				handicap = e.round()
			}
		}
		if ctx.Err() != nil {
			return
		}
		slices.Sort(report.Passed)
		e.mu.Lock()
		e.handicap = handicap
		e.mu.Unlock()
		err := state.Update(ctx, store, standbysFile, func(all *map[string]standbyReport) error {
			if *all == nil {
				*all = map[string]standbyReport{}
			}
			(*all)[e.id] = report
			return nil
		})
		if err != nil && ctx.Err() == nil {
			e.cfg.Log.Debug("the leader was not told that this standby is ready", "error", err)
		}
	}
}

// yield lets healthier services take a free lease first.
func (e *Elector) yield(ctx context.Context, _ lease.Record) error {
	e.mu.Lock()
	handicap := e.handicap
	e.mu.Unlock()
	sleep(ctx, handicap)
	return ctx.Err()
}

// Monitor resigns, in the background, if the state store stays unusable or a standby could do what this service cannot.
// The check runs only while there is a standby.
func (t *Term) Monitor(check Check) {
	if t.lease == nil {
		return
	}
	t.watchers.Go(func() {
		m := monitor{term: t, check: check, sinceStandby: roundsWithoutStore}
		for round := 0; sleep(t.Context, t.elector.round()); round++ {
			if round%roundsAlone != 0 && m.isQuiet() {
				continue
			}
			if reason := m.evaluate(t.Context); reason != nil && t.Context.Err() == nil {
				t.elector.mu.Lock()
				t.elector.sawLeader = m.hasStandby() // then it stays silent if it cannot read who took over
				t.elector.mu.Unlock()
				t.Resign(reason)
			}
		}
	})
}

// monitor counts rounds.
type monitor struct {
	term  *Term
	check Check
	// sinceStandby stops counting while the store is unusable.
	sinceStandby, withoutStore, outdone int
}

func (m *monitor) hasStandby() bool { return m.sinceStandby < roundsWithoutStore }

// isQuiet reports that there is no standby, and no sign of trouble with the store.
func (m *monitor) isQuiet() bool {
	return !m.hasStandby() && m.withoutStore == 0 && m.term.State.Err() == nil && time.Now().Before(m.term.lease.Until())
}

// evaluate runs one round, and returns the reason to resign, if any.
func (m *monitor) evaluate(ctx context.Context) error {
	reports, err := m.takeReports(ctx)
	if len(reports) > 0 {
		m.sinceStandby = 0
	} else if err == nil {
		m.sinceStandby++
	}
	saveErr := m.term.State.Err()
	if errors.Is(saveErr, state.ErrDeposed) {
		return saveErr
	}
	if err = cmp.Or(err, saveErr); err != nil {
		if m.withoutStore == 0 && ctx.Err() == nil {
			m.term.elector.cfg.Log.Warn("cannot use the state store", "error", err)
		}
		// A lease that is still renewed would block a standby for ever. One that is not has nothing to hand over.
		renewed := time.Now().Before(m.term.lease.Until())
		if m.withoutStore++; m.withoutStore >= roundsWithoutStore && (renewed || m.hasStandby()) {
			return fmt.Errorf("the state store cannot be used: %w", err)
		}
		return nil
	}
	m.withoutStore = 0
	if !m.hasStandby() {
		m.outdone = 0
	}
	if len(reports) == 0 {
		return nil
	}
	own := m.check(ctx)
	for _, report := range reports {
		if reason := report.betterThan(own); reason != nil {
			if m.outdone++; m.outdone < roundsToResign {
				return nil
			}
			return reason
		}
	}
	m.outdone = 0
	return nil
}

func (m *monitor) takeReports(ctx context.Context) (reports map[string]standbyReport, err error) {
	e := m.term.elector
	ctx, cancel := context.WithTimeout(ctx, e.round())
	defer cancel()
	err = state.Update(ctx, m.term.store, standbysFile, func(all *map[string]standbyReport) error {
		reports = maps.Clone(*all)
		clear(*all)
		return nil
	})
	delete(reports, e.id)
	return reports, err
}

// sleep is false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
