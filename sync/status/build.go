package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/render"
)

// Input is all that a status is built from. The zero value is a cluster that needs no change.
type Input struct {
	Cluster desired.Cluster
	State   actual.State
	Health  health.Report

	// Failure is why there is no plan, or why it could not be started. Locked says that another process has the lease.
	Failure condition.Condition
	Locked  bool

	Plan    diff.Plan
	Rollout render.Rollout
	// Render is the plan as reviewers read it. It may be nil.
	Render func() render.Plan
	// Refusals are the forbidden changes of the plan. StaleRead is set if they may be due to an outdated read of AWS.
	Refusals  []condition.Condition
	StaleRead condition.Condition
	Drift     Drift

	// Proceeds says that the plan was carried out. If not, Pause or Hold may say why.
	Proceeds bool
	Pause    condition.Condition
	Hold     Hold
	Approval Approval
	Report   apply.Report
	// Awaits is what an empty plan waits for outside AWS.
	Awaits condition.Condition

	// Restore is [Operation.Restore]. RetryID is the confirmation that retries a halted rollout.
	Restore condition.Condition
	RetryID string
	// Warnings need a person, and do not keep the manifests from being applied.
	Warnings []condition.Condition
	Notices  []condition.Condition
	Images   Images
	// Stopped and Gone say that the cluster is at zero, or deleted, as its manifests ask.
	Stopped, Gone bool
	// Summary is [Status.Summary].
	Summary string
}

// A Hold is the answer of the repository's rules, or a missing confirmation. The zero value holds nothing.
type Hold struct {
	Active bool
	Reason condition.Condition
	// Refused means that time does not end it. Until is when the rules answer otherwise; zero if that is unknown.
	Refused bool
	Until   time.Time
}

// Drift is what differs from the manifests that were last applied.
type Drift struct {
	// Known says that these manifests were fully applied before, so that every change of the plan corrects drift.
	Known bool
	// Correcting says that the plan undoes a change made outside Git.
	Correcting bool
	// Reported is set for drift that waits for a commit or a confirmation. Uncorrected are its changes.
	Reported    condition.Condition
	Uncorrected []diff.Change
}

// Build classifies a reconcile, or an inspection by a command. It is a pure function.
func Build(in Input) Status {
	s := Status{
		Name:       in.Cluster.Name,
		Region:     in.Cluster.Region,
		Kubernetes: strings.TrimPrefix(in.Cluster.KubernetesVersion, "v"),
		Health:     in.Health,
		Conditions: in.listConditions(),
		Notices:    in.Notices,
		Applied:    in.isApplied(),
		Summary:    in.Summary,
		Layout:     in.describeLayout(),
	}
	s.Converged = s.Applied && in.Drift.Reported.Code == ""
	s.Sync = in.classify(s)
	s.Operation = in.describeOperation(s)
	s.Reconcile = in.describeReconcile(s)
	return s
}

func (in Input) classify(s Status) Sync {
	why := s.SyncReason()
	switch {
	case in.Locked:
		return Waiting
	case in.hasFailure() && in.Failure.Who == condition.Author:
		return Blocked
	case in.hasFailure():
		return Failed
	case in.isRefused() && in.StaleRead.Code != "":
		return Waiting
	case in.isRefused(), why.Code == condition.EtcdLeaderStuck:
		return Blocked
	case in.Report.State() == apply.Failed:
		return Failed
	case why.Code == condition.Paused:
		return Paused
	case in.blocks(why), in.Hold.Refused:
		return Blocked
	case in.Hold.Active, in.isUnreachable(), why.Code == condition.KarpenterLags, why.Code == condition.ChangesToCome:
		return Waiting
	case s.Applied:
		return Synced
	}
	return Progressing
}

// blocks reports that the condition keeps the cluster where it is until a person acts.
func (in Input) blocks(c condition.Condition) bool {
	switch {
	case !c.NeedsPerson(), c.Code == condition.Paused:
		return false
	case in.Hold.Active && c.Code == in.Hold.Reason.Code:
		return true
	case in.isRollingBack(), in.Report.Superseded:
		return false // the halt blocks once Quorate has done all it can, unless a fix is on its way
	}
	return c.Until.IsZero() // otherwise Quorate does more at that time
}

