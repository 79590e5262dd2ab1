package recording

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/report/audit"
)

// NewStartRecord returns the audit record of a reconcile that is about to apply its plan.
func NewStartRecord(result reconcile.Result, commit string) audit.Record {
	record := audit.Record{Began: result.Planned.At}
	if result.Mode.AppliesPlan() {
		record.Drift = listCorrectedDrift(result, func(topology.Ref) bool { return true })
	}

	for _, step := range result.Planned.Steps {
		record.Steps = append(record.Steps, audit.Step{
			Ref:    step.Change.Ref.String(),
			Effect: step.Change.Effect.String(),
			State:  "unknown",
			Zone:   step.Zone,
		})
	}

	fillRecord(result, &record, result.Planned.Cluster, commit, "")
	return record
}

// maxAuditedOverrides is how many overridden preflight checks a record names.
const maxAuditedOverrides = 3

// fillRecord sets the fields of an audit record that do not depend on the outcome of the reconcile. Its steps must be set.
func fillRecord(result reconcile.Result, record *audit.Record, c desired.Cluster, commit string, reason schedule.Reason) {
	change := result.Status.Reconcile.Change
	record.Maintenance = change.Maintenance
	if change.CorrectsDrift {
		reason = schedule.Drift // regardless of what triggered the reconcile
		record.CorrectsDrift = true
	}

	record.Cluster = c.Name
	record.Commit = commit
	record.Trigger = string(reason)
	record.Manifest = c.Digest
	record.Plan = result.Planned.Plan.Digest()
	record.Identity = auditedIdentity(result)
	record.PreflightOverridden = printable.JoinFirst(result.Planned.Overridden, maxAuditedOverrides, "; ")
	record.Override = result.Override
	if len(result.Planned.Plan.Changes) == 0 {
		return
	}

	plan := result.Planned.Render()
	record.PlanSummary = plan.Summary()
	if plan.Risk != diff.RiskNothing {
		record.Risk = plan.Risk.String()
	}

	orderReasons := map[string]string{}
	for _, line := range plan.Lines {
		orderReasons[line.Change.Ref.String()] = line.OrderReason
	}
	for i, step := range record.Steps {
		record.Steps[i].OrderReason = orderReasons[step.Ref]
	}
}

// auditedIdentity returns the account, region and VPC in which the cluster was observed, or an empty identity while it is being
// deleted. It returns nil if the cluster was not observed, or if an operator must first confirm its identity.
func auditedIdentity(result reconcile.Result) *audit.Identity {
	planned := result.Planned
	observed := planned.Identity.Identity
	switch {
	case observed.Deleting && result.Mode == input.ModeTeardown:
		return &audit.Identity{}
	case observed.Account == "" || len(planned.Identity.Refused) > 0:
		return nil
	}
	return &audit.Identity{Account: observed.Account, Region: observed.Region, VPC: observed.VPC}
}

// buildRecord returns the steps and the result of a reconcile as an audit record. It returns false if there is nothing to
// record, because nothing was changed, was refused or failed.
func buildRecord(result reconcile.Result) (audit.Record, bool) {
	var record audit.Record
	changed := false
	refused := result.Status.Reconcile.Refused
	isForbidden := len(result.Planned.Plan.Forbidden()) > 0
	for _, outcome := range result.Report.Outcomes {
		if !outcome.BlockedBy.IsZero() && outcome.RequestCount == 0 {
			record.StepsBehind++
			continue
		}
		changed = changed || outcome.Acted || outcome.RequestCount > 0
		refused = refused || outcome.Refused()

		step := StepOf(outcome)
		if isForbidden && !outcome.Acted {
			step.State = stepRefused // one forbidden change refuses all but more workers
		}
		record.Steps = append(record.Steps, step)
	}

	for _, repair := range result.Report.Repairs {
		if repair.Acted && repair.Err == nil && repair.Reason.IsSet() {
			step := StepOf(apply.Outcome{Ref: repair.Group, State: apply.Done, Reason: repair.Reason, Acted: true})
			step.Effect = "repair"
			changed = true
			record.Steps = append(record.Steps, step)
		}
	}

	if steps := maintenanceSteps(result); len(steps) > 0 {
		changed = true
		record.Steps = append(record.Steps, steps...)
	}

	addOtherRequests(&record, result)
	record.Drift = listCorrectedDrift(result, func(ref topology.Ref) bool { return hasActedOn(result.Report, ref) })

	why := result.Status.SyncReason()
	deletionRefused := why.Is(condition.DeletionBlocked) && !result.Report.Acted()
	switch {
	case (refused && !changed) || deletionRefused:
		record.Result = audit.Refused
	case result.Report.State() == apply.Failed:
		record.Result = audit.Failed
	case changed, record.HasWritten():
		record.Result = audit.Changed
		return record, true // a change needs no reason
	default:
		return audit.Record{}, false
	}

	record.Reason = why.String()
	record.Code = string(why.Code)
	return record, true
}

