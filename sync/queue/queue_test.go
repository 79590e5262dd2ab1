package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// jobs run until the test ends them.
type jobs struct {
	t     *testing.T
	queue *Queue

	mu      sync.Mutex
	running map[string]chan struct{}
}

func newJobs(t *testing.T, workers int) *jobs {
	return &jobs{t: t, queue: New(workers), running: map[string]chan struct{}{}}
}

// add takes the part of a name before its dot for the key. Jobs called hung… wait for their cluster.
func (j *jobs) add(p Priority, names ...string) {
	for _, name := range names {
		key, _, _ := strings.Cut(name, ".")
		j.queue.Add(j.t.Context(), key, p, func(ctx context.Context) {
			end := make(chan struct{})
			j.mu.Lock()
			j.running[name] = end
			j.mu.Unlock()
			if strings.HasPrefix(name, "hung") {
				defer BeginBlockingCall(ctx)()
			}
			select {
			case <-end:
			case <-ctx.Done():
			}
		})
	}
}

func (j *jobs) end(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	close(j.running[name])
	delete(j.running, name)
}

func (j *jobs) list() (names []string) {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	for name := range j.running {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (j *jobs) expect(want string) {
	j.t.Helper()
	if got := strings.Join(j.list(), " "); got != want {
		j.t.Fatalf("running: %s; want %s", got, want)
	}
}

func TestAPushDoesNotWaitForChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 2)
		j.add(Check, "a", "b", "c", "d")
		j.expect("a b")
		j.add(Push, "d.pushed")
		j.expect("a b d.pushed")
		j.end("a")
		j.expect("b d.pushed")
		j.end("d.pushed")
		j.expect("b c")
	})
}

func TestRolloutsComeFirstAndStarveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 2)
		j.add(Rollout, "r1", "r2", "r3")
		j.add(Push, "p1", "p2")
		j.add(Check, "c1", "c2")
		j.expect("c1 p1 r1 r2")
		j.end("r1")
		j.expect("c1 p1 r2 r3")
	})
}

func TestOneKeyNeverRunsTwiceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 4)
		j.add(Check, "a.1")
		j.expect("a.1")
		j.add(Push, "a.2", "a.3")
		j.expect("a.1")
		j.end("a.1")
		j.expect("a.3")
		j.end("a.3")
		j.expect("")
	})
}

func TestUnreachableClustersHoldNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 1)
		j.add(Unreachable, "u1", "u2", "u3")
		j.add(Check, "hung1", "hung2", "well", "z")
		j.expect("hung1 u1 u2")
		time.Sleep(5 * blockedAfter)
		j.expect("hung1 hung2 u1 u2 well")
		j.end("hung1")
		j.expect("hung2 u1 u2 well")
	})
}

func TestJobsWithoutAWorkerAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJobs(t, 1)
		for i := range 50 {
			j.add(Check, fmt.Sprint("hung", i))
		}
		time.Sleep(time.Hour)
		if n := len(j.list()); n != blockedPerWorker+1 {
			t.Errorf("%d jobs run", n)
		}
	})
}
