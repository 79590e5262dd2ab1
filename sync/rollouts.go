package sync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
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

// openRollouts opens the records of rollouts. A rollout is the applying of one change to one cluster, over many reconciles. Each
// change of a record updates the UI, and the comment on the merged pull request.
func (r *repository) openRollouts() error {
	doc, err := r.session.Open("rollouts.json")
	if err != nil {
		return err
	}
	r.rollouts = rollouts.Open(doc, r.log, func(cluster string, records []rollouts.Record) {
		r.service.board.SetRollouts(cluster, records)
		if host.HasPullRequests(r.host) {
			r.reviews.RolloutChanged()
		}
	})
	return nil
}

// resumeRollouts shows the previous leader's rollout records in the UI, and sends the notifications and audit records that it
// left unsent.
func (r *repository) resumeRollouts() {
	for _, record := range r.rollouts.All() {
		r.service.board.SetRollouts(record.Cluster, r.rollouts.Records(record.Cluster))
		r.publishRollouts(record.Cluster)
	}
}

// rolloutTarget describes what a cluster is being rolled out to. The digest is left empty unless the manifests are valid.
func (r *repository) rolloutTarget(c desired.Cluster, head string, valid bool) rollouts.Target {
	target := rollouts.Target{Cluster: c.Name, Head: head, LastChange: func() (string, string) {
		commit := r.promotion.LastChange(c.Name, head)
		return commit, r.describeCommit(commit).Author
	}}
	if valid {
		target.Digest = c.Digest
	}
	return target
}

// rolloutSource gives one reconcile access to the repository's rules, audit log and rollout records. It keeps the cluster as the
// manifests describe it, because the plan may be for an intermediate Kubernetes version on the way to theirs.
type rolloutSource struct {
	*repository
	cluster desired.Cluster
}

// RecordStart opens the rollout record and then the audit record. In this order, both are uploaded before anything changes.
func (s rolloutSource) RecordStart(ctx context.Context, result reconcile.Result, commit string) error {
	result.Status = status.Build(result.StatusInput()) // the start of a change is published before it has a result
	s.rollouts.Start(s.rolloutTarget(s.cluster, commit, true), result.Status)
	if record, found := s.rollouts.Latest(s.cluster.Name); found && !record.Published.Start {
		limited, cancel := context.WithTimeout(ctx, postTimeout)
		s.findPullRequest(limited, record) // so that the first notification names the approvers
		cancel()
	}
	s.publishRollouts(s.cluster.Name)
	return s.repository.RecordStart(ctx, result, commit)
}

// updateRollout updates a cluster's rollout record with the result of a reconcile, and publishes it. It runs before the commit
// status is posted, so that a final status implies a final audit entry.
func (r *repository) updateRollout(ctx context.Context, t task, result reconcile.Result) {
	if r.service.cfg.PlanOnly {
		return
	}
	if ctx.Err() != nil && !result.Status.Applied || errors.Is(result.Err, context.Canceled) {
		return // a shutdown makes probes and steps fail, which says nothing about the rollout
	}
	r.rollouts.Update(r.rolloutTarget(t.cluster, t.commit, t.skipErr == nil), result.Status)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), postTimeout)
	defer cancel()
	if record, found := r.rollouts.Latest(t.cluster.Name); found && !record.IsOpen() && !record.Published.End {
		r.findPullRequest(ctx, record)
	}
	if r.publishRollouts(t.cluster.Name) {
		_ = r.auditLog.Push(ctx, t.cluster.Name) // the next poll tries again, and logs the error
	}
}

// endRemovedRollouts ends the rollouts of the clusters that a commit has removed.
func (r *repository) endRemovedRollouts(commit string, isRemoved func(cluster string) bool) {
	if commit == "" || r.service.cfg.PlanOnly {
		return
	}
	var removed []string
	r.rollouts.EndRemoved(commit, func(cluster string) bool {
		if !isRemoved(cluster) {
			return false
		}
		removed = append(removed, cluster)
		return true
	})
	for _, cluster := range removed {
		r.publishRollouts(cluster)
	}
}