// addOtherRequests adds the writes that no step lists, such as those of a repair, or the tags in which a rollout keeps its state.
func addOtherRequests(record *audit.Record, result reconcile.Result) {
	inSteps := record.AllRequests()
	for _, request := range result.Requests {
		if converted := requestOf(request); !slices.Contains(inSteps, converted) {
			record.Requests = append(record.Requests, converted)
		}
	}
	record.MoreRequests = result.RequestCount - len(result.Requests)
}

// maxAuditedResource is the length of a request's identifiers in a record, in characters. 20 instance IDs fit.
const maxAuditedResource = 800

func requestOf(request apply.Request) audit.Request {
	request.Resource = printable.Shorten(request.Resource, maxAuditedResource)
	return audit.Request(request)
}

// stepRefused is the state of a step that Quorate has refused to make.
const stepRefused = "refused"

// StepOf converts the outcome of a step for the audit log.
func StepOf(outcome apply.Outcome) audit.Step {
	step := audit.Step{
		Ref:          outcome.Ref.String(),
		Effect:       outcome.Effect.String(),
		State:        string(outcome.State),
		Reason:       outcome.Reason.String(),
		Code:         string(outcome.Reason.Code),
		Zone:         outcome.Zone,
		Began:        outcome.Began,
		Milliseconds: outcome.Took.Milliseconds(),
		MoreRequests: outcome.RequestCount - len(outcome.Requests),
	}
	if outcome.Refused() {
		step.State = stepRefused
	}

	if verdict := outcome.Verdict; verdict != nil {
		step.Quorum = &audit.Quorum{
			Cluster:      verdict.Cluster,
			Answer:       verdict.Answer.String(),
			Voters:       verdict.Margin.Voters,
			HealthyNow:   verdict.Margin.HealthyNow,
			HealthyAfter: verdict.Margin.HealthyAfter,
			Majority:     verdict.Margin.Majority,
		}
	}

	for _, request := range outcome.Requests {
		step.Requests = append(step.Requests, requestOf(request))
	}
	return step
}

// maintenanceSteps returns the etcd maintenance of a reconcile as audit steps. Their effect is "repair", so they do not count
// among the changes of a commit.
func maintenanceSteps(result reconcile.Result) (steps []audit.Step) {
	for _, action := range result.Report.Maintenance.Actions {
		step := audit.Step{
			Ref:          "etcd/" + action.Etcd,
			Effect:       "repair",
			State:        "done",
			Reason:       action.Reason.String(),
			Code:         string(action.Reason.Code),
			Began:        action.Began,
			Milliseconds: action.Took.Milliseconds(),
		}
		if action.Failed {
			step.State = "failed"
		}
		steps = append(steps, step)
	}
	return steps
}

// listCorrectedDrift returns the drift that the plan corrects in the resources that isWritten accepts.
func listCorrectedDrift(result reconcile.Result, isWritten func(topology.Ref) bool) (corrected []audit.Drift) {
	if result.Planned.Drift == nil {
		return nil
	}

	for _, finding := range result.Planned.Drift.Findings {
		if finding.Blocked() || !isWritten(finding.Ref) {
			continue
		}

		corrected = append(corrected, driftOf(drift.News{
			Resource: finding.Ref.String(),
			Path:     finding.Path,
			Have:     finding.Have,
			Want:     finding.Want,
			Event:    finding.Event,
		}))
	}
	return corrected
}

func hasActedOn(report apply.Report, ref topology.Ref) bool {
	return slices.ContainsFunc(report.Outcomes, func(outcome apply.Outcome) bool {
		return outcome.Ref == ref && (outcome.Acted || outcome.State == apply.Done)
	})
}

func driftOf(news drift.News) audit.Drift {
	keyPath := strings.Split(news.Path, ".")
	converted := audit.Drift{
		Resource: news.Resource,
		Field:    news.Path,
		Found:    redact.Formatted(keyPath, news.Have),
		Wanted:   redact.Formatted(keyPath, news.Want),
	}

	if event := news.Event; event != nil {
		converted.By = event.By
		converted.Call = event.Call
		converted.At = event.At
	}
	return converted
}
