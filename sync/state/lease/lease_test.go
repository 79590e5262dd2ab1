package lease

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeObject is an S3 object with conditional writes. It can be unavailable, and can lose the responses to writes.
type fakeObject struct {
	mu              sync.Mutex
	data            []byte
	writes          int
	unavailable     bool
	copies          []string
	responsesToLose int // how many of the next writes succeed but return an error
}

var errUnavailable = errors.New("nobody answers")

func (s *fakeObject) tag() string {
	if s.data == nil {
		return ""
	}
	return fmt.Sprint(s.writes)
}

func (s *fakeObject) Read(context.Context) ([]byte, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unavailable {
		return nil, "", errUnavailable
	}
	if s.data == nil {
		return nil, "", fs.ErrNotExist
	}
	return s.data, s.tag(), nil
}

func (s *fakeObject) KeepAside(_ context.Context, data []byte) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies = append(s.copies, string(data))
	return "copy", nil
}

func (s *fakeObject) Write(_ context.Context, data []byte, tag string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unavailable {
		return "", errUnavailable
	}
	if tag != s.tag() {
		return "", fs.ErrExist
	}
	s.data = data
	s.writes++
	if s.responsesToLose > 0 {
		s.responsesToLose--
		return "", errUnavailable
	}
	return s.tag(), nil
}

func (s *fakeObject) setUnavailable(unavailable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unavailable = unavailable
}

// newClaim returns the claim of a process whose clock is off by skew.
func newClaim(process int, skew time.Duration) Claim {
	return Claim{
		Subject: "ha.example.com", Holder: Holder{Service: "quorate run", Host: "here", Process: process}, Commit: "0123456789abcdef",
		Now: func() time.Time { return time.Now().Add(skew) },
	}
}

func mustAcquire(t *testing.T, object Object, c Claim) *Lease {
	t.Helper()
	l, err := Acquire(t.Context(), object, c)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func release(t *testing.T, l *Lease) {
	t.Helper()
	if err := l.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

// crash stops the renewals without releasing the lease, as kill -9 and SIGSTOP do.
func (l *Lease) crash() {
	l.stopRenewal()
	<-l.renewalDone
}

// withFakeClock runs a test on a clock that advances whenever all goroutines are blocked.
func withFakeClock(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

func TestLeaseIsExclusiveUntilReleased(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		first := mustAcquire(t, object, newClaim(1, 0))
		_, err := Acquire(t.Context(), object, newClaim(2, 0))
		if !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "quorate run on here (process 1) holds the lease since 2000-01-01T00:00:00Z, for commit 0123456789") {
			t.Errorf("second Acquire returned %v, want ErrHeld with the holder's details", err)
		}
		for range 100 {
			time.Sleep(7 * time.Second)
			if err := first.Guard(t.Context(), "CreateVpc"); err != nil {
				t.Fatalf("Guard rejected the holder: %v", err)
			}
			if left := time.Until(first.Deadline()); left < DefaultDuration-first.settleDuration()-DefaultDuration/renewalsPerDuration || left > DefaultDuration-first.settleDuration() {
				t.Fatalf("time until the deadline = %s, outside the expected range", left)
			}
		}
		release(t, first)
		if err := first.Guard(t.Context(), "CreateVpc"); err == nil || first.Deadline().After(time.Now()) {
			t.Error("a call is still allowed after the lease was released")
		}
		second := mustAcquire(t, object, newClaim(2, 0))
		if p, err := Observe(t.Context(), object); err != nil || p.Released || p.Holder.Process != 2 {
			t.Errorf("lease = %+v, error = %v; want process 2 to hold it", p, err)
		}
		release(t, second)
	})
}

