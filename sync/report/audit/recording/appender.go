package recording

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/watchdog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// An Appender adds to an audit log the records that are not about a reconcile. They are saved at once, and pushed later. Its methods
// without an error only log a failure.
type Appender struct {
	*audit.Log
	isEnabled func() bool
	log       *slog.Logger
}

// NewAppender returns an Appender. isEnabled reports whether the service writes the audit log, which can change while it runs.
func NewAppender(auditLog *audit.Log, isEnabled func() bool, log *slog.Logger) *Appender {
	return &Appender{Log: auditLog, isEnabled: isEnabled, log: log}
}

// AppendDrift records drift that is only reported, and causes that CloudTrail has delivered after their correction.
func (a *Appender) AppendDrift(cluster, commit string, result reconcile.Result) {
	report := result.Planned.Drift
	if report == nil || len(report.News) == 0 || !a.isEnabled() {
		return
	}

	record := audit.Record{
		Cluster:     cluster,
		Commit:      commit,
		Result:      audit.Noticed,
		Maintenance: true,
		Reason:      "a change outside Git",
		Began:       result.Planned.At,
		Ended:       time.Now(),
	}
	for _, news := range report.News {
		record.Drift = append(record.Drift, driftOf(news))
	}

	if err := a.Append(record); err != nil {
		a.log.Warn("cannot save the audit record of drift", "cluster", cluster, "error", err)
	}
}

// AppendEvent writes a change of status to the audit log, which the next poll pushes.
func (a *Appender) AppendEvent(occurrence status.Occurrence) {
	if !a.isEnabled() || occurrence.Commit == "" { // an audit record needs a commit
		return
	}

	event := occurrence.Event
	prefix := string(event.Kind) + ": "
	record := audit.Record{
		ID:          occurrence.ID,
		Cluster:     occurrence.Cluster,
		Commit:      occurrence.Commit,
		Result:      audit.StatusChanged,
		Maintenance: true,
		Reason:      prefix + strings.TrimPrefix(event.Cause, prefix),
		Code:        string(event.Code),
		Began:       event.Since,
		Ended:       occurrence.At,
	}
	if err := a.Append(record); err != nil {
		a.log.Warn("cannot save the audit record of a change of status", "cluster", occurrence.Cluster, "error", err)
	}
}

// AppendPauses moves pause and resume events from the state store to the audit log. It is safe to repeat after an interruption,
// because each record has the ID of its event.
func (a *Appender) AppendPauses(ctx context.Context, store *state.Store, cluster, commit string, events []state.Event) error {
	for _, event := range events {
		reason := strings.TrimSpace(event.Action + " " + event.Reason)
		if event.DroppedBefore > 0 {
			// The notice comes first, because a long reason is cut.
			reason = fmt.Sprintf("(the %d pauses and resumes before this one were dropped) %s", event.DroppedBefore, reason)
			a.log.Error("pauses and resumes were dropped unaudited", "cluster", cluster, "count", event.DroppedBefore)
		}

		err := a.Append(audit.Record{
			ID:      event.ID,
			Cluster: cluster,
			Commit:  commit,
			Author:  event.By,
			Trigger: event.Source,
			Result:  audit.Command,
			Reason:  reason,
			Began:   event.Time,
			Ended:   event.Time,
		})
		if err != nil {
			return fmt.Errorf("append the %s by %s: %w", event.Action, event.By, err)
		}
		a.log.Info("command", "cluster", cluster, "verb", event.Action, "by", event.By, "reason", event.Reason, "source", event.Source)
	}
	return store.MarkAudited(ctx, events)
}

// AppendCommands moves the records that commands have left in the state store to the audit log. newest is
// [state.PauseState.NewestRecord]. It is safe to repeat after an interruption, because the records keep their IDs.
func (a *Appender) AppendCommands(ctx context.Context, store *state.Store, cluster, commit, newest string) error {
	return state.CollectRecords(ctx, store, newest, func(record audit.Record) error {
		record.Cluster = cluster
		record.Commit = commit // the repository may never get the operator's commit

		// The audited identity is a check on the state store, so it must not come from there.
		record.Identity = nil
		return a.Append(record)
	})
}

// ReleaseCluster lets another service continue the audit log of a cluster whose manifests are gone.
func (a *Appender) ReleaseCluster(cluster string) {
	if err := a.Release(cluster); err != nil {
		a.log.Warn("cannot save that another service may write the cluster's audit records", "cluster", cluster, "error", err)
	}
}

// auditInspectionInterval is how often the audit log is checked for records that this service did not write.
const auditInspectionInterval = 5 * time.Minute

// Watch inspects the audit log until ctx ends, unless another service has taken over. Each push does so too, but a cluster may have
// none for months. It also fetches the log for its readers.
func (a *Appender) Watch(ctx context.Context, isDeposed func(context.Context) bool) {
	inspect := func(ctx context.Context) {
		if !a.isEnabled() || isDeposed(ctx) {
			return
		}
		if err := a.Inspect(ctx); err != nil && ctx.Err() == nil {
			a.log.Warn("cannot check the audit log; trying again later", "error", err)
		}
	}
	fetch := func(ctx context.Context) {
		if err := a.Fetch(ctx); err != nil {
			a.log.Debug("cannot fetch the audit log for the UI", "error", err)
		}
	}

	tick := time.Tick(auditInspectionInterval)
	for {
		select {
		case <-tick:
			watchdog.Do(ctx, "audit log", inspect)
		case <-a.FetchWanted():
			watchdog.Do(ctx, "audit log", fetch)
		case <-ctx.Done():
			return
		}
	}
}
