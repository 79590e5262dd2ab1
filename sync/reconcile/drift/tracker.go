package drift

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
)

// A Role determines how a process uses the history.
type Role int

const (
	// Preview only reads the history, as quorate plan does.
	Preview Role = iota
	// Operator is quorate apply. It does not overwrite a service's record of the applied manifests, or the service would take
	// its own manifests for a revert, and undo an urgent change whatever the drift policy says.
	Operator
	// Service also logs drift, finds out who caused it, and counts corrections.
	Service
)

// A Tracker finds one cluster's drift, the changes to AWS that no commit asked for, and updates its history, during one
// reconcile. Call [Tracker.Evaluate] first: all Record methods but RecordDeletion build on the history that it has loaded.
type Tracker struct {
	Role  Role
	Store Store
	// Log receives each new finding (a drifted field or resource), and Events finds its cause. Only the [Service] role needs
	// them.
	Log    *slog.Logger
	Events Events

	// saved is the history as it is in the store. cluster is the cluster of the last Evaluate call.
	saved   History
	cluster desired.Cluster
}

// Evaluate compares the plan with the last applied manifests to find the drift. It returns the plan without the drift that is
// only reported, and a report of all drift. Unless the role is [Preview], it saves the findings in the history. It returns an
// error if the history cannot be read. A failure to save it goes into [Report.SaveError].
func (t *Tracker) Evaluate(ctx context.Context, in Input) (diff.Plan, Report, error) {
	if t.Role == Preview && in.Plan.Empty() {
		return in.Plan, ReportUnmanaged(in.Plan, in.Now), nil
	}

	history, err := t.Store.Load(ctx)
	if err != nil {
		return diff.Plan{}, Report{}, fmt.Errorf("read the drift history of %s: %w", in.Cluster.Name, err)
	}
	t.saved = history
	t.cluster = in.Cluster

	if t.Role != Preview && history.Serial == 0 {
		history = history.withNextSerial(in.Now)
	}
	plan, report := Classify(in, history)

	hasNothingToRecord := t.saved.Serial == 0 && len(report.Findings) == 0
	if t.Role == Preview || hasNothingToRecord {
		return plan, report, nil
	}

	// Confirmed drift keeps its serial until its correction begins. Otherwise a correction that waits for Sunday's window would be
	// found as new drift in the next reconcile, and each confirmation would only lead to another ID.
	history = history.withFindings(slices.Concat(report.Findings, report.Confirmed), in.Now)
	if !report.isRolling {
		history.CountedInRollout = nil
	}
	if history.Manifests != in.Cluster.Digest { // an unused confirmation ID in the manifests must not match later drift
		history = history.withNextSerial(in.Now)
		history.Manifests = in.Cluster.Digest
	}
	if t.Role == Service {
		t.logNewFindings(report.Findings)
		history = t.attributeFindings(ctx, in, history, report.Findings)
		report.News = listNews(t.saved, history, report.Findings)
	}

	if err := t.save(ctx, history); err != nil {
		report.SaveError = err.Error()
		report.News = nil // the next check finds it again
	}
	return plan, report, nil
}

func (t *Tracker) logNewFindings(findings []Finding) {
	for _, f := range findings {
		if _, known := t.saved.Seen[f.key()]; !known {
			t.Log.Warn("drift", "cluster", t.cluster.Name, "what", f.Describe(), "class", f.Risk.String(), "mode", f.Mode)
		}
	}
}

// RecordStart saves the manifests of the last Evaluate call, and the fields that are about to change, so that those are not taken
// for drift later. It must be called before the plan is applied.
func (t *Tracker) RecordStart(ctx context.Context, report Report, now time.Time) error {
	// Forget the confirmed drift, so that it needs a new confirmation if it returns.
	t.saved.Seen = maps.Clone(t.saved.Seen)
	for _, finding := range report.Confirmed {
		delete(t.saved.Seen, finding.key())
	}

	return t.saveApplied(ctx, Applied{Done: report.PreviouslyApplied, Irreversible: report.Irreversible, Pending: report.pending}, now)
}

// RecordPending saves parts that are about to change while the rest of the plan waits. Otherwise they would count as drift once
// the commit is reverted.
func (t *Tracker) RecordPending(ctx context.Context, parts Parts) error {
	next := t.saved
	next.Applied.Pending = next.Applied.Pending.union(parts)
	return t.save(ctx, next)
}

// RecordDone saves that the evaluated manifests are fully applied, apart from drift that is only reported.
func (t *Tracker) RecordDone(ctx context.Context, now time.Time) error {
	return t.saveApplied(ctx, Applied{Done: true}, now)
}

