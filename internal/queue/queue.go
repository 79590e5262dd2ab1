// Package queue runs jobs on a bounded number of workers, in order of priority.
//
// A [Queue] is client-go's work queue with priorities. Start with [Queue.Add]. A job that waits for an unresponsive cluster gives
// up its worker through [BeginBlockingCall].
//
// The library merges equal keys, and holds a key back while its job runs. It has no priorities, which this package adds through the
// library's hook for storage. Nor can it limit the running jobs: it expects a fixed number of goroutines that block in Get. With four
// of those, four drift checks of clusters that do not answer would keep a repair waiting until they time out. So [Queue.canStart]
// decides when Get is called.
package queue

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// A Priority orders jobs. Jobs of the same priority run in the order in which they were added.
type Priority int

// The priorities, from the highest down.
const (
	// Rollout is for repairs and changes in progress.
	Rollout Priority = iota
	// Push is for new commits and the commands of operators.
	Push
	// Check is for scheduled drift checks and for retries after a failure.
	Check
	// Unreachable is for clusters that did not answer last time. These jobs take no worker, and have a limit of their own.
	Unreachable
	numPriorities
)

const (
	// blockedAfter is how long a job may wait for one response of its cluster before it gives up its worker.
	blockedAfter = time.Second
	// blockedPerWorker limits the blocked jobs, which run without a worker, as a multiple of the number of workers. Each such job
	// has up to seven open connections.
	blockedPerWorker = 8
	// unreachablePerWorker is the same limit for jobs of priority Unreachable.
	unreachablePerWorker = 2
)

// A Queue runs jobs on a bounded number of workers, and never two with the same key at once. A job does not wait for jobs of a
// lower priority, and one job of each priority can always run, so that none starves. It has no goroutine while it is idle.
type Queue struct {
	workers int

	mu sync.Mutex
	// keys holds a key back while its job runs, and stores the keys that may start in lists.
	keys    workqueue.TypedInterface[any]
	lists   *priorityLists
	running [numPriorities]int
	blocked int
}

type job struct {
	priority Priority
	run      func(*worker)
}

// New returns a queue with the given number of workers, but at least one.
func New(workers int) *Queue {
	lists := &priorityLists{jobs: map[any]job{}}
	return &Queue{
		workers: max(workers, 1),
		lists:   lists,
		keys:    workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[any]{Queue: lists}),
	}
}

// Add queues a job, and reports whether it started immediately. run is called with a context derived from ctx, even if ctx has
// ended.
//
// If a job with the same key is waiting, the new job replaces it and gets the higher of the two priorities. If a job with the
// same key is running, the new job runs after it.
func (q *Queue) Add(ctx context.Context, key any, priority Priority, run func(context.Context)) (started bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if waiting, found := q.lists.jobs[key]; found {
		priority = min(priority, waiting.priority)
	}
	q.lists.jobs[key] = job{
		priority: priority,
		run:      func(w *worker) { run(context.WithValue(ctx, workerKey{}, w)) },
	}
	q.keys.Add(key)

	q.dispatch()
	_, waits := q.lists.jobs[key]
	return !waits
}

// dispatch starts as many waiting jobs as the limits allow, highest priority first. The caller must hold q.mu.
func (q *Queue) dispatch() {
	for priority := range numPriorities {
		for len(q.lists.waiting[priority]) > 0 && q.canStart(priority) {
			key, next := q.takeNext(priority)
			q.running[priority]++
			slot := &worker{queue: q, priority: priority}
			go func() {
				defer slot.finish(key)
				next.run(slot)
			}()
		}
	}
}

// takeNext removes the oldest waiting job of a priority, which must have one. The caller must hold q.mu.
func (q *Queue) takeNext(priority Priority) (key any, next job) {
	// Get takes no argument. It calls the lists' Pop, so they are told the priority beforehand.
	q.lists.popFrom = priority
	key, _ = q.keys.Get() // it does not block, because a key is waiting

	next = q.lists.jobs[key]
	delete(q.lists.jobs, key)
	return key, next
}

// canStart reports whether another job of priority p may start. Running jobs of a lower priority do not count against the limit.
//
// Say that there are four workers. If four drift checks counted, a dead control-plane node would wait for one of them to end. And if
// four rollouts, which are queued again every few seconds for an hour, could take every slot, no new commit would be applied in that
// hour, not even to another cluster. So one job of each priority always runs.
func (q *Queue) canStart(p Priority) bool {
	if p == Unreachable {
		return q.running[p] < unreachablePerWorker*q.workers
	}

	sameOrHigher := 0
	for _, count := range q.running[:p+1] {
		sameOrHigher += count
	}
	return sameOrHigher < q.workers || q.running[p] == 0
}

// A worker is the slot of one running job. It is guarded by the queue's lock.
type worker struct {
	queue             *Queue
	priority          Priority
	blocked, finished bool
}

type workerKey struct{}

// finish frees the slot of a job that has returned, and starts waiting jobs.
func (w *worker) finish(key any) {
	q := w.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	w.finished = true
	if w.blocked {
		q.blocked--
	} else {
		q.running[w.priority]--
	}

	q.keys.Done(key)
	q.dispatch()
}

// markBlocked lets a job continue without its worker, so that another job can start. It does nothing if too many jobs are blocked
// already.
func (w *worker) markBlocked() {
	q := w.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	occupiesWorker := !w.blocked && !w.finished && w.priority != Unreachable
	if !occupiesWorker || q.blocked >= blockedPerWorker*q.workers {
		return
	}

	w.blocked = true
	q.blocked++
	q.running[w.priority]--
	q.dispatch()
}

// BeginBlockingCall marks the start of a request to a cluster. The caller must call done when the request has ended. If the request takes
// more than a second, the job that ctx belongs to continues without a worker. Outside a job, it does nothing.
func BeginBlockingCall(ctx context.Context) (done func()) {
	w, inJob := ctx.Value(workerKey{}).(*worker)
	if !inJob {
		return func() {}
	}
	timer := time.AfterFunc(blockedAfter, w.markBlocked)
	return func() { timer.Stop() }
}

// priorityLists is the storage of the work queue: a [workqueue.Queue] with one list of keys for each priority.
type priorityLists struct {
	jobs    map[any]job // the jobs that have not started, by key
	waiting [numPriorities][]any
	// popFrom is the priority whose list Pop takes the next key from.
	popFrom Priority
}

func (l *priorityLists) Push(key any) {
	p := l.jobs[key].priority
	l.waiting[p] = append(l.waiting[p], key)
}

// Touch moves a waiting key to the list of its new priority, if that was raised.
func (l *priorityLists) Touch(key any) {
	for p := l.jobs[key].priority + 1; p < numPriorities; p++ {
		if i := slices.Index(l.waiting[p], key); i >= 0 {
			l.waiting[p] = slices.Delete(l.waiting[p], i, i+1)
			l.Push(key)
		}
	}
}

func (l *priorityLists) Pop() any {
	key := l.waiting[l.popFrom][0]
	l.waiting[l.popFrom] = slices.Delete(l.waiting[l.popFrom], 0, 1)
	return key
}

func (l *priorityLists) Len() (n int) {
	for _, keys := range l.waiting {
		n += len(keys)
	}
	return n
}
