package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// A Board stores the status of each cluster and its running and recent reconciles, for the UI. It is safe for concurrent use.
type Board struct {
	store runStore
	log   *slog.Logger
	now   func() time.Time

	mu       sync.Mutex
	planned  map[string]Run // plan of the current reconcile, by cluster
	running  map[string]Run
	statuses map[string]Cluster
	pauses   map[string]*state.Pause
	head     Head
	changed  chan struct{} // closed and replaced at each change

	rollouts map[string][]rollouts.Record // by cluster
	backups  map[string][]Backup          // by cluster
}

// A Head is the commit that the service currently applies.
type Head struct {
	Commit Commit `json:"commit"`
	// Problems are the errors that prevent manifests of the commit from being applied.
	Problems []string `json:"problems,omitempty"`
	// Warning is set while the audit log cannot be pushed to the repository.
	Warning *Warning `json:"warning,omitempty"`

	clusters []string
}

// NewBoard returns an empty board that stores the records of reconciles (runs) in dir. It does no I/O; call [Board.Open]
// before use.
func NewBoard(dir string, log *slog.Logger) *Board {
	return &Board{
		store:    runStore{dir: dir},
		log:      log,
		now:      time.Now,
		changed:  make(chan struct{}),
		planned:  map[string]Run{},
		running:  map[string]Run{},
		statuses: map[string]Cluster{},
		pauses:   map[string]*state.Pause{},
		rollouts: map[string][]rollouts.Record{},
		backups:  map[string][]Backup{},
	}
}

// Open prepares the runs that an earlier process stored, and marks its unfinished ones as interrupted. That process must have
// exited.
func (b *Board) Open() error { return b.store.open() }

// notifyChangeLocked wakes all event streams. Call it after every change, with b.mu locked.
func (b *Board) notifyChangeLocked() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// nextChange returns a channel that is closed at the next change of the board.
func (b *Board) nextChange() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// SetPlan stores the plan of a reconcile. Call it before the first step runs.
func (b *Board) SetPlan(plan render.Plan) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.planned[plan.Cluster] = newRunFromPlan(plan)
}

// UpdateStep updates the outcome of one step in the cluster's running reconcile, if there is one.
func (b *Board) UpdateStep(cluster string, step audit.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if run, isRunning := b.running[cluster]; isRunning {
		run.Record.Steps = slices.Clone(run.Record.Steps) // a request may be reading the old ones
		run.updateStep(step)
		b.running[cluster] = run
		b.notifyChangeLocked()
	}
}

// SetStatus sets the status to show for a cluster, and the commit that it refers to.
func (b *Board) SetStatus(s status.Status, commit Commit) {
	b.mu.Lock()
	defer b.mu.Unlock()

	cluster := Cluster{Status: s, Commit: commit}
	if !s.Health.IsSteady() {
		cluster.ZoneLoss = nil
	}
	if s.Health.State == health.Unknown {
		cluster.ControlPlane = nil // the last observation would appear healthy
	}
	if len(s.Stages) > 0 && s.Sync == status.Progressing {
		cluster.EstimatedEnd = b.now().Add(s.StagesDuration)
	}

	b.statuses[s.Name] = cluster
	b.notifyChangeLocked()
}

// SetPause sets the pause to show for a cluster. pause is nil if the cluster is not paused.
func (b *Board) SetPause(cluster string, pause *state.Pause) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(b.pauses[cluster], pause) {
		b.pauses[cluster] = pause
		b.notifyChangeLocked()
	}
}

