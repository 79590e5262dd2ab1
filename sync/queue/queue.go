// Package queue answers: which cluster gets a worker next?
//
// A [Queue] is client-go's work queue with priorities. Start with [Queue.Add]. A job that waits for a cluster which does not answer
// gives up its worker through [Blocking].
package queue

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// A Priority orders jobs. Those of one priority run in the order in which they were added.
type Priority int

// The priorities, from the highest down.
const (
	// Rollout is for repairs and changes in progress.
	Rollout Priority = iota
	// Push is for new commits and the commands of operators.
	Push
	// Check is for scheduled checks and for retries after a failure.
	Check
	// Unreachable is for clusters that did not answer last time. These jobs take no worker, and have a limit of their own.
	Unreachable
	priorities
)

const (
	// blockedAfter is how long a job may wait for one response of its cluster before it gives up its worker.
	blockedAfter = time.Second
	// For each worker, so many jobs may go on without one: of those that blocked, and of those of priority Unreachable. Each has
	// up to seven open connections.
	blockedPerWorker, unreachablePerWorker = 8, 2
)

// A Queue runs jobs on a bounded number of workers, and never two with the same key at once. A job does not wait for jobs of a
// lower priority, and one job of each priority can always run, so that none starves. It has no goroutine while it is idle.
type Queue struct {
	workers int

	mu      sync.Mutex
	keys    workqueue.TypedInterface[any]
	lanes   *lanes
	running [priorities]int
	blocked int
}

type job struct {
	priority Priority
	run      func(*worker)
}

// New makes a queue with at least one worker.
func New(workers int) *Queue {
	l := &lanes{jobs: map[any]job{}}
	return &Queue{workers: max(workers, 1), lanes: l, keys: workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[any]{Queue: l})}
}

// Add has run called with a context derived from ctx, also if that has ended. It replaces a job with the same key that has not
// started, and keeps the higher of the two priorities. If one is running, this one follows it. It reports whether the
// job has started at once.
func (q *Queue) Add(ctx context.Context, key any, p Priority, run func(context.Context)) (started bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if waiting, found := q.lanes.jobs[key]; found {
		p = min(p, waiting.priority)
	}
	q.lanes.jobs[key] = job{p, func(w *worker) { run(context.WithValue(ctx, workerKey{}, w)) }}
	q.keys.Add(key)
	q.dispatch()
	_, waits := q.lanes.jobs[key]
	return !waits
}

// dispatch starts the jobs for which there is room. It needs the lock.
func (q *Queue) dispatch() {
	for p := range priorities {
		for len(q.lanes.waiting[p]) > 0 && q.hasRoom(p) {
			q.lanes.next = p
			key, _ := q.keys.Get() // it does not block, because a key is waiting
			next := q.lanes.jobs[key]
			delete(q.lanes.jobs, key)
			q.running[p]++
			w := &worker{queue: q, priority: p}
			go func() {
				defer w.finish(key)
				next.run(w)
			}()
		}
	}
}

func (q *Queue) hasRoom(p Priority) bool {
	if p == Unreachable {
		return q.running[p] < unreachablePerWorker*q.workers
	}
	ahead := 0
	for _, n := range q.running[:p+1] {
		ahead += n
	}
	return ahead < q.workers || q.running[p] == 0
}

// A worker is the place of one running job. The queue's lock guards it.
type worker struct {
	queue             *Queue
	priority          Priority
	blocked, finished bool
}

type workerKey struct{}

func (w *worker) finish(key any) {
	q := w.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.finished = true; w.blocked {
		q.blocked--
	} else {
		q.running[w.priority]--
	}
	q.keys.Done(key)
	q.dispatch()
}

func (w *worker) release() {
	q := w.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.blocked || w.finished || w.priority == Unreachable || q.blocked >= blockedPerWorker*q.workers {
		return
	}
	w.blocked = true
	q.blocked++
	q.running[w.priority]--
	q.dispatch()
}

// Blocking is called before a request to a cluster, and done after it. If that takes long, the job of ctx continues without
// a worker. Outside a job it does nothing.
func Blocking(ctx context.Context) (done func()) {
	w, inJob := ctx.Value(workerKey{}).(*worker)
	if !inJob {
		return func() {}
	}
	timer := time.AfterFunc(blockedAfter, w.release)
	return func() { timer.Stop() }
}

// lanes is the storage of the work queue: a [workqueue.Queue] with a list for each priority.
type lanes struct {
	jobs    map[any]job // those that have not started
	waiting [priorities][]any
	// next is the priority from which Pop takes.
	next Priority
}

func (l *lanes) Push(key any) {
	p := l.jobs[key].priority
	l.waiting[p] = append(l.waiting[p], key)
}

// Touch moves a key whose priority was raised.
func (l *lanes) Touch(key any) {
	for p := l.jobs[key].priority + 1; p < priorities; p++ {
		if i := slices.Index(l.waiting[p], key); i >= 0 {
			l.waiting[p] = slices.Delete(l.waiting[p], i, i+1)
			l.Push(key)
		}
	}
}

func (l *lanes) Pop() any {
	key := l.waiting[l.next][0]
	l.waiting[l.next] = slices.Delete(l.waiting[l.next], 0, 1)
	return key
}

func (l *lanes) Len() (n int) {
	for _, keys := range l.waiting {
		n += len(keys)
	}
	return n
}
