package awssim

import (
	"container/heap"
	"sync"
	"time"
)

// Clock provides simulated time. Everything that takes time in AWS, such as booting an instance or creating a NAT gateway, is a
// transition scheduled on this clock.
type Clock interface {
	Now() time.Time
	// AfterFunc runs f after d of simulated time. f may run on any goroutine, but never before AfterFunc has returned.
	AfterFunc(d time.Duration, f func())
}

// ScaledClock runs a fixed number of times faster than wall time.
type ScaledClock struct {
	start time.Time
	speed float64
}

// NewScaledClock returns a clock that starts at the current time. At speed 60, a simulated minute takes one second. A speed that
// is not positive means 1.
func NewScaledClock(speed float64) *ScaledClock {
	if speed <= 0 {
		speed = 1
	}
	return &ScaledClock{start: time.Now(), speed: speed}
}

// Now returns the simulated time.
func (c *ScaledClock) Now() time.Time {
	return c.start.Add(time.Duration(float64(time.Since(c.start)) * c.speed)).UTC()
}

// AfterFunc runs f after d/speed of wall time.
func (c *ScaledClock) AfterFunc(d time.Duration, f func()) {
	time.AfterFunc(time.Duration(float64(d)/c.speed), f)
}

// ManualClock is a Clock that moves only when Advance is called.
type ManualClock struct {
	mu    sync.Mutex
	now   time.Time
	seq   int
	queue timerQueue
}

// NewManualClock returns a clock that is set to start.
func NewManualClock(start time.Time) *ManualClock {
	return &ManualClock{now: start.UTC()}
}

// Now returns the time that Advance last reached. Within a transition, that is the time at which the transition was due.
func (c *ManualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// AfterFunc queues f for the Advance that reaches it.
func (c *ManualClock) AfterFunc(d time.Duration, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.push(d, f)
}

// At is like AfterFunc, but takes an absolute time.
func (c *ManualClock) At(moment time.Time, f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.push(moment.Sub(c.now), f)
}

func (c *ManualClock) push(d time.Duration, f func()) {
	c.seq++
	heap.Push(&c.queue, scheduledFunc{at: c.now.Add(max(d, 0)), seq: c.seq, run: f})
}

// Advance moves the clock forward by d. It runs the transitions that become due on the caller's goroutine, including any that
// they schedule. Transitions run in time order, and in scheduling order if their times are equal.
func (c *ManualClock) Advance(d time.Duration) {
	c.mu.Lock()
	end := c.now.Add(d)
	for len(c.queue) > 0 && !c.queue[0].at.After(end) {
		next := heap.Pop(&c.queue).(scheduledFunc)
		c.now = next.at
		c.mu.Unlock()
		next.run()
		c.mu.Lock()
	}
	c.now = end
	c.mu.Unlock()
}

// scheduledFunc is a queued transition of a ManualClock.
type scheduledFunc struct {
	at  time.Time
	seq int
	run func()
}

// timerQueue is a heap ordered by time, then by scheduling order.
type timerQueue []scheduledFunc

func (q timerQueue) Len() int      { return len(q) }
func (q timerQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q timerQueue) Less(i, j int) bool {
	if !q[i].at.Equal(q[j].at) {
		return q[i].at.Before(q[j].at)
	}
	return q[i].seq < q[j].seq
}
func (q *timerQueue) Push(x any) { *q = append(*q, x.(scheduledFunc)) }
func (q *timerQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
