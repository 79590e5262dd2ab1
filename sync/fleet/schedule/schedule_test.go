package schedule

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// quietConfig returns a configuration without jitter, in which no periodic trigger follows the first poll during a test.
func quietConfig() Config {
	return Config{
		Poll: 1000 * time.Hour, Drift: "0 0 1 1 *", DriftJitter: time.Nanosecond,
		WaitInterval: 5 * time.Second, FirstRetry: 10 * time.Second, MaxRetry: time.Minute,
		Rand: func() float64 { return 0 },
	}
}

func newSchedule(t *testing.T, cfg Config) *Schedule {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// takeTriggers reads n triggers, and formats each with the elapsed time. It calls onTrigger after each but the last.
func takeTriggers(t *testing.T, s *Schedule, n int, onTrigger func(Trigger)) []string {
	t.Helper()
	start := time.Now()
	var got []string
	for trigger := range s.Triggers(t.Context()) {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%v %s %s", time.Since(start), trigger.Reason, trigger.Cluster)))
		if len(got) == n {
			break
		}
		onTrigger(trigger)
	}
	return got
}

func expectTriggers(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("triggers (-want +got):\n%s", diff)
	}
}

func TestFirstPollIsImmediateAndLaterPollsHaveJitter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quietConfig()
		cfg.Poll, cfg.Rand = 30*time.Second, func() float64 { return 0.5 }
		expectTriggers(t, takeTriggers(t, newSchedule(t, cfg), 3, func(Trigger) {}), "0s poll", "31.5s poll", "1m3s poll")
	})
}

func TestDriftChecksFollowTheCronScheduleOncePerSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // starts at midnight, UTC
		cfg := quietConfig()
		cfg.Drift, cfg.DriftJitter = "*/10 * * * *", 30*time.Second
		jitter := 0.0
		cfg.Rand = func() float64 { jitter = 0.9 - jitter; return jitter }
		expectTriggers(t, takeTriggers(t, newSchedule(t, cfg), 5, func(Trigger) {}),
			"0s poll", "10m27s drift", "20m27s drift", "30m0s drift", "40m27s drift")
	})
}

func TestJitterDoesNotStretchAShortDriftInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quietConfig()
		cfg.Drift, cfg.DriftJitter, cfg.Rand = "@every 10s", 30*time.Second, func() float64 { return 0.5 }
		expectTriggers(t, takeTriggers(t, newSchedule(t, cfg), 3, func(Trigger) {}), "0s poll", "10.5s drift", "20.5s drift")
	})
}

func TestWaitingClusterIsRequeuedSoonAndFailingClusterBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSchedule(t, quietConfig())
		step := 0
		got := takeTriggers(t, s, 9, func(Trigger) {
			if step++; step <= 2 {
				s.RequeueSoon("ha")
			} else if step <= 7 {
				s.RequeueAfterFailure("ha")
			} else {
				s.RequeueSoon("ha")
				s.RequeueAfterFailure("ha") // RequeueSoon has reset the backoff, so this counts as a first failure
			}
		})
		expectTriggers(t, got, "0s poll", "5s retry ha", "10s retry ha", "20s retry ha", "40s retry ha",
			"1m20s retry ha", "2m20s retry ha", "3m20s retry ha", "3m30s retry ha")
	})
}

func TestCanceledRetryDoesNotFire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSchedule(t, quietConfig())
		s.RequeueAfterFailure("gone")
		s.RequeueAfterFailure("ha")
		s.CancelRetry("gone")
		expectTriggers(t, takeTriggers(t, s, 2, func(Trigger) {}), "0s poll", "10s retry ha")
		if len(s.due) != 2 {
			t.Errorf("due = %v, want a poll and a drift check", s.due)
		}
		if gone, ha := s.failures.NumRequeues("gone"), s.failures.NumRequeues("ha"); gone != 0 || ha != 1 {
			t.Errorf("gone has %d failures and ha has %d, want 0 and 1", gone, ha)
		}
	})
}

func TestUnreachableClusterIsRetriedLessAndLessOften(t *testing.T) {
	for maxRetry, wantSeconds := range map[time.Duration][]int{
		time.Hour:   {5, 10, 20, 40, 80, 160, 320, 320},
		time.Minute: {5, 10, 20, 40, 60, 60},
		time.Second: {5, 5},
	} {
		s := newSchedule(t, Config{MaxRetry: maxRetry, Rand: func() float64 { return 0 }})
		for range 2 {
			for attempt, want := range wantSeconds {
				if got := s.RequeueUnreachable("ha"); got != time.Duration(want)*time.Second {
					t.Errorf("with MaxRetry %s, delay %d = %s, want %d s", maxRetry, attempt+1, got, want)
				}
			}
			s.ResetUnreachable("ha")
		}
	}
}

