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
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
)

func TestWatchdogNamesOnlyTheLoopThatHangs(t *testing.T) {
	for name, c := range map[string]struct {
		setUp func(*testing.T, *testEnv, *Config, *fakes)
		want  string
	}{
		"idle":        {func(*testing.T, *testEnv, *Config, *fakes) {}, "<nil>"},
		"Git is down": {func(_ *testing.T, env *testEnv, _ *Config, _ *fakes) { env.branch.err = errors.New("down") }, "<nil>"},
		"a poll hangs": {func(t *testing.T, _ *testEnv, cfg *Config, _ *fakes) {
			cfg.Listeners.OnPoll = func(string, error) { <-t.Context().Done() }
		}, ": poll"},
		"a reconcile hangs": {func(_ *testing.T, env *testEnv, _ *Config, outside *fakes) {
			outside.run = func(ctx context.Context, req reconcile.Request) reconcile.Result {
				<-ctx.Done()
				return env.run(ctx, req)
			}
		}, ": reconcile"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env := &testEnv{}
				env.branch.push("a", map[string]string{"one": manifestNamed("one.example.com")})
				cfg, outside := Config{Schedule: schedule.Config{Poll: time.Minute, Drift: "@every 10m"}}, env.fakes(t)
				c.setUp(t, env, &cfg, &outside)
				opened := openFakeTerm(t, cfg, outside)

				var loops watchdog.Watchdog
				var running sync.WaitGroup
				t.Cleanup(running.Wait) // before its documents' folders are removed
				running.Go(func() {
					watchdog.Do(watchdog.NewContext(t.Context(), &loops), "leader election", func(ctx context.Context) { opened.loop(ctx) })
				})
				time.Sleep(2 * watchdog.Timeout)

				if got := fmt.Sprint(loops.Check()); !strings.HasSuffix(got, c.want) {
					t.Errorf("Check() = %s, want it to end in %q", got, c.want)
				}
			})
		})
	}
}
