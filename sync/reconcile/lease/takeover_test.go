package lease

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A route leads from one process to the object. Each write goes through via, which may delay, drop or repeat it.
type route struct {
	Object
	via func(write func() (string, error)) (string, error)
}

func (r route) Write(ctx context.Context, data []byte, tag string) (string, error) {
	return r.via(func() (string, error) { return r.Object.Write(ctx, data, tag) })
}

func TestOfTwoProcessesThatFindTheLeaseFreeOnlyTheFirstWriterGetsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := &shelf{}
		var winner *Lease
		_, err := Acquire(t.Context(), route{at, func(write func() (string, error)) (string, error) {
			winner = take(t, at, by(2, 0))
			return write()
		}}, by(1, 0))
		if !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "process 2") {
			t.Errorf("the slower process gets %v", err)
		}
		if err := winner.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Error(err)
		}
		release(t, winner)
	})
}

func TestTheHoldersTimeRunsFromWhenItSentTheWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := time.Now()
		l := take(t, route{&shelf{}, func(write func() (string, error)) (string, error) {
			write()
			time.Sleep(2 * time.Second)
			return write() // the SDK repeats a request that has arrived
		}}, by(1, 0))
		l.die()
		time.Sleep(time.Until(sent.Add(12*time.Second - time.Millisecond)))
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil || l.Deadline().Sub(sent) != 12*time.Second {
			t.Errorf("calls end after %s (%v), want 12s", l.Deadline().Sub(sent), err)
		}
		if time.Sleep(time.Millisecond); l.Guard(t.Context(), "CreateVpc") == nil {
			t.Error("a call goes out after 12s")
		}
	})
}

func TestAStoredLeaseLastsAsLongAsItSays(t *testing.T) {
	for stored, want := range map[string]time.Duration{
		`{"id":"x","seconds":60}`: time.Minute,
		`{"id":"x"}`:              20 * time.Second,
		`{"id":"x","renewed":"1990-01-01T00:00:00Z"}`:         20 * time.Second,
		`{"id":"x","parent":"the leader of another service"}`: 20 * time.Second,
		`{"id":"x","released":true}`:                          8 * time.Second,
		`{"id":"x","released":true,"settled":true}`:           0,
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := by(1, 0), time.Now()
			c.Parent = take(t, &shelf{}, c)
			l := take(t, &shelf{data: []byte(stored)}, c)
			if err := l.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("%s: work begins after %s (%v), want %s", stored, time.Since(began), err, want)
			}
			release(t, l)
			release(t, c.Parent)
		})
	}
}

func TestCallsOfALeaderWhoseLeaseExpiredHaveSettled(t *testing.T) {
	for leader, want := range map[string]time.Duration{`{"id":"old"}`: 0, `{"id":"old","released":true,"settled":true}`: 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := by(1, 0)
			c.Parent = take(t, &shelf{data: []byte(leader)}, c)
			began := time.Now()
			l := take(t, &shelf{data: []byte(`{"id":"x","released":true,"parent":"old"}`)}, c)
			if err := l.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("after %s: work begins after %s (%v), want %s", leader, time.Since(began), err, want)
			}
			release(t, l)
			release(t, c.Parent)
		})
	}
}

func TestALeaseIsNotOverwrittenIfItIsDamagedOrTheWaitIsCancelled(t *testing.T) {
	for stored, says := range map[string]string{``: "damaged", `{"id":`: "damaged", `{"seconds":120}`: "deadline"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			at := &shelf{data: []byte(stored)}
			if _, err := Acquire(ctx, at, by(1, 0)); err == nil || !strings.Contains(err.Error(), says) || at.writes > 0 {
				t.Errorf("%q: %d writes, and the error %v", stored, at.writes, err)
			}
		})
	}
}

// unreliable drops a third of the writes and loses the answers to another third.
func unreliable(at Object, rng *rand.Rand) Object {
	return route{at, func(write func() (string, error)) (string, error) {
		switch rng.IntN(3) {
		case 0:
			return write()
		case 1:
			write()
		}
		return "", errAway
	}}
}

// The judge sees only which process is allowed a call, and when by the true time.
func TestCallsOfDifferentProcessesAreAlwaysEightSecondsApart(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var last time.Time
			var caller, takeovers int
			call := func(process int) {
				mu.Lock()
				defer mu.Unlock()
				if process != caller {
					if takeovers++; time.Since(last) < 8*time.Second {
						t.Errorf("seed %d: process %d calls %s after process %d", seed, process, time.Since(last), caller)
					}
				}
				caller, last = process, time.Now()
			}
			at := &shelf{}
			var processes sync.WaitGroup
			for process := range 3 {
				rng := rand.New(rand.NewPCG(seed, uint64(process)))
				network := unreliable(at, rand.New(rand.NewPCG(rng.Uint64(), 0)))
				processes.Go(func() {
					for range 100 {
						time.Sleep(time.Duration(rng.Int64N(int64(5 * time.Second))))
						l, err := Acquire(t.Context(), network, by(process, time.Duration(process)*time.Hour))
						if err != nil {
							continue
						}
						l.WaitForPreviousWrites(t.Context())
						if rng.IntN(4) == 0 {
							l.die() // it renews no more, but goes on trying to call
						}
						for range rng.IntN(3) * 15 {
							if time.Sleep(time.Second); l.Guard(t.Context(), "CreateVpc") == nil {
								call(process)
							}
						}
						l.Release(t.Context())
					}
				})
			}
			if processes.Wait(); takeovers < 3 {
				t.Errorf("seed %d: only %d takeovers", seed, takeovers)
			}
		})
	}
}

func TestAnIdleHolderInBetweenDoesNotShortenTheWaitAfterAChange(t *testing.T) {
	for name, c := range map[string]struct {
		idle        int
		after, want time.Duration
	}{
		"the same process, at once":        {1, 0, 8 * time.Second},
		"another that gives up its wait":   {2, 0, 8 * time.Second},
		"the same process, a minute later": {1, time.Minute, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			at := &shelf{}
			l := take(t, at, by(1, 0))
			l.Guard(t.Context(), "CreateVpc")
			release(t, l)
			time.Sleep(c.after)
			release(t, take(t, at, by(c.idle, 0)))
			l, began := take(t, at, by(3, 0)), time.Now()
			if l.WaitForPreviousWrites(t.Context()); time.Since(began) != c.want {
				t.Errorf("%s: the next holder waits %s, want %s", name, time.Since(began), c.want)
			}
			release(t, l)
		})
	}
}

func TestAProcessThatWakesUpWaitsUntilItKnowsWhetherItStillHasTheLease(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*shelf)
		want      error
	}{
		"nothing happened":        {func(*shelf) {}, nil},
		"the bucket is away":      {func(s *shelf) { s.goAway(true) }, errAway},
		"another process took it": {func(s *shelf) { s.Write(t.Context(), []byte(`{"id":"other"}`), "1") }, ErrHeld},
	} {
		synctest.Test(t, func(t *testing.T) {
			at, slept, claim := &shelf{}, atomic.Int64{}, by(1, 0)
			claim.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
			l := take(t, at, claim)
			slept.Store(int64(time.Hour))
			c.meanwhile(at)
			l.WaitUntilKnown(t.Context())
			if err := l.Guard(t.Context(), "CreateVpc"); !errors.Is(err, c.want) {
				t.Errorf("%s: a call gets %v, want %v", name, err, c.want)
			}
			l.die()
		})
	}
}
