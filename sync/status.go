package sync

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// A statusPoster posts commit statuses, and logs those that must be retried.
type statusPoster struct {
	next commitstatus.Poster
	log  *slog.Logger
}

// postTimeout bounds one write of a status or an audit record, also during a shutdown.
const postTimeout = 10 * time.Second

// applyContext returns the context of the commit status that shows whether a commit was applied to a cluster.
func applyContext(cluster string) string { return "quorate/apply/" + cluster }

// postApplyStatus posts the status that shows whether a commit was applied to a cluster.
func (p *statusPoster) postApplyStatus(ctx context.Context, commit, cluster string, reported applyStatus) {
	p.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     applyContext(cluster),
		State:       reported.state,
		Description: reported.description(),
	})
}

// postFailure posts a status with the context name that says why a commit is not applied.
func (p *statusPoster) postFailure(ctx context.Context, commit, name string, state commitstatus.State, why condition.Condition) {
	p.postStatus(ctx, commitstatus.Status{
		Commit:      commit,
		Context:     name,
		State:       state,
		Description: commitstatus.Describe(why),
	})
}

// postStatus posts a commit status. It does so even during a shutdown, because commits would otherwise stay pending forever. A
// failure is only logged: the poster keeps the status and retries.
func (p *statusPoster) postStatus(ctx context.Context, posted commitstatus.Status) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if err := p.next.Post(ctx, posted); err != nil {
		p.log.Warn("cannot post a commit status; trying again later", "context", posted.Context, "error", err)
	}
}
