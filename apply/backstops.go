package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A backstopLedger lets steps that run in parallel use the record of the backstops, and the statuses of the groups.
type backstopLedger struct {
	in   input.Cluster
	save func(context.Context, backstop.Record, groupstatus.ByGroup) error

	// record is a channel of capacity one. A step takes the record out while it uses it.
	record chan *ledgerRecord
}

type ledgerRecord struct {
	backstop.Record
	statuses groupstatus.ByGroup
}

func newBackstopLedger(in Input) backstopLedger {
	ledger := backstopLedger{in: in.Cluster, save: in.SaveBackstops, record: make(chan *ledgerRecord, 1)}
	ledger.record <- &ledgerRecord{Record: in.Backstops, statuses: in.Statuses}
	return ledger
}

func (l backstopLedger) use(f func(*ledgerRecord)) {
	record := <-l.record
	defer func() { l.record <- record }()
	f(record)
}

// update changes the record and saves it. It returns a [*condition.WaitError] if that fails.
func (l backstopLedger) update(ctx context.Context, change func(*ledgerRecord)) (err error) {
	l.use(func(record *ledgerRecord) {
		change(record)
		if l.save != nil {
			err = l.save(ctx, record.Record, record.statuses)
		}
	})
	if err != nil {
		return condition.WaitIdle(condition.Of(condition.StateUnreadable, "why", awscall.Explain(err)))
	}
	return nil
}

// forgetMarks takes marks out of a group's status, which would otherwise publish them again. So no attempt ends while its
// record cannot be read.
func (l backstopLedger) forgetMarks(ctx context.Context, unmark action.Unmark) error {
	group := topology.AutoScalingGroup{Name: unmark.Group}.Ref()
	return l.update(ctx, func(record *ledgerRecord) {
		for _, key := range unmark.Keys {
			record.statuses = record.statuses.WithTag(group, key, "")
		}
	})
}

// writeWithinLimit carries out an action that changes AWS, unless that would repeat a write which has not taken effect.
func (e *executor) writeWithinLimit(ctx context.Context, a action.Action, out *Outcome) error {
	var wait condition.Condition
	e.backstops.use(func(record *ledgerRecord) { wait = record.AdmitWrite(e.in.Cluster, a) })
	if wait.IsSet() {
		return condition.WaitIdle(condition.First(e.in.Limits.Stopped[out.Ref], wait))
	}

	if unmark, removesMarks := a.(action.Unmark); removesMarks {
		if err := e.backstops.forgetMarks(ctx, unmark); err != nil {
			return err
		}
	}

	// The gate is told before the change is made, because other steps run concurrently.
	out.Acted = true
	e.gate.MarkChanged()
	if err := e.write(ctx, a); err != nil {
		return err
	}

	e.backstops.use(func(record *ledgerRecord) {
		record.CountWrite(e.in.Cluster, a, e.resources.IDs(), e.cfg.Now())
	})

	switch a := a.(type) {
	case action.Update:
		e.updated.Store(a.Change.Ref, true)
	case action.WriteTemplate:
		e.updated.Store(a.Template.Ref, true)
	case action.Mark:
		group := topology.AutoScalingGroup{Name: a.Group}.Ref()
		e.backstops.use(func(record *ledgerRecord) { record.statuses = record.statuses.WithTag(group, a.Key, a.Value.String()) })
	}
	return nil
}

// rememberSurge copies a surge tag to the group's status. If kops deleted the tag before the next observation, the surge would pass
// for the group's size, and stay.
func (e *executor) rememberSurge(group topology.Ref, surge groupstatus.Surge) {
	e.backstops.use(func(record *ledgerRecord) {
		record.statuses = record.statuses.WithTag(group, topology.TagSurge, surge.String())
	})
}

// restoreMarks writes the marks again that kops has deleted. If it returns a repair, the plan was made without them, and must not
// be applied.
func (e *executor) restoreMarks(ctx context.Context) []Repair {
	writes := rollout.PublishStatuses(e.in.Cluster)
	if len(writes) == 0 {
		return nil
	}

	err := e.doAll(ctx, writes, &Outcome{})
	reason := condition.Of(condition.LeftToNext,
		"why", "Quorate is restoring a group's rollout tags, which kops update cluster may have deleted",
	)
	return []Repair{newWait(reason).withError(err)}
}

