package recording

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
)

// AppendRollout appends the result of a finished rollout. After a failed upload the record stays queued, and the upload is retried.
func (a *Appender) AppendRollout(rollout rollouts.Record) {
	if err := a.Append(rolloutRecord(rollout.WithEarlier().Attributed())); err != nil {
		a.log.Warn("cannot save the audit record of a rollout; trying again later", "cluster", rollout.Cluster, "error", err)
	}
}

// AppendOrigin appends the pull request of a commit that is in the audit log without one. Records are never edited.
func (a *Appender) AppendOrigin(cluster string, commit changelog.Commit) {
	now := time.Now()
	record := audit.Record{
		ID:      "origin-" + commit.Hash + "-" + cluster,
		Cluster: cluster,
		Commit:  commit.Hash,
		Result:  audit.Noticed,
		Reason:  "the Git host has named the pull request of an earlier entry",
		Began:   now,
		Ended:   now,
	}

	if err := a.Append(withCommits(record, []changelog.Commit{commit})); err != nil {
		a.log.Warn("cannot save the audit record of a pull request; trying again later", "cluster", cluster, "error", err)
	}
}

// rolloutRecord returns the audit record of a finished rollout. Its ID is deterministic, so that the next leader can append
// it again after a crash without creating a duplicate.
func rolloutRecord(rollout rollouts.Record) audit.Record {
	record := audit.Record{
		ID:          fmt.Sprintf("%s-%d", rollout.ID, rollout.Ended.UnixMilli()),
		Rollout:     rollout.ID,
		Cluster:     rollout.Cluster,
		Commit:      rollout.Commit,
		Override:    rollout.Override,
		Maintenance: rollout.Maintenance,
		Partial:     rollout.Partial,
		Result:      audit.Result(rollout.State),
		Reason:      rollout.Reason.Message,
		Code:        string(rollout.Reason.Code),
		Began:       cmp.Or(rollout.Started, rollout.Ended),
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

	record = withRange(record, rollout.CommitRange)

	// A held template can halt after its own rollout, and a record names only the authors of its commits.
	if rollout.State == rollouts.Halted && changelog.Index(rollout.Commits, rollout.Commit) >= 0 {
		record.Author = rollout.Author
		record.PullRequest = rollout.PullRequest.URL
		record.Approver = rollout.Approvers
	}
	return record
}

// withRange returns the record with the commits of a range, and with what they do not explain.
func withRange(record audit.Record, commits rollouts.CommitRange) audit.Record {
	record.Base = commits.Base
	record.Gap = commits.Gap
	return withCommits(record, commits.Commits)
}

// withCommits returns the record with the commits and their people. An approval is of one pull request, never of a range.
func withCommits(record audit.Record, commits []changelog.Commit) audit.Record {
	record.Commits = commits
	record.Author = changelog.JoinAuthors(commits...)
	if len(commits) == 1 {
		record.PullRequest = commits[0].PullRequest.URL
		record.Approver = strings.Join(commits[0].PullRequest.Approvers, ", ")
	}
	return record
}

// WithRollouts returns a recorder that adds to the record of each reconcile the rollout and the commits that it belongs to.
func WithRollouts(next audit.Recorder, tracker *rollouts.Tracker) audit.Recorder {
	return rolloutRecorder{Recorder: next, rollouts: tracker}
}

type rolloutRecorder struct {
	audit.Recorder
	rollouts *rollouts.Tracker
}

func (r rolloutRecorder) Begin(record audit.Record) error {
	return r.Recorder.Begin(r.withRollout(record))
}

func (r rolloutRecorder) Record(ctx context.Context, record audit.Record) error {
	return r.Recorder.Record(ctx, r.withRollout(record))
}

// withRollout adds the cluster's latest rollout to the record, if that is open or has ended during this reconcile.
func (r rolloutRecorder) withRollout(record audit.Record) audit.Record {
	rollout, found := r.rollouts.Latest(record.Cluster)
	overlaps := rollout.IsOpen() || !record.Began.Truncate(time.Millisecond).After(rollout.Ended)
	if !found || !overlaps {
		return record
	}

	if rollout.IsAudited() {
		record.Rollout = rollout.ID
		return withRange(record, rollout.CommitRange)
	}

	// The rollout waits or is refused. Its authors have not asked for the repairs that are made meanwhile.
	isResizing := func(step audit.Step) bool {
		return slices.ContainsFunc(step.Requests, func(request audit.Request) bool { return request.Operation == "UpdateAutoScalingGroup" })
	}
	switch {
	case record.Result == audit.Refused:
		return withRange(record, rollout.CommitRange)
	case slices.ContainsFunc(record.Steps, isResizing):
		return withCommits(record, rollout.ResizingCommits())
	}
	return record
}