// SetHead sets the head commit. Clusters that the commit no longer defines are removed from the board, but
// their history stays available. units are the commit's decoded manifests, by path. extraClusters stay on the board even if
// they have no valid manifests.
func (b *Board) SetHead(commit Commit, units map[string]manifests.Unit, extraClusters ...string) {
	head := Head{Commit: commit, clusters: slices.Clone(extraClusters)}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		for _, problem := range units[path].Errors() {
			head.Problems = append(head.Problems, problem.String())
		}
		for _, cluster := range units[path].Clusters {
			head.clusters = append(head.clusters, cluster.Name)
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if len(head.Problems) > 0 { // an invalid manifest may be why a cluster is missing, so keep the previous clusters
		head.clusters = append(head.clusters, b.head.clusters...)
	}
	slices.Sort(head.clusters)
	head.clusters = slices.Compact(head.clusters)

	head.Warning = b.head.Warning
	b.head = head
	b.notifyChangeLocked()
}

// WrapRecorder returns a Recorder that shows each reconcile on the board and forwards every call to next. subject returns the first
// line of a commit's message.
func (b *Board) WrapRecorder(next audit.Recorder, subject func(commit string) string) audit.Recorder {
	return boardRecorder{Recorder: next, board: b, subject: subject}
}

// boardRecorder wraps an [audit.Recorder], and mirrors the start and end of each reconcile on a [Board].
type boardRecorder struct {
	audit.Recorder
	board   *Board
	subject func(commit string) string
}

// Begin saves the start of a reconcile in the audit log, and then shows the reconcile as running.
func (rec boardRecorder) Begin(record audit.Record) error {
	record.ID = cmp.Or(record.ID, rand.Text())
	if err := rec.Recorder.Begin(record); err != nil {
		return err
	}

	subject := rec.subject(record.Commit)
	rec.updateBoard(record.Cluster, func(b *Board) error {
		run := b.planned[record.Cluster]
		run.Record = record
		run.Subject = subject
		b.running[record.Cluster] = run
		return b.store.write(run)
	})
	return nil
}

// Record stores a finished reconcile for the UI, and then forwards it to the audit log.
func (rec boardRecorder) Record(ctx context.Context, record audit.Record) error {
	subject := rec.subject(record.Commit)
	rec.updateBoard(record.Cluster, func(b *Board) error {
		record.ID = cmp.Or(record.ID, b.running[record.Cluster].Record.ID, rand.Text())
		return b.finishRunLocked(record, subject)
	})
	return rec.Recorder.Record(ctx, record)
}

// Forget removes a reconcile that neither changed nor refused anything.
func (rec boardRecorder) Forget(cluster string) error {
	rec.updateBoard(cluster, func(b *Board) error {
		if run, begun := b.takeRunLocked(cluster); begun {
			return b.store.remove(run)
		}
		return nil
	})
	return rec.Recorder.Forget(cluster)
}

// Interrupt stores the cluster's running reconcile, if any, as interrupted, and then forwards the call to the audit log.
func (rec boardRecorder) Interrupt(ctx context.Context, cluster, reason string) error {
	rec.updateBoard(cluster, func(b *Board) error {
		run, begun := b.takeRunLocked(cluster)
		if !begun {
			return nil
		}

		run.Record.Result = audit.Interrupted
		run.Record.Reason = reason
		run.Record.Ended = b.now()
		return b.store.writeAndPrune(run)
	})
	return rec.Recorder.Interrupt(ctx, cluster, reason)
}

// updateBoard calls change with the board locked, and notifies browsers. An error is only logged, because the audit log has the
// same data.
func (rec boardRecorder) updateBoard(cluster string, change func(*Board) error) {
	rec.board.mu.Lock()
	defer rec.board.mu.Unlock()

	err := change(rec.board)
	rec.board.notifyChangeLocked()
	if err != nil {
		rec.board.log.Warn("the page of a reconcile was not kept", "cluster", cluster, "error", err)
	}
}

// takeRunLocked removes the cluster's current reconcile from the board and returns it. If begun is false, the run has only its
// plan. b.mu must be locked.
func (b *Board) takeRunLocked(cluster string) (run Run, begun bool) {
	run, begun = b.running[cluster]
	if !begun {
		run = b.planned[cluster]
	}
	delete(b.running, cluster)
	delete(b.planned, cluster)
	return run, begun
}

// finishRunLocked stores a finished reconcile, unless it only repeats the previous one. b.mu must be locked.
func (b *Board) finishRunLocked(record audit.Record, subject string) error {
	run, begun := b.takeRunLocked(record.Cluster)
	if begun {
		record.Began = run.Record.Began // the file name contains this time
	}
	run.Record = record
	run.Subject = subject

	if before := b.store.finishedRuns(record.Cluster, 1); len(before) > 0 && run.isRepeatOf(before[0]) {
		return b.store.remove(run)
	}
	return b.store.writeAndPrune(run)
}

// clusterLocked returns a cluster's status with its pause, rollouts, backups and running reconcile. b.mu must be locked.
func (b *Board) clusterLocked(name string) Cluster {
	cluster, known := b.statuses[name]
	if !known {
		cluster = Cluster{Status: status.NotReconciled(name)}
	}

	cluster.Running = nil
	cluster.Pause = b.pauses[name]
	cluster.Rollouts = b.rollouts[name]
	cluster.Backups = b.backups[name]
	if run, isRunning := b.running[name]; isRunning {
		cluster.Running = &run
	}
	return cluster
}

// listClusters returns the managed clusters, most urgent first, and the head. others names the clusters that
// are no longer managed but still have stored runs.
func (b *Board) listClusters() (all []Cluster, head Head, others []string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	names := slices.Collect(maps.Keys(b.running))
	names = append(names, b.head.clusters...)
	slices.Sort(names)
	names = slices.Compact(names)

	for _, name := range names {
		all = append(all, b.clusterLocked(name))
	}
	slices.SortStableFunc(all, func(a, b Cluster) int { return status.Compare(a.Status, b.Status) })

	others = slices.DeleteFunc(b.store.listClusters(), func(name string) bool { return slices.Contains(names, name) })
	return all, b.head, others
}