func (e *executor) wasUpdated(ref topology.Ref) bool {
	_, found := e.updated.Load(ref)
	return found
}

// concludeBackstops records what the reconcile has done, and adds the state of its progress to the report.
func (e *executor) concludeBackstops(ctx context.Context, report Report) Report {
	isInterrupted := ctx.Err() != nil
	ctx, cancel := detach(ctx)
	defer cancel()

	report.AtLimit = e.isAtLimit(report)
	result := e.summarizeForBackstops(report)
	result.AtRest = result.AtRest && !isInterrupted

	err := e.backstops.update(ctx, func(record *ledgerRecord) {
		record.Conclude(e.in.Cluster, result)
		if result.AtRest {
			record.statuses = record.statuses.AtRest(e.in.Facts.Marks)
		}

		deadline := record.Progress.Deadline(e.in.Cluster)
		report.QuietSince = record.Progress.QuietSince()
		if !deadline.IsZero() && e.in.At.After(deadline) {
			report.StalledFor = e.in.At.Sub(report.QuietSince)
		}
	})

	// Without the record no limit would ever be reached, so the failure must not be silent.
	if err != nil && !result.AtRest {
		report.NotReady = append(report.NotReady, condition.WaitReason(err))
	}
	if err == nil && !isInterrupted {
		report.Repairs = append(report.Repairs, e.syncLimitTags(ctx)...)
	}
	return report
}

// syncLimitTags tags the groups whose nodes are being replaced. It reports only failures.
func (e *executor) syncLimitTags(ctx context.Context) []Repair {
	var writes action.Each
	e.backstops.use(func(record *ledgerRecord) { writes = record.SyncLimitTags(e.in.Cluster) })

	if err := e.do(ctx, writes, &Outcome{}); err != nil {
		reason := condition.Of(condition.LeftToNext, "why", "the tag "+topology.TagLimits+" of a group is out of date")
		return []Repair{newWait(reason).withError(err)}
	}
	return nil
}

// isAtLimit computes [Report.AtLimit].
func (e *executor) isAtLimit(report Report) bool {
	if len(e.in.Limits.Stopped) == 0 || !e.in.Mode.AppliesPlan() {
		return false
	}
	if report.Acted() || report.State() != Waiting || len(report.Repairs) > 0 {
		return false
	}

	// A group that has been rolled is no longer in the plan, but its last node may still fail.
	for group := range e.in.Facts.Marks {
		if e.in.HasUnfinishedRollout(group) && !e.in.IsSetAside(group) {
			return false
		}
	}
	return !slices.ContainsFunc(report.WaitReasons(), func(wait condition.Condition) bool { return !wait.IsLimit() })
}

// summarizeForBackstops extracts from the report what counts as progress, and what is left to do.
func (e *executor) summarizeForBackstops(report Report) backstop.Result {
	isApplied := e.in.HasUsablePlan() && e.in.Proposed.Plan.Empty() && !e.in.Plan.UpgradeContinues()
	result := backstop.Result{
		AtRest: isApplied && report.State() == Done,
		Idle:   report.AtLimit,
		Waits:  report.WaitReasons(),
	}

	for _, out := range report.Outcomes {
		result.Refusal = condition.First(result.Refusal, explainRefusal(out.Err))
		if !out.BlockedBy.IsZero() {
			continue
		}
		if out.State != Done {
			result.Unfinished = append(result.Unfinished, out.Ref)
		}
		if out.Effect == diff.Roll && out.Acted {
			result.Rolled = append(result.Rolled, out.Ref)
		}
	}

	for _, repair := range report.Repairs {
		result.Refusal = condition.First(result.Refusal, explainRefusal(repair.Err))
		if repair.Acted && repair.Verb != action.VerbRecordUnhealthy {
			result.Repaired = append(result.Repaired, repair.Instance)
		}
	}
	return result
}

// explainRefusal returns the reason of a [node.RefusedError], or zero for any other error.
func explainRefusal(err error) condition.Condition {
	if refused, isRefused := errors.AsType[node.RefusedError](err); isRefused {
		return ReasonOf(refused)
	}
	return condition.Condition{}
}
