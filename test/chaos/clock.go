package chaos

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// clock is simulated time. A ticker in this process advances it, by at most two tick intervals per tick. If the host is
// overloaded, the region's time therefore slows down together with the etcd members, which use real time.
type clock struct {
	manual *awssim.ManualClock
	file   *os.File // other processes read the time from this file
	stop   chan struct{}
	done   chan struct{}

	mu        sync.Mutex
	speed     float64
	lastStall time.Time // when a tick last exceeded stallThreshold
}

const (
	tickInterval = 10 * time.Millisecond
	// A gap between ticks that exceeds stallThreshold is a stall. For stallGrace after a stall, the order of events in
	// different processes is uncertain.
	stallThreshold, stallGrace = 250 * time.Millisecond, 5 * time.Second
)

func newClock(file string, speed float64) (*clock, error) {
	f, err := os.Create(file)
	if err != nil {
		return nil, fmt.Errorf("make a clock: %w", err)
	}
	c := &clock{manual: awssim.NewManualClock(time.Now()), file: f, speed: speed, stop: make(chan struct{}), done: make(chan struct{})}
	c.publish()
	go c.run()
	return c, nil
}

func (c *clock) run() {
	defer close(c.done)
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for last := time.Now(); ; {
		select {
		case <-c.stop:
			return
		case <-ticker.C:
		}
		now := time.Now()
		elapsed := now.Sub(last)
		last = now
		c.mu.Lock()
		speed := c.speed
		if elapsed > stallThreshold {
			c.lastStall = now
		}
		c.mu.Unlock()
		c.manual.Advance(time.Duration(float64(min(elapsed, 2*tickInterval)) * speed))
		c.publish()
	}
}

// publish writes the time to the file that other processes read.
func (c *clock) publish() {
	_, _ = c.file.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(c.Now().UnixNano())), 0) // the next tick tries again
}

func (c *clock) close() {
	close(c.stop)
	<-c.done
	_ = c.file.Close()
}

// Now returns the simulated time.
func (c *clock) Now() time.Time { return c.manual.Now() }

// AfterFunc runs f after d of simulated time.
func (c *clock) AfterFunc(d time.Duration, f func()) { c.manual.AfterFunc(d, func() { go f() }) }

// wait sleeps for d of simulated time, or until ctx is done.
func (c *clock) wait(ctx context.Context, d time.Duration) {
	expired := make(chan struct{})
	c.AfterFunc(d, func() { close(expired) })
	select {
	case <-expired:
	case <-ctx.Done():
	}
}

// setSpeed sets how much faster simulated time runs than real time.
func (c *clock) setSpeed(speed float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.speed = speed
}

// isSteady reports whether this process has run without a recent stall. If so, the other processes probably have too.
func (c *clock) isSteady() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.lastStall) > stallGrace
}

// clockReader reads the clock from another process, and adds a skew.
type clockReader struct {
	file *os.File
	skew time.Duration
}

func openClockReader(file string, skew time.Duration) (clockReader, error) {
	f, err := os.Open(file)
	return clockReader{f, skew}, err
}

func (r clockReader) now() time.Time {
	buf := make([]byte, 8)
	if _, err := r.file.ReadAt(buf, 0); err != nil {
		return time.Time{} // the stage has been closed
	}
	return time.Unix(0, int64(binary.LittleEndian.Uint64(buf))).Add(r.skew).UTC()
}
