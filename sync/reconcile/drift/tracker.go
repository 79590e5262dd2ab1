package drift

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// A Store loads and saves the [History] of one cluster.
type Store interface {
	Load(ctx context.Context) (History, error)
	Save(ctx context.Context, h History) error
}

// A Role is what a process does with the history.
type Role int

const (
	// Preview only reads it, as quorate plan does.
	Preview Role = iota
	// Operator is quorate apply. It leaves the service's record of the applied manifests as it is: to the service, what it changes is drift.
	Operator
	// Service also logs drift, finds out who made it, and counts corrections.
	Service
)

// A Tracker tells drift from commits for one cluster, during one reconcile.
type Tracker struct {
	Role  Role
	Store Store
	// Log gets each finding when it is new, and Events says who changed what. Only a [Service] needs them.
	Log    *slog.Logger
	Events Events

	// saved is the history as the store has it, and cluster what was planned last.
	saved   History
	cluster desired.Cluster
}

// Evaluate is [Classify] with the stored history. The error is for a history that cannot be read; that it could not be saved is in
// the report.
func (t *Tracker) Evaluate(ctx context.Context, in Input) (plan diff.Plan, report Report, err error) {
	if t.Role == Preview && in.Plan.Empty() {
		return in.Plan, ReportUnmanaged(in.Plan, in.Now), nil
	}
	if t.saved, err = t.Store.Load(ctx); err != nil {
		return in.Plan, Report{}, fmt.Errorf("read the drift history of %s: %w", in.Cluster.Name, err)
	}
	t.cluster = in.Cluster
	history := t.saved
	if t.Role != Preview && history.Serial == 0 {
		history = history.withNextSerial(in.Now)
	}
	plan, report = Classify(in, history)
	if t.Role == Preview || t.saved.Serial == 0 && len(report.Findings) == 0 {
		return plan, report, nil
	}
	history = history.withFindings(report.Findings, in.Now)
	if history.Manifests != in.Cluster.Digest { // an ID in them that has matched nothing must not match later drift
		history = history.withNextSerial(in.Now)
		history.Manifests = in.Cluster.Digest
	}
	if t.Role == Service {
		t.logNewFindings(report.Findings)
		history = t.attribute(ctx, in.Cluster.Name, history, in.Plan, in.IDs, report.Findings, in.Now)
	}
	if err := t.save(ctx, history); err != nil {
		report.SaveError = err.Error()
	}
	return plan, report, nil
}

func (t *Tracker) logNewFindings(findings []Finding) {
	for _, f := range findings {
		if _, known := t.saved.Seen[f.key()]; !known {
			t.Log.Warn("drift", "cluster", t.cluster.Name, "what", f.Sentence(), "class", f.Risk.String(), "mode", f.Mode)
		}
	}
}

// RecordStart is called before the evaluated plan is carried out.
func (t *Tracker) RecordStart(ctx context.Context, report Report, now time.Time) error {
	return t.saveApplied(ctx, Applied{Done: report.Known, Pending: report.pending}, now)
}

// RecordDone is called when nothing is left of the evaluated manifests, apart from drift that is only reported.
func (t *Tracker) RecordDone(ctx context.Context, now time.Time) error {
	return t.saveApplied(ctx, Applied{Done: true}, now)
}

// saveApplied takes Done and Pending from progress.
func (t *Tracker) saveApplied(ctx context.Context, progress Applied, now time.Time) (err error) {
	next := t.saved
	if next.Serial == 0 {
		next = next.withNextSerial(now)
		next.Manifests = t.cluster.Digest
	}
	applied := &next.Applied
	applied.Pending = progress.Pending
	if t.Role == Service || applied.ByOperator || applied.Key == "" {
		applied.Key = Key(t.cluster)
		applied.Done = progress.Done
		applied.Pruning = pruningOf(t.cluster)
		applied.AMIs = pinnedAMIs(t.cluster)
		applied.ByOperator = t.Role == Operator
		if *applied, err = applied.withTopology(t.cluster.Topology); err != nil {
			return err
		}
	}
	return t.save(ctx, next)
}

// RecordDeletion is called before a cluster is deleted. If the deletion is reverted, what it has removed is then created again,
// whatever the drift policy says.
func (t *Tracker) RecordDeletion(ctx context.Context) (err error) {
	if t.saved, err = t.Store.Load(ctx); err != nil {
		return err
	}
	var next History
	if next.Applied, err = next.Applied.withTopology(topology.Topology{}); err != nil {
		return err
	}
	return t.save(ctx, next)
}

// RecordCorrections counts a correction for each finding whose resource is among those that a reconcile finished.
func (t *Tracker) RecordCorrections(ctx context.Context, report Report, done []topology.Ref, now time.Time) error {
	if t.Role != Service {
		return nil
	}
	corrected := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return f.Blocked() || !slices.Contains(done, f.Ref) })
	return t.save(ctx, t.saved.withCorrections(corrected, now))
}

func (t *Tracker) save(ctx context.Context, next History) error {
	if cmp.Equal(t.saved, next, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(Applied{}, "Topology")) { // the hash stands for it
		return nil
	}
	if err := t.Store.Save(ctx, next); err != nil {
		return err
	}
	t.saved = next
	return nil
}

// Stored keeps the history in the cluster's folder of the state store.
func Stored(s *state.Store) Store { return stored{s} }

type stored struct{ store *state.Store }

const document = "drift.json"

func (s stored) Load(ctx context.Context) (History, error) {
	h, _, err := state.Get[History](ctx, s.store, document)
	return h, err
}

func (s stored) Save(ctx context.Context, h History) error {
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
