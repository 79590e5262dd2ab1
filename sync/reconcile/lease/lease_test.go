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

// shelf is an object as S3 has it, that can be away and can lose answers.
type shelf struct {
	mu     sync.Mutex
	data   []byte
	writes int
	away   bool
	lose   int // so many answers to writes
}

var errAway = errors.New("nobody answers")

func (s *shelf) tag() string {
	if s.data == nil {
		return ""
	}
	return fmt.Sprint(s.writes)
}

func (s *shelf) Read(context.Context) ([]byte, string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.away {
		return nil, "", errAway
	}
	if s.data == nil {
		return nil, "", fs.ErrNotExist
	}
	return s.data, s.tag(), nil
}

func (s *shelf) Write(_ context.Context, data []byte, tag string) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.away {
		return "", errAway
	}
	if tag != s.tag() {
		return "", fs.ErrExist
	}
	s.data = data
	s.writes++
	if s.lose > 0 {
		s.lose--
		return "", errAway
	}
	return s.tag(), nil
}

func (s *shelf) goAway(away bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.away = away
}

// by is the claim of a process whose clock is wrong by so much.
func by(process int, wrong time.Duration) Claim {
	return Claim{
		Subject: "ha.example.com", Holder: Holder{Service: "quorate run", Host: "here", Process: process}, Commit: "0123456789abcdef",
		Now: func() time.Time { return time.Now().Add(wrong) },
	}
}

func take(t *testing.T, at Object, c Claim) *Lease {
	t.Helper()
	l, err := Acquire(t.Context(), at, c)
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

// die ends what the process does by itself, as kill -9 and SIGSTOP do.
func (l *Lease) die() {
	l.stopRenewal()
	<-l.renewalDone
}

// inTime runs a test in time that passes when nothing else is left to do.
func inTime(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, test)
}

func TestOnlyOneHoldsTheLeaseUntilItIsGivenBack(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{}
		first := take(t, at, by(1, 0))
		_, err := Acquire(t.Context(), at, by(2, 0))
		if !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "quorate run on here (process 1) holds the lease since 2000-01-01T00:00:00Z, for commit 0123456789") {
			t.Errorf("a second one got %v", err)
		}
		for range 100 {
			time.Sleep(7 * time.Second)
			if err := first.Guard(t.Context(), "CreateVpc"); err != nil {
				t.Fatalf("the holder is stopped: %v", err)
			}
			if left := time.Until(first.Deadline()); left < DefaultDuration-first.settleDuration()-DefaultDuration/renewalsPerDuration || left > DefaultDuration-first.settleDuration() {
				t.Fatalf("a call has %s", left)
			}
		}
		release(t, first)
		if err := first.Guard(t.Context(), "CreateVpc"); err == nil || first.Deadline().After(time.Now()) {
			t.Error("a call goes out although the lease was given back")
		}
		second := take(t, at, by(2, 0))
		if p, err := Observe(t.Context(), at); err != nil || p.Released || p.Holder.Process != 2 {
			t.Errorf("the lease says %+v: %v", p, err)
		}
		release(t, second)
	})
}

func TestWhoDiedOrWasStoppedIsFollowedAfterItsTimeAndDoesNothingMore(t *testing.T) {
	for name, wrong := range map[string]time.Duration{"clocks agree": 0, "the heir's is an hour ahead": time.Hour, "the heir's is an hour behind": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			inTime(t, func(t *testing.T) {
				at := &shelf{}
				dead := take(t, at, by(1, 0))
				last := dead.Deadline()
				dead.die()
				c, end := by(2, wrong), time.Time{}
				c.OnWait = func(held Record, until time.Time) {
					if end = until; held.Holder.Process != 1 {
						t.Errorf("it waits for %s", held)
					}
				}
				heir := take(t, at, c)
				if late := c.Now().Sub(end); late < 0 || late > time.Second {
					t.Errorf("it was to wait until %s, and did %s longer", end, late)
				}
				if waited := time.Since(last); waited < dead.settleDuration() || waited > dead.settleDuration()+time.Second {
					t.Errorf("it was taken over %s after its last call could end", waited)
				}
				if err := dead.Guard(t.Context(), "CreateVpc"); err == nil || dead.Deadline().After(time.Now()) {
					t.Error("one who was stopped goes on where he was")
				}
				release(t, dead)
				if err := heir.Guard(t.Context(), "CreateVpc"); err != nil {
					t.Errorf("the heir is stopped by who came before: %v", err)
				}
				release(t, heir)
			})
		})
	}
}

func TestWithoutTheBucketNothingIsChangedAndAfterwardsItGoesOn(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{}
		l := take(t, at, by(1, 0))
		at.goAway(true)
		time.Sleep(time.Minute)
		if err := l.Guard(t.Context(), "CreateVpc"); !errors.Is(err, errAway) || errors.Is(err, ErrHeld) {
			t.Errorf("a call goes out, or is not explained: %v", err)
		}
		if _, err := Acquire(t.Context(), at, by(2, 0)); !errors.Is(err, errAway) {
			t.Errorf("somebody else got %v", err)
		}
		at.goAway(false)
		time.Sleep(2 * time.Second)
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("it does not go on: %v", err)
		}
		release(t, l)
	})
}

