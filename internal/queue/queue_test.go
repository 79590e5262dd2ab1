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

// testJobs adds jobs to a queue. Each job runs until the test ends it.
type testJobs struct {
	t     *testing.T
	queue *Queue

	mu      sync.Mutex
	running map[string]chan struct{}
}

func newTestJobs(t *testing.T, workers int) *testJobs {
	return &testJobs{t: t, queue: New(workers), running: map[string]chan struct{}{}}
}

// add queues one job for each name. Its key is the part of the name before the dot. A job whose name starts with "hung" is in a
// blocking call to its cluster.
func (j *testJobs) add(p Priority, names ...string) {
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

func (j *testJobs) end(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	close(j.running[name])
	delete(j.running, name)
}

func (j *testJobs) listRunning() (names []string) {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	for name := range j.running {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (j *testJobs) expectRunning(want string) {
	j.t.Helper()
	if got := strings.Join(j.listRunning(), " "); got != want {
		j.t.Fatalf("running: %s; want %s", got, want)
	}
}

func TestAPushDoesNotWaitForChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTestJobs(t, 2)
		j.add(Check, "a", "b", "c", "d")
		j.expectRunning("a b")
		j.add(Push, "d.pushed")
		j.expectRunning("a b d.pushed")
		j.end("a")
		j.expectRunning("b d.pushed")
		j.end("d.pushed")
		j.expectRunning("b c")
	})
}

func TestRolloutsComeFirstAndStarveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTestJobs(t, 2)
		j.add(Rollout, "r1", "r2", "r3")
		j.add(Push, "p1", "p2")
		j.add(Check, "c1", "c2")
		j.expectRunning("c1 p1 r1 r2")
		j.end("r1")
		j.expectRunning("c1 p1 r2 r3")
	})
}

func TestOneKeyNeverRunsTwiceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTestJobs(t, 4)
		j.add(Check, "a.1")
		j.expectRunning("a.1")
		j.add(Push, "a.2", "a.3")
		j.expectRunning("a.1")
		j.end("a.1")
		j.expectRunning("a.3")
		j.end("a.3")
		j.expectRunning("")
	})
}

func TestUnreachableClustersHoldNoWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTestJobs(t, 1)
		j.add(Unreachable, "u1", "u2", "u3")
		j.add(Check, "hung1", "hung2", "well", "z")
		j.expectRunning("hung1 u1 u2")
		time.Sleep(5 * blockedAfter)
		j.expectRunning("hung1 hung2 u1 u2 well")
		j.end("hung1")
		j.expectRunning("hung2 u1 u2 well")
	})
}

func TestJobsWithoutAWorkerAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTestJobs(t, 1)
		for i := range 50 {
			j.add(Check, fmt.Sprint("hung", i))
		}
		time.Sleep(time.Hour)
		if n := len(j.listRunning()); n != blockedPerWorker+1 {
			t.Errorf("got %d running jobs, want blockedPerWorker+1", n)
		}
	})
}
