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

// A Tracker tells drift from commits for one cluster, during one reconcile.
type Tracker struct {
	Store Store
	// Log gets each finding when it is new.
	Log *slog.Logger
	// Events says who changed what.
	Events Events
	// ReadOnly is for a service that cannot write tags: manifests count as applied once AWS was seen to match them.
	ReadOnly bool
}

// Evaluate takes the drift that must not be corrected out of a plan. It does so only if the tags in the state say that
// the cluster's manifests were fully applied before; otherwise, and for a deletion, the whole plan is a commit's. The
// error is for a history that cannot be read; that it could not be saved is in the report.
func (t *Tracker) Evaluate(ctx context.Context, c desired.Cluster, marks map[topology.Ref]topology.Tags, ids topology.Bindings, all diff.Plan, now time.Time) (diff.Plan, Report, error) {
	key := Key(c)
	applied := Applied(marks, key)
	if all.EndsCluster() || !applied && !t.ReadOnly {
		return all, ReportUnmanaged(key, all, now), nil
	}
	before, err := t.Store.Load(ctx)
	if err != nil {
		return all, Report{}, fmt.Errorf("read the drift history of %s: %w", c.Name, err)
	}
	history := before
	if history.Key != key {
		history = History{Key: key}
	}
	if history.Matched = !applied && (history.Matched || all.Empty()); !applied && !history.Matched {
		return all, ReportUnmanaged(key, all, now), nil
	}
	plan, report := Classify(all, c.Policy.Drift, history, now)
	if answer := report.Answer(); answer != "" && answer == c.Policy.Answer && !t.ReadOnly {
		t.Log.Info("drift that waited is put back, as it was answered", "cluster", c.Name, "answer", answer)
		history = history.release(report.Findings)
		plan, report = Classify(all, c.Policy.Drift, history, now)
	}
	for _, f := range report.Findings {
		if _, known := history.Seen[f.key()]; !known {
			t.Log.Warn("drift", "cluster", c.Name, "what", f.Sentence(), "class", f.Risk.String(), "mode", f.Mode)
		}
	}
	report.Key, report.history = key, t.attribute(ctx, c.Name, history.withFindings(report.Findings, now), all, ids, report.Findings, now)
	if err := t.save(ctx, before, report.history); err != nil {
		report.SaveError = err.Error()
	}
	return plan, report, nil
}

// RecordCorrections counts a correction for each finding whose resource is among those that a reconcile finished.
func (t *Tracker) RecordCorrections(ctx context.Context, report Report, done []topology.Ref, now time.Time) error {
	corrected := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return f.Blocked() || !slices.Contains(done, f.Ref) })
	return t.save(ctx, report.history, report.history.withCorrections(corrected, now))
}

// save writes nothing for a cluster that has no drift and had none.
func (t *Tracker) save(ctx context.Context, before, after History) error {
	empty := History{Key: after.Key}
	if equal(before, after) || before.Key == "" && equal(after, empty) {
		return nil
	}
	return t.Store.Save(ctx, after)
}

func equal(a, b History) bool { return cmp.Equal(a, b, cmpopts.EquateEmpty()) }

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