func TestCrashedHolderIsReplacedAfterExpiryAndFenced(t *testing.T) {
	for name, skew := range map[string]time.Duration{"clocks agree": 0, "the heir's is an hour ahead": time.Hour, "the heir's is an hour behind": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			withFakeClock(t, func(t *testing.T) {
				object := &fakeObject{}
				dead := mustAcquire(t, object, newClaim(1, 0))
				last := dead.Deadline()
				dead.crash()
				c, end := newClaim(2, skew), time.Time{}
				c.OnWait = func(held Record, until time.Time) {
					if end = until; held.Holder.Process != 1 {
						t.Errorf("waiting for %s, want process 1", held)
					}
				}
				successor := mustAcquire(t, object, c)
				if late := c.Now().Sub(end); late < 0 || late > time.Second {
					t.Errorf("the announced wait ended at %s, but Acquire returned %s later, want 0s to 1s", end, late)
				}
				if waited := time.Since(last); waited < dead.settleDuration() || waited > dead.settleDuration()+time.Second {
					t.Errorf("taken over %s after the old holder's deadline, want the settle duration", waited)
				}
				if err := dead.Guard(t.Context(), "CreateVpc"); err == nil || dead.Deadline().After(time.Now()) {
					t.Error("the crashed holder is still allowed to make calls")
				}
				release(t, dead)
				if err := successor.Guard(t.Context(), "CreateVpc"); err != nil {
					t.Errorf("Guard rejected the successor after the old holder's release: %v", err)
				}
				release(t, successor)
			})
		})
	}
}

func TestCallsAreBlockedDuringAnS3OutageAndResumeAfterIt(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		l := mustAcquire(t, object, newClaim(1, 0))
		object.setUnavailable(true)
		time.Sleep(time.Minute)
		if err := l.Guard(t.Context(), "CreateVpc"); !errors.Is(err, errUnavailable) || errors.Is(err, ErrHeld) {
			t.Errorf("Guard during the outage returned %v, want the S3 error", err)
		}
		if _, err := Acquire(t.Context(), object, newClaim(2, 0)); !errors.Is(err, errUnavailable) {
			t.Errorf("Acquire during the outage returned %v, want the S3 error", err)
		}
		object.setUnavailable(false)
		time.Sleep(2 * time.Second)
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("Guard after the outage returned %v, want nil", err)
		}
		release(t, l)
	})
}

func TestHolderDetectsATakeover(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		first := mustAcquire(t, object, newClaim(1, 0))
		object.mu.Lock() // another process takes over between two renewals
		second := Record{ID: "second", Holder: newClaim(2, 0).Holder, Seconds: 20}
		object.data = second.marshal()
		object.writes++
		object.mu.Unlock()
		<-first.Lost()
		if err := first.Guard(t.Context(), "CreateVpc"); !errors.Is(err, ErrHeld) {
			t.Errorf("Guard after the takeover returned %v, want ErrHeld", err)
		}
		release(t, first)
		if p, err := Observe(t.Context(), object); p.ID != "second" || p.Released || err != nil {
			t.Errorf("lease = %+v, error = %v; want the new holder's lease not to be released", p, err)
		}
	})
}

func TestLostWriteResponseIsNotMistakenForATakeover(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{responsesToLose: 1}
		if _, err := Acquire(t.Context(), object, newClaim(1, 0)); !errors.Is(err, errUnavailable) {
			t.Fatal(err)
		}
		l := mustAcquire(t, object, newClaim(1, 0)) // this call cannot know that the stored lease is its own
		object.mu.Lock()
		object.responsesToLose = 2
		object.mu.Unlock()
		time.Sleep(DefaultDuration)
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Error(err)
		}
		object.mu.Lock()
		object.responsesToLose = 1
		object.mu.Unlock()
		if err := l.Release(t.Context()); !errors.Is(err, errUnavailable) {
			t.Errorf("Release with a lost response returned %v, want the S3 error", err)
		}
	})
}

func TestClusterLeaseEndsWithItsLeaderLease(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		leaderObject, object := &fakeObject{}, &fakeObject{}
		childClaim := func(process int, leader *Lease) Claim {
			c := newClaim(process, 0)
			c.Parent = leader
			return c
		}
		first := mustAcquire(t, leaderObject, newClaim(1, 0))
		held := mustAcquire(t, object, childClaim(1, first))
		first.crash()
		if time.Sleep(DefaultDuration); held.Guard(t.Context(), "CreateVpc") == nil || held.Deadline().After(time.Now()) {
			t.Error("a call is still allowed after the leader lease expired")
		}
		second := mustAcquire(t, leaderObject, newClaim(2, 0))
		began := time.Now()
		successor := mustAcquire(t, object, childClaim(2, second))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the next leader waited %s, want no wait", waited)
		}
		release(t, held)
		release(t, successor)
		release(t, second)
	})
}