// publishRollouts sends the start and end notifications of a cluster's rollouts, and appends the audit records of those that have
// ended. Each is published once. It reports whether it appended any record.
func (r *repository) publishRollouts(cluster string) (appended bool) {
	for _, record := range slices.Backward(r.rollouts.Records(cluster)) {
		if record.Started.IsZero() {
			continue
		}
		if !record.Published.Start {
			r.service.notifier.SendRollout(record, notify.Started)
			r.rollouts.Modify(record, func(record *rollouts.Record) { record.Published.Start = true })
		}
		if record.IsOpen() || record.Published.End {
			continue
		}
		// After a failed upload the record stays queued in the audit log, and the upload is retried.
		if err := r.auditLog.Append(rolloutAuditRecord(record)); err != nil {
			r.log.Warn("the result of a rollout is not in the state store yet", "cluster", cluster, "error", err)
		}
		if record.State != rollouts.Halted { // a halt was notified when it happened, before the rollback
			r.service.notifier.SendRollout(record, notify.Finished)
		}
		r.rollouts.Modify(record, func(record *rollouts.Record) { record.Published.End = true })
		r.log.Info("rollout ended", "cluster", cluster, "commit", record.Commit, "result", record.State, "replaced", record.Replaced)
		appended = true
	}
	return appended
}

// rolloutAuditRecord returns the audit record of a finished rollout. Its ID is deterministic, so that the next leader can append
// it again after a crash without creating a duplicate.
func rolloutAuditRecord(r rollouts.Record) audit.Record {
	return audit.Record{
		ID: fmt.Sprintf("%s-%d", r.ID, r.Ended.UnixMilli()), Rollout: r.ID, Cluster: r.Cluster, Commit: r.Commit, Author: r.Author,
		PullRequest: r.PullRequest.URL, Approver: r.Approvers, Override: r.Override, Maintenance: r.Maintenance,
		Result: audit.Result(r.State), Reason: r.Reason.Message, Code: string(r.Reason.Code), Began: r.Started, Ended: r.Ended,
		Summary: &audit.Summary{
			Change: r.Change, Instances: r.Instances, Replaced: r.Replaced, Removed: r.Removes, Rollbacks: r.Rollbacks,
			LowestHealthy: r.LowestQuorum.Healthy, Members: r.LowestQuorum.Members,
		},
	}
}

// latestRollout returns the newest rollout record of a cluster, or a zero record if it has none.
func (s *Service) latestRollout(cluster string) rollouts.Record {
	repo, _ := s.findCluster(cluster)
	if repo == nil {
		return rollouts.Record{}
	}
	record, _ := repo.rollouts.Latest(cluster)
	return record
}

// findPullRequest asks the Git host which pull request merged a rollout's commit and who approved it, and saves the answer in
// the record. The answer is only reported, and decides nothing.
func (r *repository) findPullRequest(ctx context.Context, record rollouts.Record) {
	if record.Published.Origin || !host.HasPullRequests(r.host) {
		return
	}
	pr, err := r.host.Merged(ctx, r.branch(), record.Commit)
	isDirectPush := errors.Is(err, host.ErrNotFound) && time.Since(record.Created) > mergeIndexTime
	if err != nil && !isDirectPush {
		return // a later call asks again
	}
	var approvers []string
	if !isDirectPush {
		if approvers, err = host.Approvers(ctx, r.host, pr); err != nil {
			r.log.Warn("the approvers are left out of a rollout's record", "cluster", record.Cluster, "number", pr.Number, "error", err)
		}
	}
	r.rollouts.Modify(record, func(record *rollouts.Record) {
		record.PullRequest = rollouts.PullRequest{Number: pr.Number, URL: pr.URL}
		record.Approvers = printable.JoinFirst(approvers, maxApprovers, ", ")
		record.Published.Origin = true
	})
}

// mergedPullRequests returns what the pull request planner needs to follow the rollouts of merged pull requests.
func (r *repository) mergedPullRequests() review.Rollouts {
	return review.Rollouts{Tracker: r.rollouts, FindPullRequest: r.findPullRequest}
}

// rolloutRecorder adds to the audit record of each reconcile the ID of the rollout that it belongs to.
type rolloutRecorder struct {
	audit.Recorder
	rollouts *rollouts.Tracker
}

func (r rolloutRecorder) Begin(record audit.Record) error {
	return r.Recorder.Begin(r.withRolloutID(record))
}

func (r rolloutRecorder) Record(ctx context.Context, record audit.Record) error {
	return r.Recorder.Record(ctx, r.withRolloutID(record))
}

// withRolloutID sets the record's rollout ID, pull request and approvers if the cluster's latest rollout is in progress, or ended
// during this reconcile.
func (r rolloutRecorder) withRolloutID(record audit.Record) audit.Record {
	rollout, _ := r.rollouts.Latest(record.Cluster)
	if !rollout.Started.IsZero() && (rollout.IsOpen() || record.Began.Before(rollout.Ended)) {
		record.Rollout = rollout.ID
		record.PullRequest = rollout.PullRequest.URL
		record.Approver = rollout.Approvers
	}
	return record
}
