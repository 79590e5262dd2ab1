package watchdog

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const tooLong = Timeout + time.Second

// call simulates a network call with a timeout, which takes the given time.
func call(ctx context.Context, timeout, takes time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	Heartbeat(ctx)
	time.Sleep(takes)
}

func outage(ctx context.Context) {
	for range 1000 {
		call(ctx, time.Minute, time.Minute)
	}
}

func TestCheckTellsStuckFromSlow(t *testing.T) {
	for name, c := range map[string]struct {
		work  func(context.Context)
		stuck bool
	}{
		"slow local work":                  {func(context.Context) { time.Sleep(Timeout) }, false},
		"a deadlock":                       {func(context.Context) { time.Sleep(tooLong) }, true},
		"an outage":                        {outage, false},
		"a long download":                  {func(ctx context.Context) { call(ctx, 2*time.Hour, 2*time.Hour) }, false},
		"a call that ignores its deadline": {func(ctx context.Context) { call(ctx, time.Minute, time.Minute+tooLong) }, true},
		"only another task makes progress": {func(ctx context.Context) { Do(ctx, "lease", outage) }, true},
		"an idle loop":                     {func(ctx context.Context) { FromContext(ctx).End(); time.Sleep(tooLong) }, false},
		"during a long wait":               {func(ctx context.Context) { FromContext(ctx).Suspend(); time.Sleep(tooLong) }, false},
		"after a long wait":                {func(ctx context.Context) { defer FromContext(ctx).Suspend()(); time.Sleep(tooLong) }, false},
		"a deadlock after a wait":          {func(ctx context.Context) { FromContext(ctx).Suspend()(); time.Sleep(tooLong) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var w Watchdog
				ctx, _ := Begin(NewContext(t.Context(), &w), "poll")
				c.work(ctx)
				if err := w.Check(); (err != nil) != c.stuck {
					t.Errorf("Check() = %v, want stuck = %t", err, c.stuck)
				}
			})
		})
	}
}

func TestRunWaitsOnlyForTheGracePeriod(t *testing.T) {
	for stopTakes, want := range map[time.Duration]error{59 * time.Second: nil, 61 * time.Second: ErrAbandoned} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()

			err := new(Watchdog).Run(ctx, time.Minute, func(ctx context.Context) error {
				Do(ctx, "poll", func(context.Context) { time.Sleep(time.Hour + stopTakes) })
				return nil
			})
			if !errors.Is(err, want) {
				t.Errorf("a stop of %s: Run() = %v, want %v", stopTakes, err, want)
			}
			if err != nil && !strings.HasSuffix(err.Error(), ": poll") {
				t.Errorf("Run() = %v, want the name of the loop", err)
			}
			time.Sleep(stopTakes) // lets the abandoned work end
		})
	}
}
