package sync

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// rolloutAuditRecord returns the audit record of a finished rollout. Its ID is deterministic, so that the next leader can append
// it again after a crash without creating a duplicate.
func rolloutAuditRecord(rollout rollouts.Record) audit.Record {
	return audit.Record{
		ID:          fmt.Sprintf("%s-%d", rollout.ID, rollout.Ended.UnixMilli()),
		Rollout:     rollout.ID,
		Cluster:     rollout.Cluster,
		Commit:      rollout.Commit,
		Author:      rollout.Author,
		PullRequest: rollout.PullRequest.URL,
		Approver:    rollout.Approvers,
		Override:    rollout.Override,
		Maintenance: rollout.Maintenance,
		Result:      audit.Result(rollout.State),
		Reason:      rollout.Reason.Message,
		Code:        string(rollout.Reason.Code),
		Began:       rollout.Started,
		Ended:       rollout.Ended,
		Summary: &audit.Summary{
			Change:        rollout.Change,
			Instances:     rollout.Instances,
			Replaced:      rollout.Replaced,
			Removed:       rollout.Removes,
			Rollbacks:     rollout.Rollbacks,
			LowestHealthy: rollout.LowestQuorum.Healthy,
			Members:       rollout.LowestQuorum.Members,
		},
	}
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
	overlaps := rollout.IsOpen() || record.Began.Before(rollout.Ended)
	if !rollout.Started.IsZero() && overlaps {
		record.Rollout = rollout.ID
		record.PullRequest = rollout.PullRequest.URL
		record.Approver = rollout.Approvers
	}
	return record
}
