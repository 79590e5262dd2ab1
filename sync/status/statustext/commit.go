// Package statustext formats a cluster's status as text.
//
// It produces the description of a commit status, the table of quorate status, and the top of quorate check. It makes no
// decision about the cluster.
package statustext

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
)

// CommitStatus returns the state and description to post for a commit. The state is failure if a user must fix something,
// error if the problem is in AWS or the cluster, and pending if waiting will resolve it. waited is how long the cluster has
// been waiting for the same reason.
func CommitStatus(s status.Status, waited time.Duration) (commitstatus.State, string) {
	why := s.SyncReason()
	reconcile := s.Reconcile
	describe := func(prefix string) string { return commitstatus.Describe(why.Prefix(prefix), omittableTexts(s)...) }

	switch {
	case s.Applied:
		return commitstatus.Success, describeSuccess(s)
	case s.Sync == status.Failed:
		return commitstatus.Error, commitstatus.Describe(why)
	case s.Sync == status.Blocked && reconcile.Refused:
		return commitstatus.Failure, describe(CausePrefix(s) + "refused: ")
	case shouldReportOutage(s):
		return commitstatus.Error, commitstatus.Describe(s.Health.WorstFinding().Prefix("down: "))
	case s.Sync == status.Blocked && reconcile.Gated && !reconcile.Stuck:
		return commitstatus.Pending, describe("blocked: ") // the commit is valid, and will be applied unchanged
	case s.Sync == status.Blocked:
		return commitstatus.Failure, describe(CausePrefix(s))
	case !why.IsSet():
		return commitstatus.Pending, upgradeStepPrefix(s) + s.Summary
	case reconcile.Gated, reconcile.Refused, reconcile.Outcome == status.OutcomeLocked:
		return commitstatus.Pending, describe("waiting: ")
	}
	return commitstatus.Pending, describeWait(s, waited)
}

// CausePrefix returns a text such as "commit 6d1e607: " if an earlier commit is at fault, and otherwise "". Without it, the author of a
// later commit would revert the wrong one.
func CausePrefix(s status.Status) string {
	why := s.SyncReason()
	causes := s.CausesOf(why.MessageID)
	isFault := why.IsHalt() || why.Who == condition.Author
	if len(causes) == 0 || s.IsCause(s.Commit) || !isFault || why.Is(condition.NotApproved) { // that names its commit itself
		return ""
	}
	return fmt.Sprintf("commit %.7s: ", causes[len(causes)-1].Commit)
}

// omittableTexts returns the substrings to drop first from a description that is too long: the cluster's name, and the group of
// an instance that is being drained.
func omittableTexts(s status.Status) []string {
	if why := s.SyncReason(); why.Is(condition.InstanceDraining) {
		return []string{why.About + ": ", "." + s.Name}
	}
	return []string{"." + s.Name}
}

// shouldReportOutage reports whether the commit status should say that the cluster is unexpectedly down. A problem that the
// author or a reviewer must resolve takes precedence. So do a pause, an etcd restore, and a state in which Quorate can do no
// more, such as a rollout that stopped after a failure.
func shouldReportOutage(s status.Status) bool {
	if s.Health.State != health.Down || s.Health.Expected {
		return false
	}
	if who := s.SyncReason().Who; who == condition.Author || who == condition.Reviewer {
		return false
	}
	return !s.Reconcile.Stuck && s.Sync != status.Paused && s.Operation.Kind != status.Restore
}

// describeSuccess returns the summary of an applied commit, with a hint if the cluster is known to be unhealthy.
func describeSuccess(s status.Status) string {
	switch {
	case !s.Health.NeedsAttention():
		return s.Summary
	case s.Health.State == health.Unknown:
		return s.Summary // a hint would go stale: the status is not updated when the cluster is reachable again
	}
	return fmt.Sprintf("%s; health is %s, see quorate check", s.Summary, s.Health.State)
}

// upgradeStepPrefix returns a text such as "upgrade step 1 of 2, to 1.35.4: " during a Kubernetes upgrade over several minor
// versions, and otherwise "".
func upgradeStepPrefix(s status.Status) string {
	if s.Operation.UpgradeStep == "" {
		return ""
	}
	return s.Operation.UpgradeStep + ": "
}

// describeWait returns a description such as "2 of 5 done, waiting AGE: REASON". The progress is dropped if the line is too
// long.
func describeWait(s status.Status, waited time.Duration) string {
	var progress, since string
	if o := s.Operation; o.StepsDone > 0 && o.StepsDone < o.Steps {
		progress = fmt.Sprintf("%d of %d done, ", o.StepsDone, o.Steps)
	}
	if waited >= 10*time.Second {
		since = " " + printable.Age(roundWait(waited))
	}

	why := s.SyncReason().Prefix(upgradeStepPrefix(s) + progress + "waiting" + since + ": ")
	return commitstatus.Describe(why, "."+s.Name, progress)
}

// roundWait rounds a duration down, so that the commit status needs few updates.
func roundWait(d time.Duration) time.Duration {
	if d < time.Hour {
		return d.Truncate(10 * time.Second)
	}
	return d.Truncate(10 * time.Minute)
}
