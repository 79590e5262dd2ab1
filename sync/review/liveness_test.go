package review

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/host"
)

// endlessHost never finishes listing pull requests.
type endlessHost struct {
	host.Host
	makesProgress bool
}

func (h endlessHost) PullRequests(ctx context.Context, _ string) ([]host.PullRequest, error) {
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Minute):
		}
		if h.makesProgress {
			watchdog.Heartbeat(ctx)
		}
	}
}

func TestReviewsAreStuckOnlyIfTheOneAheadMakesNoProgress(t *testing.T) {
	for _, makesProgress := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var loops watchdog.Watchdog
			s := newFakeEnv(t).newService(t, func(cfg *Config) { cfg.Host = endlessHost{cfg.Host, makesProgress} })
			go s.Run(watchdog.NewContext(t.Context(), &loops))
			s.HandleWebhook(host.WebhookEvent{Number: 1})
			time.Sleep(2 * watchdog.Timeout)

			if err := loops.Check(); (err == nil) != makesProgress {
				t.Errorf("with progress = %t: Check() = %v", makesProgress, err)
			}
		})
	}
}
