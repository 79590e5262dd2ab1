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
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// A Board keeps what reconciles did and do, for the pages. Its methods may be called from many goroutines at
// once.
type Board struct {
	shelf shelf
	log   *slog.Logger
	now   func() time.Time

	mu      sync.Mutex
	planned map[string]Run // by cluster: of the reconcile that goes on
	running map[string]Run
	found   map[string]Cluster
	pauses  map[string]*state.Pause
	heads   map[string]Head // by repository
	changed chan struct{}   // closed at the next change

	rollouts      map[string][]rollouts.Record // by cluster
	backups       map[string][]Backup          // by cluster
	auditFailures map[string]Warning           // by repository
}

// A Head is the commit that a repository is followed to.
type Head struct {
	Repository string `json:"repository,omitempty"`
	Commit     Commit `json:"commit"`
	// Problems keep manifests of the commit from being applied.
	Problems []string `json:"problems,omitempty"`
	// Warning is set while the audit log cannot be pushed to the repository.
	Warning *Warning `json:"warning,omitempty"`

	clusters []string
}

// NewBoard is an empty one with a folder, of which nothing is read before Open.
func NewBoard(dir string, log *slog.Logger) *Board {
	return &Board{
		rollouts: map[string][]rollouts.Record{}, auditFailures: map[string]Warning{}, backups: map[string][]Backup{},
		shelf: shelf{dir}, log: log, now: time.Now, planned: map[string]Run{}, running: map[string]Run{}, found: map[string]Cluster{}, pauses: map[string]*state.Pause{}, heads: map[string]Head{}, changed: make(chan struct{}),
	}
}

// Open takes up the pages of an earlier process, which has ended. Reconciles that it did not end are shown as
// interrupted.
func (b *Board) Open() error { return b.shelf.open() }

// change is the end of every change. The board is locked.
func (b *Board) change() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// next is closed when something changes.
func (b *Board) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changed
}

// Planned hears of the plan of a reconcile before anything of it happens.
func (b *Board) Planned(p render.Plan) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.planned[p.Cluster] = planOf(p)
}

// Progress hears how a step ended.
func (b *Board) Progress(cluster string, step audit.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if run, on := b.running[cluster]; on {
		run.Record.Steps = slices.Clone(run.Record.Steps) // a request may be reading the old ones
		run.take(step)
		b.running[cluster] = run
		b.change()
	}
}

// SetStatus shows the status of a cluster at a commit.
func (b *Board) SetStatus(s status.Status, commit Commit) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := Cluster{Status: s, Commit: commit}
	if !s.Health.IsSteady() {
		c.ZoneLoss = nil
	}
	if s.Health.State == health.Unknown {
		c.ControlPlane = nil // what was seen last would read as healthy
	}
	if len(s.Stages) > 0 && s.Sync == status.Progressing {
		c.Ends = b.now().Add(s.StagesTake)
	}
	b.found[s.Name] = c
	b.change()
}

// SetPause shows the pause of a cluster; nil for none.
func (b *Board) SetPause(cluster string, pause *state.Pause) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !reflect.DeepEqual(b.pauses[cluster], pause) {
		b.pauses[cluster] = pause
		b.change()
	}
}

