package reconcile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/actual/watch"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/sync/rules"
)

// watchFacts is the watch of a cluster as this process knows it. Probes advance it too, and store nothing.
type watchFacts struct {
	record watch.Record
	result watch.Result
	// stored is what the state store had when it was last read or written. loadErr is why the last read failed.
	stored  records.Watch
	loadErr error
	// copiedSerial is that of the copy in the record of the rollout.
	copiedSerial int64
	// checks and outdated are those of the last reconcile.
	checks   []rules.Check
	outdated map[string]bool
}

// withStored returns the facts after a read of the state store. What this process has seen since its last read still counts, unless
// another has written meanwhile. A record that is lost or older repairs nothing.
func (f watchFacts) withStored(stored records.Watch, err error) watchFacts {
	switch {
	case stored.Serial < f.stored.Serial, isSameWatch(stored.Record, f.stored.Record):
	case f.loadErr != nil && f.record.Written.After(stored.Written): // this process has written while it could not read the record
		f.record = f.record.WithDamageOf(stored.Record)
	default:
		f.record = stored.Record
	}

	f.loadErr = err
	if err == nil {
		stored.Serial = max(stored.Serial, f.stored.Serial)
		f.stored = stored
	}
	return f
}

// isSameWatch compares two records as they are stored.
func isSameWatch(a, b watch.Record) bool {
	encodedA, _ := json.Marshal(a) // a record has nothing that cannot be encoded
	encodedB, _ := json.Marshal(b)
	return bytes.Equal(encodedA, encodedB)
}

// advance returns the facts after an observation. rolling has the settings of the groups.
func (f watchFacts) advance(in watch.Input, rolling map[topology.Ref]topology.RollingUpdate) watchFacts {
	for _, settings := range rolling {
		in.Limit = max(in.Limit, settings.RecoveryLimit())
		in.Ignored = append(in.Ignored, settings.IgnoreHealth...)
	}
	in.Limit = cmp.Or(in.Limit, topology.DefaultReadyWithin)

	f.outdated = in.Outdated
	f.record, f.result = watch.Advance(f.record, in)

	// The record may know of damage that nothing else shows.
	if f.loadErr != nil {
		f.result.Wait = rollout.ExplainStoreFailure(f.loadErr)
	}
	return f
}

func (f watchFacts) outcome() health.Outcome {
	return health.Outcome{Findings: slices.Concat(f.result.Damage, f.result.Regressions), Pending: f.result.Pending}
}

// newWatchInput returns what a reconcile tells the watch, apart from the checks. removal is that of the rollout's record.
func newWatchInput(in apply.Input, request actual.Request, removal rollout.Removal) watch.Input {
	pending, isHalted := removal.ConfirmationRequest(in.Confirmations)
	told := watch.Input{
		Observation:     in.Observation,
		HasAllBalancers: request.Rollout,
		IsAboutToWrite:  (in.Mode.AppliesPlan() && !in.Plan.Empty()) || len(in.Growth) > 0,
		Outdated:        map[string]bool{},
		AcceptsPending:  (isHalted && pending.Confirmed) || in.StrandsVolumes,
		Stranded:        in.StrandedWorkloads,
	}
	for id, disposition := range in.Dispositions {
		if disposition.IsOld() {
			told.Outdated[id] = true
		}
	}
	if in.Emptying.Confirmed {
		told.AcceptedBalancers = slices.Collect(maps.Keys(in.LosingBalancers))
	}
	return told
}

// advanceWatch returns the facts after the observation of a probe, unless that has left the watch to the reconciles.
func (r *Reconciler) advanceWatch(ctx context.Context, facts healthFacts, began time.Time, seen actual.Observation) healthFacts {
	if facts.isRolling(began) {
		return facts
	}

	in := watch.Input{Observation: seen, Outdated: facts.watch.outdated}
	if checks := facts.watch.checks; len(checks) > 0 && facts.watch.record.IsOpen(seen.At) {
		in.Checks, in.HasChecks = r.cfg.Backend.EvaluateChecks(ctx, facts.cluster, checks), true
	}
	facts.watch = facts.watch.advance(in, facts.settings.Rolling)
	return facts
}

// isRolling reports whether reconciles follow each other closely, and advance the watch. The instances that a probe knows are then out of
// date within seconds, and most workloads have a pod that is starting, so it would list nearly all pods.
func (f healthFacts) isRolling(now time.Time) bool {
	return f.settings.Intent.Changing && now.Sub(f.reconciledAt) < time.Minute
}

// A watchWriter tells the watch what the operations of one reconcile do, and stores its record before they do it. Its failures are only
// logged: a repair must go on, this process remembers the record, and the next reconcile tries again. It is safe for concurrent use.
type watchWriter struct {
	run reconcileRun
	in  apply.Input

	mu         netutil.Mutex
	facts      watchFacts
	hasWritten bool
}

// announceWrite is called before each write to AWS.
func (w *watchWriter) announceWrite(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.hasWritten {
		w.recordWrite()
		w.save(ctx)
	}
}

// announceDrains implements [apply.Input.AnnounceDrains].
func (w *watchWriter) announceDrains(ctx context.Context, instances []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.facts.record = w.facts.record.WithDrains(w.in.Observation, instances)
	if !w.hasWritten {
		w.recordWrite()
	}
	w.save(ctx)
}

func (w *watchWriter) recordWrite() {
	w.hasWritten = true
	now := w.run.planner.Now()

	if w.in.Mode.AppliesPlan() && w.in.Plan.Disturbs() {
		w.facts.record = w.facts.record.WithDisturbance(now, w.run.Commit)
	} else {
		w.facts.record = w.facts.record.WithWrite(now)
	}

	// Karpenter drains its own nodes, but it does so for this change.
	if w.in.Mode.AppliesPlan() && slices.ContainsFunc(w.in.Plan.Changes, diff.Change.ReplacesKarpenterNodes) {
		var pooled []string
		for _, instance := range w.in.Instances {
			if !instance.Pool.IsZero() {
				pooled = append(pooled, instance.ID)
			}
		}
		w.facts.record = w.facts.record.WithDrains(w.in.Observation, pooled)
	}
}

// finish stores the record and its copy after the operations, and returns the facts. isSuccess says that the change is one.
func (w *watchWriter) finish(ctx context.Context, report apply.Report, isSuccess bool) watchFacts {
	if w.hasWritten || report.Acted() {
		w.recordWrite()
	}
	if isSuccess {
		w.facts.record = w.facts.record.WithSuccess()
	}
	w.save(ctx)

	if w.facts.stored.Serial == w.facts.copiedSerial || !w.run.mayWrite() {
		return w.facts
	}
	if err := w.run.planner.Store.CopyWatch(ctx, w.run.Cluster, w.facts.stored); err != nil && ctx.Err() == nil {
		w.run.cfg.Log.Warn("cannot store the copy of the watch's record", "cluster", w.run.Cluster.Name, "error", apply.ReasonOf(err).String())
	}
	return w.facts
}

func (w *watchWriter) save(ctx context.Context) {
	if !w.run.mayWrite() || w.facts.loadErr != nil || isSameWatch(w.facts.record, w.facts.stored.Record) {
		return
	}

	next := records.Watch{Record: w.facts.record, Serial: max(w.facts.stored.Serial+1, w.run.planner.Now().Unix())}
	if err := w.run.planner.Store.SaveWatch(ctx, w.run.Cluster, next); err != nil {
		w.run.cfg.Log.Warn("a restart may forget what the watch has seen", "cluster", w.run.Cluster.Name, "error", apply.ReasonOf(err).String())
		return
	}
	w.facts.stored = next
}
