// Package watchdog tells work that is stuck from work that is slow.
//
// Each loop of the service calls [Begin] for each iteration, and each network client calls [Heartbeat] before each call. A [Task]
// is stuck if it has neither ended nor begun another call within [Timeout] of its last call's deadline. So an idle loop, a long
// download, and any number of calls that fail at their deadlines are all healthy.
//
// The [Watchdog] travels in the context. Without one, as in commands other than the service, nothing is reported.
package watchdog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Timeout is how long a task may be silent. It allows for local work, such as indexing a large pack on a slow disk, and
// exceeds the 15 minutes that a download of kops may take.
const Timeout = 20 * time.Minute

// A Watchdog tracks the tasks in progress. The zero value is ready, and safe for concurrent use.
type Watchdog struct {
	tasks sync.Map // a set of *Task
}

// A Task is one iteration of a loop.
type Task struct {
	watchdog *Watchdog
	loop     string

	mu sync.Mutex
	// busyUntil is the latest deadline of the task's calls, or the time of its last sign of life if that is later.
	busyUntil time.Time
	// suspended counts the calls of [Task.Suspend] that have not been resumed.
	suspended int
}

type (
	watchdogKey struct{}
	taskKey     struct{}
)

// NewContext returns a context whose tasks w tracks.
func NewContext(ctx context.Context, w *Watchdog) context.Context {
	return context.WithValue(ctx, watchdogKey{}, w)
}

// Begin starts a task of the named loop. Heartbeats on the returned context count for this task alone. The name is shown without
// a sign-in, so it must not identify a cluster or a repository. The caller must call [Task.End].
func Begin(ctx context.Context, loop string) (context.Context, *Task) {
	w, found := ctx.Value(watchdogKey{}).(*Watchdog)
	if !found {
		w = &Watchdog{}
	}

	task := &Task{watchdog: w, loop: loop}
	ctx = context.WithValue(ctx, taskKey{}, task)
	Heartbeat(ctx)
	w.tasks.Store(task, nil)
	return ctx, task
}

// Do runs work as a task. See [Begin].
func Do(ctx context.Context, loop string, work func(context.Context)) {
	ctx, task := Begin(ctx, loop)
	defer task.End()
	work(ctx)
}

// End stops tracking the task.
func (t *Task) End() { t.watchdog.tasks.Delete(t) }

// FromContext returns the task that ctx belongs to, or nil.
func FromContext(ctx context.Context) *Task {
	task, _ := ctx.Value(taskKey{}).(*Task)
	return task
}

// Heartbeat records that the task of ctx is alive, and may be busy until the deadline of ctx.
func Heartbeat(ctx context.Context) {
	task := FromContext(ctx)
	if task == nil {
		return
	}

	task.extend(time.Now())
	if deadline, found := ctx.Deadline(); found {
		task.extend(deadline)
	}
}

func (t *Task) extend(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if until.After(t.busyUntil) {
		t.busyUntil = until
	}
}

// Suspend exempts the task until resume is called. Use it only to wait for other tasks, such as the holder of a lock: if one of
// them is stuck, that one is reported. t may be nil.
func (t *Task) Suspend() (resume func()) {
	if t == nil {
		return func() {}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended++

	return func() {
		t.extend(time.Now()) // first, or the task would count as stuck for the time that it has waited

		t.mu.Lock()
		defer t.mu.Unlock()
		t.suspended--
	}
}

func (t *Task) isBusy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.suspended == 0
}

func (t *Task) isStuck() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.suspended == 0 && time.Since(t.busyUntil) > Timeout
}

// Check returns an error that names the loops with a stuck task, or nil if there are none.
func (w *Watchdog) Check() error {
	stuck := w.listLoops((*Task).isStuck)
	if len(stuck) == 0 {
		return nil
	}
	return fmt.Errorf("these loops have made no progress for over %.0f minutes: %s", Timeout.Minutes(), strings.Join(stuck, ", "))
}

// listLoops returns the names of the loops that have a matching task, sorted and without duplicates.
func (w *Watchdog) listLoops(match func(*Task) bool) []string {
	var loops []string
	for key := range w.tasks.Range {
		if task := key.(*Task); match(task) {
			loops = append(loops, task.loop)
		}
	}

	slices.Sort(loops)
	return slices.Compact(loops)
}

// ErrAbandoned means that [Watchdog.Run] has stopped waiting for its work.
var ErrAbandoned = errors.New("these loops did not stop")

// Run calls work with a context whose tasks w tracks, and returns its error. If work has not returned within grace after ctx has
// ended, Run abandons it and returns an error that names the busy loops. The caller should then exit.
func (w *Watchdog) Run(ctx context.Context, grace time.Duration, work func(context.Context) error) error {
	result := make(chan error, 1)
	go func() { result <- work(NewContext(ctx, w)) }()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}

	select {
	case err := <-result:
		return err
	case <-time.After(grace):
		busy := w.listLoops((*Task).isBusy)
		return fmt.Errorf("%w within %s: %s", ErrAbandoned, grace, strings.Join(busy, ", "))
	}
}
