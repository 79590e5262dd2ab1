package reconcile

import (
	"errors"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/pinning"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

// StatusInput returns the facts from which [status.Build] computes the status.
func (r Result) StatusInput() status.Input {
	planned := r.Planned
	in := status.Input{
		Cluster:          planned.Cluster,
		State:            planned.State,
		Nodes:            r.nodes,
		Health:           r.Health,
		Plan:             planned.Plan,
		Rollout:          planned.Rollout,
		Render:           func() render.Plan { return planned.Render() },
		Drift:            describeDrift(planned, r.Report),
		AppliesPlan:      r.Mode.AppliesPlan(),
		Pause:            planned.Pause(),
		Override:         r.Override,
		Outlook:          r.outlook,
		Report:           r.Report,
		Watch:            r.Watch,
		Irreversible:     planned.IsIrreversible(),
		Restore:          condition.First(planned.Restore.Running(), planned.Restore.Waiting()),
		RestoreRuns:      r.Report.Recovering && planned.Restore.Log.Last().InProgress(),
		RestoreRequested: planned.Restore.Requested,
		Warnings:         append(listWarnings(planned), r.describeShutOut()...),
		Notices:          slices.Concat(r.damaged, listNotices(planned)),
		Upkeep:           planned.Upkeep(),
		Images:           countImages(planned.Images),
		Stopped:          planned.Stopped(),
		Deleted:          r.Err == nil && planned.IsDeleted(),
		ExternalWait:     findKarpenterWait(planned),
		Rotation:         status.Rotation{Wait: planned.Rotation.Wait, IsOwed: planned.Rotation.IsOwed},
		Summary:          buildSummary(planned, r.Report),
	}

	for _, change := range planned.Plan.Forbidden() {
		in.Refusals = append(in.Refusals, describeRefusal(change))
	}
	if len(in.Refusals) > 0 {
		in.StaleRead = planned.StaleRead()
	}

	if verdict := r.Verdict; verdict != nil {
		in.Blocker = status.Blocker{
			Active:  isGated(verdict),
			Reason:  verdict.Reason,
			Refused: verdict.Answer == rules.Refuse,
			Until:   verdict.Until,
		}
	}
	if r.postponed.IsSet() {
		in.Notices = append(in.Notices, r.postponed)
	} else if in.RestoreRuns && r.Blocker.Override != "" {
		in.Notices = append(in.Notices, r.Blocker) // the restore takes its place among the conditions
	}

	if r.Err != nil {
		in.Failure = describeFailure(r.Err)
		in.Locked = errors.Is(r.Err, lease.ErrHeld)
	}
	if in.Failure.Is(condition.ManifestGone) && planned.Cluster.ConfigBase != "" {
		in.Notices = append(in.Notices, describeLeftBehind(planned.Cluster, planned.State))
	}
	if in.Health.State == "" {
		in.Health = health.Report{State: health.Unknown}
	}

	in.Waiting, in.AdmittedDone = r.waiting, r.hasProvedPart()
	if r.offers.IsSet() {
		in.Notices = append(in.Notices, r.offers)
	}

	// The end of a part is not the end of the head.
	switch {
	case r.rest == nil:
	case in.IsFinished():
		in.Blocker = status.Blocker{Active: true, Reason: r.rest.Reason, Refused: r.rest.Answer == rules.Refuse, Until: r.rest.Until}
	case r.part != nil && !r.postponed.IsSet():
		in.Notices = append(in.Notices, r.rest.Reason.Suffix("; other edits go ahead"))
	}
	return in
}

func describeFailure(err error) condition.Condition {
	if held, isHeld := errors.AsType[*lease.HeldError](err); isHeld {
		return condition.Of(condition.LeaseHeld, "holder", held.Record)
	}
	return apply.ReasonOf(err)
}

// listWarnings returns what keeps a cluster from being synced, although its manifests can be applied: a deregistered image, and a
// group or an open port that was added outside Git.
func listWarnings(planned planning.Planned) []condition.Condition {
	warnings := planned.Images.DescribeDeregistered()
	if report := drift.ReportUnmanaged(planned.Plan, planned.At); len(report.Findings) > 0 && !planned.Restore.IsActive() {
		warnings = append(warnings, report.Condition(planned.Cluster.Name))
	}
	return warnings
}

// listNotices returns the conditions of a plan that block nothing, such as a stopped cluster, outdated nodes that stay, and unused IDs
// in quorate.dev/confirm.
func listNotices(planned planning.Planned) []condition.Condition {
	var notices []condition.Condition
	for _, lost := range planned.Plan.LostSettings {
		notices = append(notices, condition.Of(condition.NodesKeepSetting, "nodes", lost, "remedy", lost.Remedy()).WithSubject(lost.Group))
	}
	if planned.Stopped() {
		notices = append(notices, condition.Of(condition.ClusterStopped))
	}
	if left := planned.Plan.KarpenterNotice(); left.IsSet() {
		notices = append(notices, left)
	}
	if held := planned.Plan.HeldNotice(); held.IsSet() {
		notices = append(notices, held)
	}
	if unused := planned.UnusedConfirmations(); unused.IsSet() {
		notices = append(notices, unused)
	}
	return notices
}

// findKarpenterWait returns a condition if an upgrade to an intermediate Kubernetes version is done except for the nodes that
// Karpenter replaces, and otherwise zero.
func findKarpenterWait(planned planning.Planned) condition.Condition {
	hasKarpenter := slices.ContainsFunc(planned.State.Instances, func(instance topology.Instance) bool { return instance.NodePool != "" })
	if hasKarpenter && planned.Plan.Empty() && !planned.Plan.UpgradeStep.IsLast() {
		return condition.Of(condition.KarpenterLags)
	}
	return condition.Condition{}
}

func describeDrift(planned planning.Planned, applied apply.Report) status.Drift {
	report := planned.Drift
	if report == nil {
		return status.Drift{}
	}

	return status.Drift{
		Known:       report.PreviouslyApplied,
		Correcting:  report.PreviouslyApplied && report.CountCorrections() > 0,
		Reported:    planned.ReportedDrift(),
		Uncorrected: report.Blocked,
		Findings:    report.DescribeUncorrected(planned.Cluster.Name, planned.Plan),
		Corrected:   report.DescribeCorrected(planned.Cluster.Name, applied.CompletedRefs()),
	}
}

func countImages(images pinning.Images) status.Images {
	var count status.Images
	for _, image := range images {
		if image.Outdated() {
			count.Outdated++
		}
		if image.Deregistered {
			count.Deregistered++
		}
	}
	return count
}
