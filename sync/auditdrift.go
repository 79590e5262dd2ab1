package sync

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

// listCorrectedDrift returns the drift that the plan corrects in the resources that isWritten accepts.
func listCorrectedDrift(result reconcile.Result, isWritten func(topology.Ref) bool) (corrected []audit.Drift) {
	if result.Planned.Drift == nil {
		return nil
	}

	for _, finding := range result.Planned.Drift.Findings {
		if finding.Blocked() || !isWritten(finding.Ref) {
			continue
		}

		corrected = append(corrected, auditDriftOf(drift.News{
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

// auditDriftNews records drift that is only reported, and causes that CloudTrail has delivered after their correction.
func (r *repository) auditDriftNews(t task, result reconcile.Result) {
	report := result.Planned.Drift
	if report == nil || len(report.News) == 0 || !r.service.writesAuditLog() {
		return
	}

	record := audit.Record{
		Cluster:     t.cluster.Name,
		Commit:      t.commit,
		Result:      audit.Noticed,
		Maintenance: true,
		Reason:      "a change outside Git",
		Began:       result.Planned.At,
		Ended:       time.Now(),
	}
	for _, news := range report.News {
		record.Drift = append(record.Drift, auditDriftOf(news))
	}

	if err := r.auditLog.Append(record); err != nil {
		r.log.Warn("cannot save the audit record of drift", "cluster", t.cluster.Name, "error", err)
	}
}

func auditDriftOf(news drift.News) audit.Drift {
	keyPath := strings.Split(news.Path, ".")
	converted := audit.Drift{
		Resource: news.Resource,
		Field:    news.Path,
		Found:    redact.HideSecret(keyPath, news.Have),
		Wanted:   redact.HideSecret(keyPath, news.Want),
	}

	if event := news.Event; event != nil {
		converted.By = event.By
		converted.Call = event.Call
		converted.At = event.At
	}
	return converted
}