func TestOneWhoWasFollowedMeanwhileHearsOfIt(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{}
		first := take(t, at, by(1, 0))
		at.mu.Lock() // whoever follows does so in one moment, while the first cannot be heard
		second := Record{ID: "second", Holder: by(2, 0).Holder, Seconds: 20}
		at.data = second.marshal()
		at.writes++
		at.mu.Unlock()
		<-first.Lost()
		if err := first.Guard(t.Context(), "CreateVpc"); !errors.Is(err, ErrHeld) {
			t.Errorf("a call goes out: %v", err)
		}
		release(t, first)
		if p, err := Observe(t.Context(), at); p.ID != "second" || p.Released || err != nil {
			t.Errorf("the lease of another was given back: %+v %v", p, err)
		}
	})
}

func TestAnAnswerThatWasLostIsNotTakenForAnotherProcess(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{lose: 1}
		if _, err := Acquire(t.Context(), at, by(1, 0)); !errors.Is(err, errAway) {
			t.Fatal(err)
		}
		l := take(t, at, by(1, 0)) // that it was ours once nobody can know any more
		at.mu.Lock()
		at.lose = 2
		at.mu.Unlock()
		time.Sleep(DefaultDuration)
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Error(err)
		}
		at.mu.Lock()
		at.lose = 1
		at.mu.Unlock()
		if err := l.Release(t.Context()); !errors.Is(err, errAway) {
			t.Errorf("nobody knows whether it was given back, and it says %v", err)
		}
	})
}

func TestALeaseOfAServiceEndsWithItsLeadership(t *testing.T) {
	inTime(t, func(t *testing.T) {
		lead, at := &shelf{}, &shelf{}
		under := func(process int, leader *Lease) Claim {
			c := by(process, 0)
			c.Parent = leader
			return c
		}
		first := take(t, lead, by(1, 0))
		held := take(t, at, under(1, first))
		first.die()
		if time.Sleep(DefaultDuration); held.Guard(t.Context(), "CreateVpc") == nil || held.Deadline().After(time.Now()) {
			t.Error("a call goes out although somebody else may lead")
		}
		second := take(t, lead, by(2, 0))
		began := time.Now()
		heir := take(t, at, under(2, second))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the next leader waits for %s", waited)
		}
		release(t, held)
		release(t, heir)
		release(t, second)
	})
}

func TestAnHeirWaitsUntilItSeesWhatALeaderDidThatEndedInPeace(t *testing.T) {
	inTime(t, func(t *testing.T) {
		lead, at := &shelf{}, &shelf{}
		one, two := by(1, 0), by(2, 0)
		one.Parent = take(t, lead, by(1, 0))
		held := take(t, at, one)
		if err := held.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		held.die() // it could not be given back
		release(t, one.Parent)
		two.Parent = take(t, lead, by(2, 0))
		heir := take(t, at, two)
		if err := heir.WaitForPreviousWrites(t.Context()); err != nil || time.Since(began) != heir.settleDuration() {
			t.Errorf("it goes on after %s: %v", time.Since(began), err)
		}
		release(t, heir)
		release(t, two.Parent)
	})
}

func TestTheNextHolderWaitsUntilItSeesWhatWasDone(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{}
		settle := func(l *Lease) time.Duration {
			began := time.Now()
			if err := l.WaitForPreviousWrites(t.Context()); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		l := take(t, at, by(1, 0))
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		release(t, l)
		l = take(t, at, by(1, 0))
		if waited := settle(l); waited != 0 {
			t.Errorf("a process waits %s for itself", waited)
		}
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Fatal(err)
		}
		release(t, l)
		l = take(t, at, by(2, 0))
		if waited := settle(l); waited != l.settleDuration() {
			t.Errorf("another one waits %s", waited)
		}
		release(t, l) // without having done anything
		l = take(t, at, by(3, 0))
		if waited := settle(l); waited != 0 {
			t.Errorf("one waits %s after somebody who did nothing", waited)
		}
		release(t, l)
	})
}

func TestALeaseThatAUserDeletedHasOneHolderAfterwards(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at := &shelf{}
		first := take(t, at, by(1, 0))
		at.mu.Lock()
		at.data = nil
		at.mu.Unlock()
		second := take(t, at, by(2, 0))
		time.Sleep(DefaultDuration)
		select {
		case <-first.Lost():
		default:
			t.Error("the first one knows nothing of it")
		}
		if err := first.Guard(t.Context(), "CreateVpc"); !errors.Is(err, ErrHeld) {
			t.Errorf("two hands are on the cluster: %v", err)
		}
		if err := second.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("nobody may change it: %v", err)
		}
		release(t, first)
		release(t, second)
	})
}

func TestAComputerThatSleptAsksBeforeItGoesOn(t *testing.T) {
	inTime(t, func(t *testing.T) {
		at, slept := &shelf{}, atomic.Int64{}
		c := by(1, 0)
		c.Now = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		l := take(t, at, c)
		slept.Store(int64(time.Hour)) // its timers do not know
		if err := l.Guard(t.Context(), "CreateVpc"); err == nil || l.Deadline().After(time.Now()) {
			t.Error("a call goes out after an hour without a renewal")
		}
		time.Sleep(DefaultDuration / renewalsPerDuration)
		synctest.Wait() // the renewal is due at the same moment
		if err := l.Guard(t.Context(), "CreateVpc"); err != nil {
			t.Errorf("it does not go on although nobody has followed: %v", err)
		}
		release(t, l)
	})
}
