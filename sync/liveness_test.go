package sync

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

type hangingSubscriber struct{ idleSubscriber }

func (hangingSubscriber) onVerdict(ctx context.Context, _ headVerdict) { <-ctx.Done() }

func TestWatchdogNamesOnlyTheControllerLoopThatHangs(t *testing.T) {
	for name, c := range map[string]struct {
		setUp func(*testEnv, *controllerConfig)
		want  string
	}{
		"idle":        {func(*testEnv, *controllerConfig) {}, "<nil>"},
		"Git is down": {func(env *testEnv, _ *controllerConfig) { env.branch.err = errors.New("down") }, "<nil>"},
		"a poll hangs": {func(_ *testEnv, cfg *controllerConfig) {
			cfg.Subscriber = hangingSubscriber{}
		}, ": poll"},
		"a reconcile hangs": {func(env *testEnv, cfg *controllerConfig) {
			cfg.Backend.(*fakeBackend).run = func(ctx context.Context, work task) reconcile.Result {
				<-ctx.Done()
				return env.run(ctx, work)
			}
		}, ": reconcile"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sched, err := schedule.New(schedule.Config{Poll: time.Minute, Drift: "@every 10m"})
				if err != nil {
					t.Fatal(err)
				}
				env := &testEnv{}
				env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
				cfg := env.config(t, sched)
				c.setUp(env, &cfg)

				var loops watchdog.Watchdog
				var running sync.WaitGroup
				t.Cleanup(running.Wait) // before its documents' folders are removed
				running.Go(func() {
					watchdog.Do(watchdog.NewContext(t.Context(), &loops), "leader election", newController(cfg).Run)
				})
				time.Sleep(2 * watchdog.Timeout)

				if got := fmt.Sprint(loops.Check()); !strings.HasSuffix(got, c.want) {
					t.Errorf("Check() = %s, want it to end in %q", got, c.want)
				}
			})
		})
	}
}
