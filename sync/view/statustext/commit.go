// Package statustext formats a status as text: one line for a commit status, a table for quorate status, and the top of
// quorate check. It decides nothing about the cluster.
package statustext

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/status"
)

// CommitStatus is failure for what a person must fix, error for what AWS or the cluster must, and pending for what time
// fixes. waited is for how long the cluster has had the same condition.
func CommitStatus(s status.Status, waited time.Duration) (commitstatus.State, string) {
	why := s.SyncReason()
	r := s.Reconcile
	describe := func(prefix string) string { return commitstatus.Describe(why.Prefix(prefix), listOmittable(s)...) }
	switch {
	case s.Applied:
		return commitstatus.Success, describeSuccess(s)
	case s.Sync == status.Failed:
		return commitstatus.Error, commitstatus.Describe(why)
	case s.Sync == status.Blocked && r.Refused:
		return commitstatus.Failure, describe("refused: ")
	case isDown(s):
		return commitstatus.Error, commitstatus.Describe(s.Health.Why().Prefix("down: "))
	case s.Sync == status.Blocked && r.Gated && !r.Stuck:
		return commitstatus.Pending, describe("blocked: ") // the commit is fine, and is applied as it is
	case s.Sync == status.Blocked:
		return commitstatus.Failure, describe("")
	case why.Code == "":
		return commitstatus.Pending, upgradeStep(s) + s.Summary
	case r.Gated, r.Refused, r.Outcome == status.OutcomeLocked:
		return commitstatus.Pending, describe("waiting: ")
	}
	return commitstatus.Pending, describeWait(s, waited)
}

// listOmittable are the texts that a line can lose first: the cluster's name, and the group of an instance that is drained.
func listOmittable(s status.Status) []string {
	if why := s.SyncReason(); why.Code == condition.InstanceDraining {
		return []string{why.About + ": ", "." + s.Name}
	}
	return []string{"." + s.Name}
}

// isDown reports an outage that the commit status would otherwise hide. A reason that is about the commit comes first.
func isDown(s status.Status) bool {
	if s.Health.State != health.Down || s.Health.Expected {
		return false
	}
	if who := s.SyncReason().Who; who == condition.Author || who == condition.Reviewer {
		return false
	}
	return !s.Reconcile.Stuck && s.Sync != status.Paused && s.Operation.Kind != status.Restore
}

func describeSuccess(s status.Status) string {
	switch {
	case !s.Health.NeedsAttention():
		return s.Summary
	case s.Health.State == health.Unknown:
		return s.Summary // a commit status is not updated when the cluster answers again
	}
	return fmt.Sprintf("%s; health is %s, see quorate check", s.Summary, s.Health.State)
}

func upgradeStep(s status.Status) string {
	if s.Operation.UpgradeStep == "" {
		return ""
	}
	return s.Operation.UpgradeStep + ": "
}

// describeWait begins with the progress, which is left out if the line is too long.
func describeWait(s status.Status, waited time.Duration) string {
	var progress, since string
	if o := s.Operation; o.StepsDone > 0 && o.StepsDone < o.Steps {
		progress = fmt.Sprintf("%d of %d done, ", o.StepsDone, o.Steps)
	}
	if waited >= 10*time.Second {
		since = " " + printable.Age(roundWait(waited))
	}
	why := s.SyncReason().Prefix(upgradeStep(s) + progress + "waiting" + since + ": ")
	return commitstatus.Describe(why, "."+s.Name, progress)
}

// roundWait rounds down, so that a status changes seldom.
func roundWait(d time.Duration) time.Duration {
	if d < time.Hour {
		return d.Truncate(10 * time.Second)
	}
	return d.Truncate(10 * time.Minute)
}
