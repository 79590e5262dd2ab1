package publishing

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/status"
)

// minFailedPolls keeps a single failed poll from changing the status of every cluster.
const minFailedPolls = 2

// SetPolled records the result of a poll of Git. Each status reflects it the next time that it is published.
func (p *Publisher) SetPolled(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pollError = err
	p.failedPolls++
	if err == nil {
		p.failedPolls = 0
	}
}

// repositoryFailure returns why Git cannot be read, once minFailedPolls consecutive polls have failed. Until then it returns zero.
func (p *Publisher) repositoryFailure() condition.Condition {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failedPolls < minFailedPolls {
		return condition.Condition{}
	}
	return condition.Of(condition.RepositoryUnreachable, "why", p.pollError)
}

// SetHeadProblems notifies the problems of the head that no reconcile reports. refused is why nothing of it is applied, which the
// status of each of the clusters then says too. invalid describes errors in the rules, and in manifests of no managed cluster.
func (p *Publisher) SetHeadProblems(ctx context.Context, commit string, refused, invalid condition.Condition, clusters iter.Seq[string]) {
	p.mu.Lock()
	hasChanged := !p.refusal.Is(refused.MessageID)
	p.refusal = refused
	p.mu.Unlock()
	if hasChanged {
		for cluster := range clusters {
			p.Republish(ctx, cluster)
		}
	}

	current := status.OfRepository(status.RepositoryName, commit, refused, invalid)
	for _, event := range p.cfg.Notifier.Observe(current) {
		p.logEvent(ctx, current, event)
	}
}

func (p *Publisher) currentRefusal() condition.Condition {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusal
}

// SetDamaged notifies each damaged document of the service once. The status of each cluster has them from its next publication on.
func (p *Publisher) SetDamaged(damaged []condition.Condition) {
	p.mu.Lock()
	known := p.damaged
	p.damaged = damaged
	p.mu.Unlock()

	for _, each := range damaged {
		if slices.ContainsFunc(known, func(other condition.Condition) bool { return other.String() == each.String() }) {
			continue
		}

		described := each.Describe(status.RepositoryName)
		p.cfg.Notifier.Send(notify.Notice{
			Cluster:  status.RepositoryName,
			Kind:     status.EventWarning,
			Sentence: each.Cause(),
			Remedy:   described.Remedy,
			Since:    p.cfg.Access.Now(),
		})
	}
}

func (p *Publisher) listDamaged() []condition.Condition {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.damaged
}

// SetReviewHealth exports and notifies why pull requests cannot be reviewed. problem is zero if they can.
func (p *Publisher) SetReviewHealth(ctx context.Context, problem condition.Condition) {
	p.cfg.Metrics.SetReviewsFailing(problem.IsSet())
	p.cfg.Board.SetReviewFailure(problem)

	current := status.OfReviews(problem)
	for _, event := range p.cfg.Notifier.Observe(current) {
		p.logEvent(ctx, current, event)
	}
}

// SetAuditPush shows in the UI, the API and the metrics how the last push of the audit log ended.
func (p *Publisher) SetAuditPush(pending int, err error) {
	p.cfg.Metrics.SetUnpushedAuditRecords(pending)
	p.cfg.Board.SetAuditFailure(describePushFailure(pending, err))
}

// describePushFailure returns why the audit log was not pushed, or the zero condition if err is nil.
func describePushFailure(pending int, err error) condition.Condition {
	if err == nil {
		return condition.Condition{}
	}

	records := printable.Count(pending, "record")
	if errors.Is(err, gitrepo.ErrUnreachable) {
		return condition.Of(condition.AuditLogUnreachable, "records", records, "why", err)
	}
	return condition.Of(condition.AuditLogNotPushed, "records", records, "why", err)
}

// SendAuditReport logs and notifies what an inspection of the audit log has found.
func (p *Publisher) SendAuditReport(report audit.Record) {
	if report.Result == audit.Tampered {
		p.cfg.Log.Error("the audit log was tampered with", "cluster", report.Cluster, "finding", report.Reason)
	} else {
		p.cfg.Log.Warn("the audit log has records of another writer", "cluster", report.Cluster, "finding", report.Reason)
	}

	p.cfg.Notifier.Send(notify.Notice{
		Cluster:  report.Cluster,
		Commit:   report.Commit,
		Kind:     notify.Audit,
		Sentence: report.Reason,
		Remedy:   "run quorate history --verify, and find out from the Git host who pushed to " + audit.Ref,
		Since:    report.Began,
	})
}
