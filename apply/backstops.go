package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/backstop"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// concludeBackstops records what the reconcile has done, and adds the state of its progress to the report.
func (e *executor) concludeBackstops(ctx context.Context, report Report) Report {
	isInterrupted := ctx.Err() != nil
	ctx, cancel := detach(ctx)
	defer cancel()

	report.AtLimit = e.isAtLimit(report)
	result := e.summarizeForBackstops(report)
	result.AtRest = result.AtRest && !isInterrupted

	err := e.status.update(ctx, func(r *statusRecorder) {
		r.backstops.Conclude(e.in.Cluster, result)
		if result.AtRest {
			r.statuses = r.statuses.AtRest(e.in.Facts.Marks)
		}

		deadline := r.backstops.Progress.Deadline(e.in.Cluster)
		report.QuietSince = r.backstops.Progress.QuietSince()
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
	e.status.use(func(r *statusRecorder) { writes = r.backstops.SyncLimitTags(e.in.Cluster) })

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
		if e.in.HasUnfinishedRollout(group) && !e.in.IsSkipped(group) {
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
