package sync

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/promotion"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/review"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// mergeIndexTime is how long a Git host may take to associate a commit with the pull request that merged it.
const mergeIndexTime = 2 * time.Minute

// maxApprovers limits how many approvers the record of a rollout names.
const maxApprovers = 10

// A rolloutPublisher keeps the records of rollouts, and publishes their starts and ends.
type rolloutPublisher struct {
	service   *Service
	checkout  *checkout
	host      host.Host
	promotion *promotion.Promotion
	auditLog  *audit.Log
	tracker   *rollouts.Tracker
}

// openRollouts opens the records of rollouts. A rollout is the applying of one change to one cluster, over many reconciles. Each
// change of a record updates the UI, and the comment on the merged pull request.
func (r *repository) openRollouts() error {
	doc, err := r.session.Open("rollouts.json")
	if err != nil {
		return err
	}

	r.rollouts = &rolloutPublisher{
		service:   r.service,
		checkout:  r.checkout,
		host:      r.host,
		promotion: r.promotion,
		auditLog:  r.auditLog,
	}
	r.rollouts.tracker = rollouts.Open(doc, r.log, func(cluster string, records []rollouts.Record) {
		r.service.board.SetRollouts(cluster, records)
		if host.HasPullRequests(r.host) {
			r.reviews.RolloutChanged()
		}
	})
	return nil
}

// resumeRollouts shows the previous leader's rollout records in the UI, and sends the notifications and audit records that it
// left unsent.
func (p *rolloutPublisher) resumeRollouts() {
	for _, record := range p.tracker.All() {
		p.service.board.SetRollouts(record.Cluster, p.tracker.Records(record.Cluster))
		p.publishRollouts(record.Cluster)
	}
}

// rolloutTarget describes what a cluster is being rolled out to. The digest is left empty unless the manifests are valid.
func (p *rolloutPublisher) rolloutTarget(c desired.Cluster, head string, valid bool) rollouts.Target {
	target := rollouts.Target{
		Cluster: c.Name,
		Head:    head,
		LastChange: func() (string, string) {
			commit := p.promotion.LastChange(c.Name, head)
			return commit, p.checkout.describeCommit(commit).Author
		},
	}
	if valid {
		target.Digest = c.Digest
	}
	return target
}

// startRollout opens the record of a rollout, and sends its first notification.
func (p *rolloutPublisher) startRollout(ctx context.Context, c desired.Cluster, commit string, current status.Status) {
	p.tracker.Start(p.rolloutTarget(c, commit, true), current)
	if record, found := p.tracker.Latest(c.Name); found && !record.Published.Start {
		limited, cancel := context.WithTimeout(ctx, postTimeout)
		p.findPullRequest(limited, record) // so that the first notification names the approvers
		cancel()
	}
	p.publishRollouts(c.Name)
}

// updateRollout updates a cluster's rollout record with the result of a reconcile, and publishes it. It runs before the commit
// status is posted, so that a final status implies a final audit entry.
func (p *rolloutPublisher) updateRollout(ctx context.Context, t task, result reconcile.Result) {
	if p.service.cfg.PlanOnly {
		return
	}
	if wasCutShort(ctx, result) || errors.Is(result.Err, context.Canceled) {
		return // a shutdown makes probes and steps fail, which says nothing about the rollout
	}

	p.tracker.Update(p.rolloutTarget(t.cluster, t.commit, t.skipErr == nil), result.Status)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if record, found := p.tracker.Latest(t.cluster.Name); found && !record.IsOpen() && !record.Published.End {
		p.findPullRequest(ctx, record)
	}
	if appended := p.publishRollouts(t.cluster.Name); appended {
		_ = p.auditLog.Push(ctx, t.cluster.Name) // the next poll tries again, and logs the error
	}
}

// endRemovedRollouts ends the rollouts of the clusters that a commit has removed.
func (p *rolloutPublisher) endRemovedRollouts(commit string, isRemoved func(cluster string) bool) {
	if commit == "" || p.service.cfg.PlanOnly {
		return
	}

	var removed []string
	p.tracker.EndRemoved(commit, func(cluster string) bool {
		if !isRemoved(cluster) {
			return false
		}
		removed = append(removed, cluster)
		return true
	})

	for _, cluster := range removed {
		p.publishRollouts(cluster)
	}
}

// publishRollouts sends the start and end notifications of a cluster's rollouts, and appends the audit records of those that have
// ended. Each is published once. It reports whether it appended any record.
func (p *rolloutPublisher) publishRollouts(cluster string) (appended bool) {
	for _, record := range slices.Backward(p.tracker.Records(cluster)) {
		if record.Started.IsZero() {
			continue
		}

		if !record.Published.Start {
			p.service.notifier.SendRollout(record, notify.Started)
			p.tracker.Modify(record, func(record *rollouts.Record) { record.Published.Start = true })
		}
		if record.IsOpen() || record.Published.End {
			continue
		}

		// After a failed upload the record stays queued in the audit log, and the upload is retried.
		if err := p.auditLog.Append(rolloutAuditRecord(record.Attributed())); err != nil {
			p.service.log.Warn("cannot save the audit record of a rollout; trying again later", "cluster", cluster, "error", err)
		}
		if record.State != rollouts.Halted { // a halt was notified when it happened, before the rollback
			p.service.notifier.SendRollout(record, notify.Finished)
		}
		p.tracker.Modify(record, func(record *rollouts.Record) { record.Published.End = true })
		p.service.log.Info("rollout ended",
			"cluster", cluster,
			"commit", record.Commit,
			"result", record.State,
			"replaced", record.Replaced,
		)
		appended = true
	}
	return appended
}

// latestRollout returns the newest rollout record of a cluster, or a zero record if it has none.
func (s *Service) latestRollout(cluster string) rollouts.Record {
	repo, _ := s.findCluster(cluster)
	if repo == nil {
		return rollouts.Record{}
	}
	record, _ := repo.rollouts.tracker.Latest(cluster)
	return record.Attributed()
}

// findPullRequest asks the Git host which pull request merged a rollout's commit and who approved it, and saves the answer in
// the record. The answer is only reported, and decides nothing.
func (p *rolloutPublisher) findPullRequest(ctx context.Context, record rollouts.Record) {
	if record.Published.Origin || !host.HasPullRequests(p.host) {
		return
	}

	pr, err := p.host.Merged(ctx, p.checkout.branch(), record.Commit)
	isDirectPush := errors.Is(err, host.ErrNotFound) && time.Since(record.Created) > mergeIndexTime
	if err != nil && !isDirectPush {
		p.service.log.Debug("cannot find the pull request of a rollout", "cluster", record.Cluster, "error", err)
		return // a later call asks again
	}

	var approvers []string
	if !isDirectPush {
		approvers, err = host.Approvers(ctx, p.host, pr)
		if err != nil {
			p.service.log.Warn("cannot read who approved the pull request of a rollout",
				"cluster", record.Cluster,
				"number", pr.Number,
				"error", err,
			)
		}
	}

	p.tracker.Modify(record, func(record *rollouts.Record) {
		record.PullRequest = rollouts.PullRequest{Number: pr.Number, URL: pr.URL}
		record.Approvers = printable.JoinFirst(approvers, maxApprovers, ", ")
		record.Published.Origin = true
	})
}

// mergedPullRequests returns what the pull request planner needs to follow the rollouts of merged pull requests.
func (p *rolloutPublisher) mergedPullRequests() review.Rollouts {
	return review.Rollouts{Tracker: p.tracker, FindPullRequest: p.findPullRequest}
}
