package sync

import (
	"context"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/view/audit"
)

// startRecord is the audit record of a reconcile that is about to carry out its plan.
func startRecord(of reconcile.Result, commit, author string) audit.Record {
	r := audit.Record{Began: of.Planned.At}
	fillRecord(of, &r, of.Planned.Cluster, commit, "")
	if !r.Maintenance {
		r.Author = author
	}
	for _, s := range of.Planned.Steps {
		r.Steps = append(r.Steps, audit.Step{Ref: s.Change.Ref.String(), Effect: s.Change.Effect.String(), State: "unknown", Zone: s.Zone})
	}
	return r
}

// audit ends the audit log of a reconcile: with a record if it changed or refused anything.
func (s *controller) audit(ctx context.Context, commit gitrepo.Commit, reason schedule.Reason, want desired.Cluster, r reconcile.Result, began time.Time) {
	s.writeAuditLog(context.WithoutCancel(ctx), want.Name, func(ctx context.Context) error {
		record, tells := recordOf(r)
		switch {
		case r.Err != nil && !r.Report.Acted() && len(r.Report.Maintenance.Actions) == 0:
			return s.cfg.Auditor.Interrupt(ctx, want.Name, r.Status.SyncReason().String())
		case !tells:
			return s.cfg.Auditor.Forget(want.Name)
		}
		fillRecord(r, &record, want, commit.Hash, reason)
		record.Began = began
		record.Ended = time.Now()
		if !record.Maintenance { // which no author asked for
			record.Author = commit.Author
		}
		return s.cfg.Auditor.Record(ctx, record)
	})
}

// writeAuditLog bounds the time of a write, if there is a trail. What is not pushed now is pushed later.
func (s *controller) writeAuditLog(ctx context.Context, cluster string, write func(context.Context) error) {
	if s.cfg.Auditor == nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, postLimit)
	defer cancel()
	if err := write(limited); err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("audit log not pushed yet", "cluster", cluster, "error", err, "code", condition.AuditLogNotPushed)
	}
}

// fillRecord fills in what a record tells of a cluster whatever a reconcile comes to.
func fillRecord(r reconcile.Result, record *audit.Record, c desired.Cluster, commit string, reason schedule.Reason) {
	change := r.Status.Reconcile.Change
	record.Maintenance = change.Maintenance
	if change.CorrectsDrift {
		reason = schedule.Drift // whatever the reconcile was made for
		record.CorrectsDrift = true
	}
	record.Cluster = c.Name
	record.Commit = commit
	record.Trigger = string(reason)
	record.Manifest, record.Plan, record.Identity = c.Digest, r.Planned.Plan.Digest(), auditedIdentity(r)
	record.PreflightOverridden = printable.Some(r.Planned.Overridden, 3, "; ")
	if d := r.Decision; d != nil {
		record.PullRequest = d.PullRequest
		record.Approver = d.Approvers
		record.Override = d.Override
	}
}

// auditedIdentity is where the cluster was seen, for the audit log; nil if it was not observed, or an operator must say what is true.
func auditedIdentity(r reconcile.Result) *audit.Identity {
	p := r.Planned
	h := p.Identity.Identity
	switch {
	case h.Deleting && r.Mode == reconcile.Teardown:
		return &audit.Identity{}
	case h.Account == "" || len(p.Identity.Refused) > 0:
		return nil
	}
	return &audit.Identity{Account: h.Account, Region: h.Region, VPC: h.VPC}
}

// flushAuditLog pushes what could not be pushed before, in the background.
func (s *controller) flushAuditLog(ctx context.Context) {
	s.tasks.Go(func() {
		s.writeAuditLog(ctx, repositoryTrail, func(ctx context.Context) error { return s.cfg.Auditor.Flush(ctx) })
	})
}

// recordOf is what a reconcile did, and whether that is worth a record: it changed or refused something.
func recordOf(r reconcile.Result) (audit.Record, bool) {
	var record audit.Record
	changed := false
	refused := r.Status.Reconcile.Refused
	for _, o := range r.Report.Outcomes {
		if !o.Behind.IsZero() {
			record.Behind++
			continue
		}
		changed = changed || o.Acted || o.RequestCount > 0
		refused = refused || o.Refused()
		record.Steps = append(record.Steps, stepOf(o, len(r.Planned.Plan.Forbidden()) > 0))
	}
	for _, m := range r.Report.Repairs {
		if m.Acted && m.Err == nil && m.Reason.Code != "" {
			step := stepOf(apply.Outcome{Ref: m.Group, State: apply.Done, Reason: m.Reason, Acted: true}, false)
			step.Effect = "repair"
			changed = true
			record.Steps = append(record.Steps, step)
		}
	}
	if steps := maintenanceSteps(r); len(steps) > 0 {
		changed = true
		record.Steps = append(record.Steps, steps...)
	}
	why := r.Status.SyncReason()
	switch {
	case refused && !changed, why.Code == condition.LeftoversInTheWay && !r.Report.Acted():
		record.Result, record.Reason, record.Code = audit.Refused, why.String(), string(why.Code)
	case r.Report.State() == apply.Failed:
		record.Result, record.Reason, record.Code = audit.Failed, why.String(), string(why.Code)
	case changed:
		record.Result = audit.Changed
	default:
		return record, false
	}
	return record, true
}

// stepOf is an outcome as the trail tells it; of a plan that is forbidden, it was refused.
func stepOf(o apply.Outcome, forbidden bool) audit.Step {
	s := audit.Step{
		Ref: o.Ref.String(), Effect: o.Effect.String(), State: string(o.State), Reason: o.Reason.String(), Code: string(o.Reason.Code), Zone: o.Zone,
		Began: o.Began, Milliseconds: o.Took.Milliseconds(), MoreRequests: o.RequestCount - len(o.Requests),
	}
	if forbidden || o.Refused() {
		s.State = "refused"
	}
	if v := o.Verdict; v != nil {
		s.Quorum = &audit.Quorum{
			Cluster: v.Cluster, Answer: v.Answer.String(), Voters: v.Margin.Voters,
			HealthyNow: v.Margin.HealthyNow, HealthyAfter: v.Margin.HealthyAfter, Majority: v.Margin.Majority,
		}
	}
	for _, request := range o.Requests {
		s.Requests = append(s.Requests, audit.Request(request))
	}
	return s
}