// Follow hears of the commit that a repository is followed to from now on. Clusters that it describes no longer leave
// the board; what was done to them stays to be read. also are clusters that are reconciled without valid manifests.
func (b *Board) Follow(repository string, commit Commit, units map[string]manifests.Unit, also ...string) {
	head := Head{Repository: repository, Commit: commit, clusters: slices.Clone(also)}
	for _, path := range slices.Sorted(maps.Keys(units)) {
		for _, p := range units[path].Errors() {
			head.Problems = append(head.Problems, p.String())
		}
		for _, c := range units[path].Clusters {
			head.clusters = append(head.clusters, c.Name)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(head.Problems) > 0 { // they may be why a cluster is not described any more
		head.clusters = append(head.clusters, b.heads[repository].clusters...)
	}
	b.heads[repository] = head
	b.change()
}

// Trail is an auditor that the board hears with. Subject is the first line of a commit's message.
func (b *Board) Trail(next audit.Recorder, subject func(commit string) string) audit.Recorder {
	return trail{b, subject, next}
}

type trail struct {
	board   *Board
	subject func(commit string) string
	audit.Recorder
}

func (t trail) Begin(r audit.Record) error {
	r.ID = cmp.Or(r.ID, rand.Text())
	if err := t.Recorder.Begin(r); err != nil {
		return err
	}
	subject := t.subject(r.Commit)
	t.keep(r.Cluster, func(b *Board) error {
		run := b.planned[r.Cluster]
		run.Record = r
		run.Subject = subject
		b.running[r.Cluster] = run
		return b.shelf.write(run)
	})
	return nil
}

func (t trail) Record(ctx context.Context, r audit.Record) error {
	subject := t.subject(r.Commit)
	t.keep(r.Cluster, func(b *Board) error {
		r.ID = cmp.Or(r.ID, b.running[r.Cluster].Record.ID, rand.Text())
		return b.end(r, subject)
	})
	return t.Recorder.Record(ctx, r)
}

// Forget lets go of a reconcile that neither changed nor refused anything.
func (t trail) Forget(cluster string) error {
	t.keep(cluster, func(b *Board) error {
		if run, begun := b.stop(cluster); begun {
			return b.shelf.remove(run)
		}
		return nil
	})
	return t.Recorder.Forget(cluster)
}

func (t trail) Interrupt(ctx context.Context, cluster, reason string) error {
	t.keep(cluster, func(b *Board) error {
		run, begun := b.stop(cluster)
		if !begun {
			return nil
		}
		run.Record.Result, run.Record.Reason, run.Record.Ended = audit.Interrupted, reason, b.now()
		return b.shelf.keep(run)
	})
	return t.Recorder.Interrupt(ctx, cluster, reason)
}

// keep changes the board. A page that cannot be kept is logged and stops nothing: the trail has all of it.
func (t trail) keep(cluster string, change func(*Board) error) {
	t.board.mu.Lock()
	defer t.board.mu.Unlock()
	err := change(t.board)
	t.board.change()
	if err != nil {
		t.board.log.Warn("the page of a reconcile was not kept", "cluster", cluster, "error", err)
	}
}

// stop takes the reconcile that goes on from the board.
func (b *Board) stop(cluster string) (run Run, begun bool) {
	run, begun = b.running[cluster]
	if !begun {
		run = b.planned[cluster]
	}
	delete(b.running, cluster)
	delete(b.planned, cluster)
	return run, begun
}

// end keeps a reconcile that ended, unless it only repeats the one before it.
func (b *Board) end(r audit.Record, subject string) error {
	run, begun := b.stop(r.Cluster)
	if begun {
		r.Began = run.Record.Began // its page keeps its name
	}
	run.Record = r
	run.Subject = subject
	if before := b.shelf.runs(r.Cluster, 1); len(before) > 0 && run.repeats(before[0]) {
		return b.shelf.remove(run)
	}
	return b.shelf.keep(run)
}

// cluster is one as it is known, with the reconcile that goes on. The board is locked.
func (b *Board) cluster(name string) Cluster {
	c, known := b.found[name]
	if !known {
		c = Cluster{Status: status.NotReconciled(name)}
	}
	c.Running = nil
	c.Pause = b.pauses[name]
	c.Rollouts = b.rollouts[name]
	c.Backups = b.backups[name]
	if run, on := b.running[name]; on {
		c.Running = &run
	}
	return c
}

// clusters are all that are followed, the one that needs a person most urgently first; the commits to which they are; and
// the names of others of which something is kept.
func (b *Board) clusters() (all []Cluster, heads []Head, others []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	names := slices.Collect(maps.Keys(b.running))
	for _, repository := range slices.Sorted(maps.Keys(b.heads)) {
		head := b.heads[repository]
		if warning, failed := b.auditFailures[repository]; failed {
			head.Warning = &warning
		}
		heads = append(heads, head)
		names = append(names, b.heads[repository].clusters...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		all = append(all, b.cluster(name))
	}
	slices.SortStableFunc(all, func(a, b Cluster) int { return status.Compare(a.Status, b.Status) })
	others = slices.DeleteFunc(b.shelf.clusters(), func(name string) bool { return slices.Contains(names, name) })
	return all, heads, others
}
