package lease

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// interceptedObject sends each write of one process through intercept, which may delay, drop or repeat it.
type interceptedObject struct {
	Object
	intercept func(write func() (string, error)) (string, error)
}

func (r interceptedObject) Write(ctx context.Context, data []byte, tag string) (string, error) {
	return r.intercept(func() (string, error) { return r.Object.Write(ctx, data, tag) })
}

func TestFirstWriterWinsARaceForAFreeLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		object := &fakeObject{}
		var winner *Lease
		_, err := Acquire(t.Context(), interceptedObject{object, func(write func() (string, error)) (string, error) {
			winner = mustAcquire(t, object, newClaim(2, 0))
			return write()
		}}, newClaim(1, 0))
		if !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "process 2") {
			t.Errorf("the slower process got %v, want ErrHeld with process 2 as the holder", err)
		}
		if err := winner.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Error(err)
		}
		release(t, winner)
	})
}

func TestDeadlineCountsFromWhenTheWriteWasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := time.Now()
		l := mustAcquire(t, interceptedObject{&fakeObject{}, func(write func() (string, error)) (string, error) {
			write()
			time.Sleep(2 * time.Second)
			return write() // the SDK retries a request that had already succeeded
		}}, newClaim(1, 0))
		l.crash()
		time.Sleep(time.Until(sent.Add(12*time.Second - time.Millisecond)))
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil || l.Deadline().Sub(sent) != 12*time.Second {
			t.Errorf("calls end after %s (%v), want 12s", l.Deadline().Sub(sent), err)
		}
		if time.Sleep(time.Millisecond); l.Guard(t.Context(), "CreateVpc") == nil {
			t.Error("a call is still allowed after 12s")
		}
	})
}

// completeRecord returns a stored lease with these keys, and all others that it requires.
func completeRecord(t *testing.T, keys string) []byte {
	t.Helper()
	record := Record{Seconds: DefaultDuration.Seconds()}
	if err := json.Unmarshal([]byte(keys), &record); err != nil {
		t.Fatal(err)
	}
	return record.marshal()
}

func TestWaitForAStoredLeaseFollowsItsRecord(t *testing.T) {
	for stored, want := range map[string]time.Duration{
		`{"id":"x","seconds":60}`: time.Minute,
		`{"id":"x"}`:              20 * time.Second,
		`{"id":"x","renewed":"1990-01-01T00:00:00Z"}`:         20 * time.Second,
		`{"id":"x","parent":"the leader of another service"}`: 20 * time.Second,
		`{"id":"x","released":true}`:                          8 * time.Second,
		`{"id":"x","released":true,"settled":true}`:           0,
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := newClaim(1, 0), time.Now()
			c.Parent = mustAcquire(t, &fakeObject{}, c)
			l := mustAcquire(t, &fakeObject{data: completeRecord(t, stored)}, c)
			if err := l.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("%s: work begins after %s (%v), want %s", stored, time.Since(began), err, want)
			}
			release(t, l)
			release(t, c.Parent)
		})
	}
}

func TestNoSettleWaitAfterTheOldLeaderLeaseExpired(t *testing.T) {
	for leader, want := range map[string]time.Duration{`{"id":"old"}`: 0, `{"id":"old","released":true,"settled":true}`: 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := newClaim(1, 0)
			c.Parent = mustAcquire(t, &fakeObject{data: completeRecord(t, leader)}, c)
			began := time.Now()
			l := mustAcquire(t, &fakeObject{data: completeRecord(t, `{"id":"x","released":true,"parent":"old"}`)}, c)
			if err := l.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("after %s: work begins after %s (%v), want %s", leader, time.Since(began), err, want)
			}
			release(t, l)
			release(t, c.Parent)
		})
	}
}

func TestALeaseIsNotOverwrittenIfTheWaitIsCanceled(t *testing.T) {
	for _, stored := range []string{``, `{"id":`, `{"seconds":120}`} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), DefaultDuration-time.Second)
			defer cancel()
			object := &fakeObject{data: []byte(stored)}
			if _, err := Acquire(ctx, object, newClaim(1, 0)); err == nil || !strings.Contains(err.Error(), "deadline") || object.writes > 0 {
				t.Errorf("%q: got %d writes and error %v, want no writes and a deadline", stored, object.writes, err)
			}
		})
	}
}

func TestADamagedLeaseIsKeptAsideAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const damaged = `{"id":`
		object := &fakeObject{data: []byte(damaged)}
		held, err := Acquire(t.Context(), object, newClaim(1, 0))
		if err != nil {
			t.Fatal(err)
		}
		release(t, held)

		if len(object.copies) == 0 || object.copies[0] != damaged {
			t.Errorf("the copies are %q, want %q", object.copies, damaged)
		}
	})
}

// unreliable returns an object that drops a third of the writes, and loses the responses to another third.
func unreliable(object Object, rng *rand.Rand) Object {
	return interceptedObject{object, func(write func() (string, error)) (string, error) {
		switch rng.IntN(3) {
		case 0:
			return write()
		case 1:
			write()
		}
		return "", errUnavailable
	}}
}

// The test observes only which process is allowed a call, and when, on a clock without skew.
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
						t.Errorf("seed %d: process %d made a call %s after process %d, want at least 8s", seed, process, time.Since(last), caller)
					}
				}
				caller, last = process, time.Now()
			}
			object := &fakeObject{}
			var processes sync.WaitGroup
			for process := range 3 {
				rng := rand.New(rand.NewPCG(seed, uint64(process)))
				network := unreliable(object, rand.New(rand.NewPCG(rng.Uint64(), 0)))
				processes.Go(func() {
					for range 100 {
						time.Sleep(time.Duration(rng.Int64N(int64(5 * time.Second))))
						l, err := Acquire(t.Context(), network, newClaim(process, time.Duration(process)*time.Hour))
						if err != nil {
							continue
						}
						l.WaitForPreviousWrites(t.Context())
						if rng.IntN(4) == 0 {
							l.crash() // the process stops renewing, but still attempts calls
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
			object := &fakeObject{}
			l := mustAcquire(t, object, newClaim(1, 0))
			l.Guard(t.Context(), "CreateVpc")
			release(t, l)
			time.Sleep(c.after)
			release(t, mustAcquire(t, object, newClaim(c.idle, 0)))
			l, began := mustAcquire(t, object, newClaim(3, 0)), time.Now()
			if l.WaitForPreviousWrites(t.Context()); time.Since(began) != c.want {
				t.Errorf("%s: the next holder waits %s, want %s", name, time.Since(began), c.want)
			}
			release(t, l)
		})
	}
}

func TestWaitUntilKnownResolvesTheLeaseAfterASuspend(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*fakeObject)
		want      error
	}{
		"nothing happened":        {func(*fakeObject) {}, nil},
		"the bucket is away":      {func(s *fakeObject) { s.setUnavailable(true) }, errUnavailable},
		"another process took it": {func(s *fakeObject) { s.Write(t.Context(), completeRecord(t, `{"id":"other"}`), "1") }, ErrHeld},
	} {
		synctest.Test(t, func(t *testing.T) {
			object, slept, claim := &fakeObject{}, atomic.Int64{}, newClaim(1, 0)
			claim.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
			l := mustAcquire(t, object, claim)
			slept.Store(int64(time.Hour))
			c.meanwhile(object)
			l.WaitUntilKnown(t.Context())
			if err := l.Guard(t.Context(), "CreateVpc"); !errors.Is(err, c.want) {
				t.Errorf("%s: Guard returned %v, want %v", name, err, c.want)
			}
			l.crash()
		})
	}
}