func TestWebhookFiresImmediatelyAndKeepsThePendingRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSchedule(t, quietConfig())
		s.RequeueSoon("ha")
		time.AfterFunc(2*time.Second, func() { s.Wake(); s.Wake() })
		expectTriggers(t, takeTriggers(t, s, 3, func(Trigger) {}), "0s poll", "2s webhook", "5s retry ha")
	})
}

func TestTriggersDueDuringALongReconcileAreCoalesced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quietConfig()
		cfg.Poll, cfg.Drift = 30*time.Second, "* * * * *"
		s := newSchedule(t, cfg)
		busy := true
		got := takeTriggers(t, s, 5, func(Trigger) {
			if busy {
				busy = false
				s.RequeueSoon("ha")
				time.Sleep(10 * time.Minute) // a long reconcile, on the fake clock
			}
		})
		expectTriggers(t, got, "0s poll", "10m0s retry ha", "10m0s poll", "10m0s drift", "10m30s poll")
	})
}

func TestJitterIsAtMostTenPercent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quietConfig()
		cfg.Rand = nil
		s := newSchedule(t, cfg)
		for range 100 {
			if d := s.RequeueSoon("ha"); d < cfg.WaitInterval || d > cfg.WaitInterval+cfg.WaitInterval/10 {
				t.Fatalf("delay = %v, want WaitInterval plus at most a tenth", d)
			}
		}
	})
}

func TestTriggersEndWhenTheContextIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		s, start := newSchedule(t, quietConfig()), time.Now()
		got := slices.Collect(s.Triggers(ctx))
		if len(got) != 1 || time.Since(start) != time.Minute {
			t.Errorf("got %v after %v, want one trigger and an end after 1m", got, time.Since(start))
		}
	})
}

func TestTheDefaultsAreUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSchedule(t, Config{})
		if d := s.RequeueAfterFailure("ha"); d < 10*time.Second || d > 11*time.Second {
			t.Errorf("first retry delay = %v, want 10s to 11s", d)
		}
		for range 100 {
			s.RequeueAfterFailure("ha")
		}
		if d := s.RequeueAfterFailure("ha"); d < 10*time.Minute || d > 11*time.Minute {
			t.Errorf("maximum retry delay = %v, want 10m to 11m", d)
		}
	})
}

func TestInvalidCronExpressionIsRejected(t *testing.T) {
	for _, text := range []string{"every now and then", "0 0 30 2 *"} { // there is no 30 February
		if _, err := New(Config{Drift: text}); err == nil || !strings.Contains(err.Error(), strconv.Quote(text)) {
			t.Errorf("%q: error = %v, want one that quotes the expression", text, err)
		}
	}
}

func TestClusterDriftScheduleUsesItsOwnTimeZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // starts at midnight UTC, which is 01:00 in Berlin
		s := newSchedule(t, quietConfig())
		for _, expression := range []string{"0 1 * * *", "CRON_TZ=Europe/Berlin 0 3 * * *", "CRON_TZ=Europe/Berlin 0 3 * * *"} {
			if err := s.SetDriftSchedule("ha", expression); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.SetDriftSchedule("dev", "30 2 * * *"); err != nil {
			t.Fatal(err)
		}
		expectTriggers(t, takeTriggers(t, s, 4, func(Trigger) {}), "0s poll", "2h0m0s drift ha", "2h30m0s drift dev", "26h0m0s drift ha")
		if err := s.SetDriftSchedule("ha", ""); err != nil {
			t.Fatal(err)
		}
		expectTriggers(t, takeTriggers(t, s, 2, func(Trigger) {}), "0s poll", "30m0s drift dev")
	})
}

func TestInvalidClusterDriftScheduleIsRejected(t *testing.T) {
	s := newSchedule(t, quietConfig())
	if err := s.SetDriftSchedule("ha", "never"); err == nil {
		t.Error("SetDriftSchedule accepted an invalid expression, want an error")
	}
}

// A cluster can be woken while it is being reconciled, for example when the cluster that it waits for finishes. The result of that
// reconcile is older than the wake-up.
func TestDueRetrySurvivesTheResultOfARunningReconcile(t *testing.T) {
	const cluster = "one.example.com"
	for name, reportResult := range map[string]func(*Schedule){
		"nothing to do":      func(s *Schedule) { s.CancelRetry(cluster) },
		"waits for a window": func(s *Schedule) { s.RequeueAt(cluster, time.Now().Add(time.Hour)) },
		"waits for a node":   func(s *Schedule) { s.RequeueAfter(cluster, time.Minute) },
		"failed":             func(s *Schedule) { s.RequeueAfterFailure(cluster) },
	} {
		t.Run(name, func(t *testing.T) {
			s, err := New(Config{})
			if err != nil {
				t.Fatal(err)
			}
			now := time.Now()
			s.RequeueAt("later.example.com", now.Add(24*time.Hour))
			s.RequeueAt(cluster, now)
			reportResult(s)
			if next, wait := s.popDue(now); next.Cluster != cluster || wait != 0 {
				t.Errorf("next trigger = %v in %s, want a retry of %s now", next, wait, cluster)
			}
		})
	}
}