// saveApplied records the evaluated cluster as applied, with Done, Irreversible and Pending from progress. If a service wrote the
// record, other roles update only Pending and [History.Command].
func (t *Tracker) saveApplied(ctx context.Context, progress Applied, now time.Time) (err error) {
	next := t.saved
	if next.Serial == 0 {
		next = next.withNextSerial(now)
		next.Manifests = t.cluster.Digest
	}

	applied := &next.Applied
	applied.Pending = progress.Pending
	snapshot := &next.Command
	writtenByService := applied.Key != "" && !applied.ByOperator
	if t.Role == Service || !writtenByService {
		if applied.Key != Key(t.cluster) || !progress.Done || t.Role != Operator {
			applied.DoneAt = time.Time{}
		}
		if progress.Done && t.Role == Operator && applied.DoneAt.IsZero() {
			applied.DoneAt = now.UTC().Truncate(time.Second)
		}

		applied.Key = Key(t.cluster)
		applied.Done = progress.Done
		applied.Irreversible = progress.Irreversible
		applied.Finished = applied.Finished.withProgress(t.cluster, progress.Done)
		applied.Pruning = pruningOf(t.cluster)
		applied.Held = listHeldGroups(t.cluster)
		applied.ByOperator = t.Role == Operator
		snapshot = &applied.Snapshot
	}

	snapshot.AMIs = pinnedAMIs(t.cluster)
	if *snapshot, err = snapshot.withTopology(t.cluster.Topology); err != nil {
		return err
	}

	// Without drift, whatever a command has changed has been merged or undone.
	if t.Role == Service && progress.Done && len(next.Seen) == 0 {
		next.Command = Snapshot{}
	}
	return t.save(ctx, next)
}

// RecordDeletion resets the history to an empty topology before a cluster is deleted. If the deletion is reverted, the deleted
// resources are then recreated, whatever the drift policy says.
func (t *Tracker) RecordDeletion(ctx context.Context) (err error) {
	if t.saved, err = t.Store.Load(ctx); err != nil {
		return fmt.Errorf("read the drift history: %w", err)
	}

	empty, err := Snapshot{}.withTopology(topology.Topology{})
	if err != nil {
		return err
	}
	return t.save(ctx, History{Applied: Applied{Snapshot: empty}})
}

// RecordCorrections records a correction for each finding that the plan corrects and whose resource is in done, so that drift
// that keeps returning is noticed. Only the [Service] role does so.
func (t *Tracker) RecordCorrections(ctx context.Context, report Report, done []topology.Ref, now time.Time) error {
	if t.Role != Service {
		return nil
	}
	corrected := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool {
		return f.Blocked() || !slices.Contains(done, f.Ref)
	})

	next := t.saved.withCorrections(corrected, now)
	if report.isRolling {
		next = next.withCountedInRollout(corrected)
	}
	return t.save(ctx, next)
}

// save writes the history if it has changed.
func (t *Tracker) save(ctx context.Context, next History) error {
	withoutTopology := cmpopts.IgnoreFields(Snapshot{}, "Topology") // comparing Hash is enough
	if cmp.Equal(t.saved, next, cmpopts.EquateEmpty(), withoutTopology) {
		return nil
	}

	if err := t.Store.Save(ctx, next); err != nil {
		return err
	}
	t.saved = next
	return nil
}

// News is what one check has learned about a drift that it does not correct: that it exists, or who has made it.
type News struct {
	Resource, Path string
	// Have and Want are empty if the drift was corrected before CloudTrail had its cause.
	Have, Want string
	Event      *Event
}

// listNews compares the history before a check with the one after it.
func listNews(before, after History, findings []Finding) (all []News) {
	for _, key := range slices.Sorted(maps.Keys(after.Traces)) {
		trace := after.Traces[key]
		news := News{Event: trace.Event}
		news.Resource, news.Path, _ = strings.Cut(key, " ")
		isNews := trace.Event != nil && before.Traces[key].Event == nil

		if at := slices.IndexFunc(findings, func(f Finding) bool { return f.key() == key }); at >= 0 {
			_, wasSeen := before.Seen[key]
			isNews = findings[at].Blocked() && (isNews || !wasSeen)
			news.Have = findings[at].Have
			news.Want = findings[at].Want
		}

		if isNews {
			all = append(all, news)
		}
	}
	return all
}

// A Store loads and saves the [History] of one cluster.
type Store interface {
	Load(ctx context.Context) (History, error)
	Save(ctx context.Context, h History) error
}

// NewStateStore returns a Store that keeps the history in the cluster's folder of the state store.
func NewStateStore(s *state.Store) Store { return stateStore{store: s} }

type stateStore struct{ store *state.Store }

const document = "drift.json"

func (s stateStore) Load(ctx context.Context) (History, error) {
	h, _, err := state.Get[History](ctx, s.store, document)
	return h, err
}

func (s stateStore) Save(ctx context.Context, h History) error {
	return state.Update(ctx, s.store, document, func(old *History) error {
		*old = h
		return nil
	})
}

// A File keeps the history on the local disk, for a service that may not write to the state store. It is a cache: if it
// is missing or damaged, the history starts again.
type File string

// Load never fails.
func (f File) Load(context.Context) (History, error) {
	var h History
	if durable.ReadJSON(string(f), &h) != nil {
		return History{}, nil //nolint:nilerr // it is a cache
	}
	return h, nil
}

// Save replaces the file, and creates its directory.
func (f File) Save(_ context.Context, h History) error { return durable.WriteJSON(string(f), h) }