// listConditions puts the reconcile's own reason first, unless another one needs a person.
func (in Input) listConditions() []condition.Condition {
	all := slices.Concat([]condition.Condition{in.mainReason()}, in.Refusals, []condition.Condition{in.Pause}, in.listWaits())
	if in.Hold.Active {
		all = append(all, in.Hold.Reason)
	}
	warnings := append(slices.Clip(in.Warnings), in.Drift.Reported)
	if in.isApplied() {
		return unique(slices.Concat(all, warnings))
	}
	all = unique(in.withoutEchoes(all))
	isDecided := in.hasFailure() || in.isRefused() || in.Report.State() == apply.Failed || in.isPaused()
	if i := slices.IndexFunc(all, in.blocks); i > 0 && !isDecided {
		all = slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	if len(all) == 0 {
		return nil // the next reconcile verifies the changes; drift does not block that
	}
	return unique(slices.Concat(all, warnings))
}

// withoutEchoes keeps one of the conditions that say, for each etcd member, that it cannot be observed. If the cluster is
// known to be down, their remedy does not apply either: it is about access.
func (in Input) withoutEchoes(all []condition.Condition) (kept []condition.Condition) {
	isDown := in.Health.State == health.Down && !in.Health.Expected
	for _, c := range all {
		if c.Unseen() && isDown {
			c = condition.Of(condition.WaitsForCluster)
		}
		hasSameCode := func(other condition.Condition) bool { return other.Code == c.Code }
		if !c.Unseen() || !slices.ContainsFunc(kept, hasSameCode) {
			kept = append(kept, c)
		}
	}
	return kept
}

// listWaits leaves out the steps that only wait for the pause or the rules.
func (in Input) listWaits() []condition.Condition {
	return slices.DeleteFunc(in.Report.Waits(), func(c condition.Condition) bool { return c.Code == in.Report.Paused.Code })
}

// unique drops zero conditions and repetitions.
func unique(all []condition.Condition) (kept []condition.Condition) {
	for _, c := range all {
		if c.Code != "" && !slices.ContainsFunc(kept, c.Same) {
			kept = append(kept, c)
		}
	}
	return kept
}

// mainReason is what the reconcile waits for, or failed at.
func (in Input) mainReason() condition.Condition {
	why := in.Report.Why()
	switch {
	case in.hasFailure():
		return in.Failure
	case in.isRefused() && in.StaleRead.Code != "":
		return in.StaleRead
	case in.isRefused():
		return in.Refusals[0]
	case in.Hold.Active && in.Report.State() != apply.Failed:
		why = in.holdReason()
	case in.isBlockedByImage():
		return in.Plan.Blocked[0]
	case in.Report.State() == apply.Done && in.Awaits.Code != "":
		return in.Awaits
	}
	// AWS says no more than that something still uses a resource.
	if blockers := in.deletionBlockers(); len(blockers) > 0 && in.Report.State() == apply.Waiting {
		return condition.Of(condition.LeftoversInTheWay, "leftovers", printable.Some(blockers, 3, "; "), "then", why)
	}
	return why
}

func (in Input) holdReason() condition.Condition {
	why := in.Hold.Reason
	if in.Plan.Empty() && in.Plan.Relaxes() {
		why = why.Suffix("; the commit lets rolls and repairs do more")
	}
	if len(in.Report.Repairs) > 0 {
		why = why.Suffix("; " + in.Report.Repairs[0].Reason.String())
	}
	return why
}

// deletionBlockers are the resources of others that keep a cluster from being deleted, once its instances are gone.
func (in Input) deletionBlockers() (blockers []string) {
	if !in.Plan.EndsCluster() || len(in.Plan.Instances) > 0 {
		return nil
	}
	for _, l := range in.State.Leftovers {
		if l.InTheWay {
			blockers = append(blockers, fmt.Sprintf("%s %s: %s", l.Kind, l.ID, l.Reason))
		}
	}
	return blockers
}

func (in Input) hasFailure() bool { return in.Failure.Code != "" }

func (in Input) isRefused() bool { return len(in.Refusals) > 0 }

// isPaused is false if a failure or a refusal would keep the plan from running anyway.
func (in Input) isPaused() bool { return in.Pause.Code != "" && !in.hasFailure() && !in.isRefused() }

// isPlanDone reports that nothing is left to be changed, whether the cluster works or not.
func (in Input) isPlanDone() bool {
	if in.hasFailure() || in.Hold.Active || in.isRefused() {
		return false
	}
	return in.Plan.Empty() && len(in.Plan.Blocked) == 0 && in.Plan.UpgradeStep.Last()
}

func (in Input) isApplied() bool { return in.isPlanDone() && in.Report.State() == apply.Done }

// isBlockedByImage reports that all is done but the rollouts of groups whose image is deregistered.
func (in Input) isBlockedByImage() bool {
	if in.hasFailure() || in.Hold.Active {
		return false
	}
	return len(in.Plan.Blocked) > 0 && in.Plan.Empty() && in.Report.State() == apply.Done
}

// isHaltedForGood reports that a rollout has halted, and that its rollback is finished.
func (in Input) isHaltedForGood() bool { return in.Report.Stopped() && !in.Report.Acted() }

func (in Input) isRollingBack() bool {
	return in.Report.Halted && slices.ContainsFunc(in.Report.Repairs, isAtWork)
}

// isIdle reports that nothing more happens before the next commit or drift check.
func (in Input) isIdle() bool {
	switch {
	case in.hasFailure():
		return false
	case in.isRefused() && !in.Report.Recovering:
		return true
	}
	return in.isApplied() || in.isBlockedByImage() || in.isHaltedForGood()
}

func (in Input) isInFlight() bool {
	switch {
	case in.Report.Recovering:
		return !slices.ContainsFunc(in.Report.Repairs, func(r controlplane.Repair) bool { return r.Err != nil })
	case in.isIdle(), in.hasFailure(), in.Report.State() == apply.Failed:
		return false
	case in.Hold.Active, in.isPaused():
		return in.isFinishingWork()
	}
	return true
}

// isFinishingWork reports that a plan which may not go on has not reached a safe point yet.
func (in Input) isFinishingWork() bool {
	for _, r := range in.Report.Repairs {
		if r.Reason.Who == condition.Service || r.Err != nil {
			return true
		}
	}
	for _, o := range in.Report.Outcomes {
		if o.State == apply.Waiting && o.Behind.IsZero() && o.Reason.Code != in.Report.Paused.Code {
			return true
		}
	}
	return in.Report.Acted() || len(in.Report.Settling) > 0
}

// isUnreachable reports that the manifests are applied, and that only Kubernetes or etcd does not answer.
func (in Input) isUnreachable() bool {
	if !in.isPlanDone() || !in.Drift.Known || in.Report.Acted() {
		return false
	}
	isKnownFault := func(c condition.Condition) bool { return !c.Unseen() }
	return in.Report.State() == apply.Waiting && !slices.ContainsFunc(in.Report.Waits(), isKnownFault)
}

func (in Input) describeOperation(s Status) Operation {
	o := Operation{
		Kind:      in.operationKind(),
		InFlight:  in.isInFlight(),
		StepsDone: len(in.Report.Done()),
		Steps:     len(in.Report.Outcomes),
		Restore:   in.Restore,
		Halted:    in.Report.Halted && !in.Report.Superseded,
	}
	if step := in.Plan.UpgradeStep; step != nil {
		o.UpgradeStep = fmt.Sprintf("upgrade step %d of %d, to %s", step.Number, step.Of, step.Version)
	}
	if o.Halted {
		o.Halt = in.describeHalt(s.Conditions)
	}
	return o
}

func (in Input) operationKind() OperationKind {
	switch {
	case in.Plan.EndsCluster() && !in.Gone:
		return Teardown
	case in.Restore.Code != "":
		return Restore
	case in.Plan.Stops():
		return Stop
	case in.Drift.Correcting:
		return DriftCorrection
	case len(in.Rollout.Stages) > 0, in.Report.Health.RolloutActive, in.Report.Halted:
		return Rollout
	case !in.Plan.Empty():
		return Update
	case slices.ContainsFunc(in.Report.Repairs, isAtWork):
		return Repair
	}
	return ""
}

// isAtWork is false for a repair that only reports what a person must do.
func isAtWork(r controlplane.Repair) bool { return r.Acted || !r.Reason.Who.Person() }

// haltCodes say why a rollout has halted, and how it goes on.
var haltCodes = []condition.Code{condition.RollHalted, condition.HealthRegressed, condition.RemovalHalted}

// describeHalt adds the remedy to a rollback, whose own conditions have none.
func (in Input) describeHalt(conditions []condition.Condition) condition.Condition {
	for _, c := range conditions {
		if slices.Contains(haltCodes, c.Code) {
			return c
		}
	}
	if in.RetryID == "" || len(in.Report.Repairs) == 0 {
		return condition.Condition{}
	}
	return condition.Of(condition.RollHalted, "story", in.Report.Repairs[0].Reason, "state", "", "confirm", in.RetryID)
}
