package commits

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/host"
	"github.com/quorate/quorate/sync/state/leader"
)

// A Corrector compares the statuses that the Git host shows with the leader's own. Only changes are posted, so a status that a
// forgotten service has replaced would otherwise stay for good.
type Corrector struct {
	Statuses *commitstatus.Sender
	Host     host.StatusHost
	Elector  *leader.Elector
	// Interval is the least time between two comparisons.
	Interval time.Duration
	Log      *slog.Logger

	// commit is set until its statuses have been compared.
	commit atomic.Pointer[string]
}

// Check has the statuses of a commit compared. It does not block.
func (c *Corrector) Check(commit string) { c.commit.Store(&commit) }

// Run makes the comparisons until ctx ends.
func (c *Corrector) Run(ctx context.Context) {
	tick := time.Tick(c.Interval)
	for {
		select {
		case <-tick:
			watchdog.Do(ctx, "commit statuses", c.correctStatuses)
		case <-ctx.Done():
			return
		}
	}
}

func (c *Corrector) correctStatuses(ctx context.Context) {
	commit := c.commit.Swap(nil)
	if commit == nil || *commit == "" || !c.Elector.IsLeader() {
		return
	}

	shown, err := c.Host.States(ctx, *commit)
	if err != nil {
		c.Log.Debug("cannot compare the commit statuses with those of the Git host", "error", err)
		return
	}
	for _, name := range c.Statuses.Correct(*commit, shown) {
		c.Log.Warn("someone else has replaced a commit status; posting it again", "commit", printable.ShortHash(*commit), "context", name)
	}
}