func TestSuccessorWaitsForWritesAfterAGracefulHandover(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		leaderObject, object := &fakeObject{}, &fakeObject{}
		one, two := newClaim(1, 0), newClaim(2, 0)
		one.Parent = mustAcquire(t, leaderObject, newClaim(1, 0))
		held := mustAcquire(t, object, one)
		if err := held.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		held.crash() // the cluster lease could not be released
		release(t, one.Parent)
		two.Parent = mustAcquire(t, leaderObject, newClaim(2, 0))
		successor := mustAcquire(t, object, two)
		if err := successor.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != successor.settleDuration() {
			t.Errorf("waited %s with error %v, want the settle duration", time.Since(began), err)
		}
		release(t, successor)
		release(t, two.Parent)
	})
}

func TestNextHolderWaitsOnlyForWritesOfAnotherProcess(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		settle := func(l *Lease) time.Duration {
			began := time.Now()
			if err := l.WaitForPreviousWrites(t.Context()); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		l := mustAcquire(t, object, newClaim(1, 0))
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		release(t, l)
		l = mustAcquire(t, object, newClaim(1, 0))
		if waited := settle(l); waited != 0 {
			t.Errorf("waited %s for the process's own writes, want no wait", waited)
		}
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		release(t, l)
		l = mustAcquire(t, object, newClaim(2, 0))
		if waited := settle(l); waited != l.settleDuration() {
			t.Errorf("waited %s for another process's writes, want the settle duration", waited)
		}
		release(t, l) // without any write
		l = mustAcquire(t, object, newClaim(3, 0))
		if waited := settle(l); waited != 0 {
			t.Errorf("waited %s after a holder that wrote nothing, want no wait", waited)
		}
		release(t, l)
	})
}

func TestDeletedLeaseEndsUpWithOneHolder(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		first := mustAcquire(t, object, newClaim(1, 0))
		object.mu.Lock()
		object.data = nil
		object.mu.Unlock()
		second := mustAcquire(t, object, newClaim(2, 0))
		time.Sleep(DefaultDuration)
		select {
		case <-first.Lost():
		default:
			t.Error("the first holder did not notice that it lost the lease")
		}
		if err := first.Guard(t.Context(), "CreateVpc"); !errors.Is(err, ErrHeld) {
			t.Errorf("Guard of the first holder returned %v, want ErrHeld", err)
		}
		if err := second.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("Guard of the second holder returned %v, want nil", err)
		}
		release(t, first)
		release(t, second)
	})
}

func TestAWaitingProcessOutlastsTheHolderOfADeletedLease(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object := &fakeObject{}
		first := mustAcquire(t, object, newClaim(1, 0))
		defer release(t, first)

		claim := newClaim(2, 0)
		claim.OnWait = func(Record, time.Time) {
			object.mu.Lock()
			defer object.mu.Unlock()
			object.data = nil
		}
		second := mustAcquire(t, object, claim)
		defer release(t, second)

		if first.Guard(t.Context(), "CreateVpc") == nil {
			t.Error("both processes may write")
		}
	})
}

func TestSuspendedHostRenewsBeforeItMakesCalls(t *testing.T) {
	withFakeClock(t, func(t *testing.T) {
		object, slept := &fakeObject{}, atomic.Int64{}
		c := newClaim(1, 0)
		c.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		l := mustAcquire(t, object, c)
		slept.Store(int64(time.Hour)) // the wall clock jumps, but the timers do not
		if err := l.Guard(t.Context(), "CreateVpc"); err == nil || l.Deadline().After(time.Now()) {
			t.Error("a call is allowed after an hour without a renewal")
		}
		time.Sleep(DefaultDuration / renewalsPerDuration)
		synctest.Wait() // the renewal is due at the same moment
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("Guard after the renewal returned %v, want nil", err)
		}
		release(t, l)
	})
}
