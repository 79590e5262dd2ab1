package reconcile

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/topology"
)

// DriftContext is the name under which the drift of a cluster is posted.
func DriftContext(cluster string) string { return "quorate/drift/" + cluster }

// Status is the one place where the end of a reconcile becomes a commit status: failure for what the author can fix,
// error for what AWS or the service must fix, and pending for what time fixes. The cluster has waited for the same
// thing for so long.
func (r Result) Status(waited time.Duration) (commitstatus.State, string) {
	why := r.Why()
	switch state := r.Report.State(); {
	case errors.Is(r.Err, lease.ErrHeld):
		return commitstatus.Pending, commitstatus.Describe(why.Prefix("waiting: "))
	case r.Err != nil && (why.Code == condition.ManifestInvalid || why.Code == condition.ClaimConflict):
		return commitstatus.Failure, commitstatus.Describe(why)
	case r.Err != nil:
		return commitstatus.Error, commitstatus.Describe(why)
	case len(r.Planned.Plan.Forbidden()) > 0:
		return r.refusedStatus()
	case r.BlockedByRules() && state != apply.Failed && !r.NeedsAction():
		if r.Decision.Answer == rules.Refuse {
			return commitstatus.Failure, commitstatus.Describe(r.whyBlocked().Prefix("refused: "))
		}
		return commitstatus.Pending, commitstatus.Describe(r.whyBlocked().Prefix("waiting: "))
	case state == apply.Failed && why.Code == condition.EtcdLeaderStuck:
		return commitstatus.Failure, commitstatus.Describe(why)
	case state == apply.Failed:
		return commitstatus.Error, commitstatus.Describe(why)
	case state == apply.Waiting && r.NeedsAction(), r.BlockedByImage():
		return commitstatus.Failure, commitstatus.Describe(why)
	case state == apply.Waiting, r.deletionPaused():
		return commitstatus.Pending, r.waiting(waited)
	}
	state, text := r.Planned.done()
	if state == commitstatus.Success {
		text += r.describeCaveats()
		if gone := r.Planned.DeregisteredImages(); len(gone) > 0 { // the commit is applied, and the remedy needs all the room
			text = commitstatus.Describe(gone[0])
		}
	}
	return state, text
}

// refusedStatus is that of a plan with a forbidden change.
func (r Result) refusedStatus() (commitstatus.State, string) {
	if stale := r.Planned.StaleRead(); stale.Code != "" {
		return commitstatus.Pending, commitstatus.Describe(stale.Prefix("waiting: "))
	}
	return commitstatus.Failure, commitstatus.Describe(r.Why().Prefix("refused: "))
}

// describeCaveats lists what a success does not cover.
func (r Result) describeCaveats() string {
	text := r.describeEtcdUsage()
	if last := r.Planned.LastRestore(); last.Phase == restore.Finished && last.Request == r.Planned.Cluster.Policy.Restore.Text {
		text += fmt.Sprintf("; restored %s, revision %d", last.Backups[0].Name, last.Revision)
	}
	if unused := r.Planned.unusedConfirmations(); unused.Code != "" {
		text += "; quorate.dev/confirm can be removed"
	}
	if n := r.Planned.Plan.LeftToOwner; n > 0 {
		text += "; " + printable.Count(n, "outdated instance") + " left to you (drainAndTerminate: false)"
	}
	if warnings := r.Report.Health.Warnings; len(warnings) > 0 {
		text += "; was already failing: " + printable.Some(warnings, 1, ", ")
	}
	switch newer := r.Planned.newerImages(); {
	case len(newer) == 0:
	case newer[0].Code == condition.ImageUpdateWaits:
		text += "; a newer image waits: " + r.Planned.imageWait.String()
	default: // the whole sentence would be cut before its remedy
		text += "; a newer image exists: set quorate.dev/refresh-image"
	}
	return text
}

// done is the status of a plan of which every step was carried out.
func (p Planned) done() (commitstatus.State, string) {
	if p.Plan.Empty() && !p.Plan.UpgradeStep.Last() && slices.ContainsFunc(p.State.Instances, func(m topology.Instance) bool { return m.NodePool != "" }) {
		return commitstatus.Pending, commitstatus.Describe(condition.Of(condition.KarpenterLags).Prefix(p.upgradeStepText() + "waiting: "))
	}
	if p.Plan.HasAddonRolls() {
		return commitstatus.Pending, p.upgradeStepText() + "applying " + p.Render().Summary() + "; nodes are replaced once the addon is updated"
	}
	if !p.Plan.Empty() || !p.Plan.UpgradeStep.Last() {
		return commitstatus.Pending, p.upgradeStepText() + "applied " + p.Render().Summary() + "; checking again"
	}
	if p.Gone() {
		return commitstatus.Success, p.Ended() + "; remove the folder"
	}
	text := fmt.Sprintf("%d resources as the manifest says", p.State.Topology.Len())
	if p.Stopped() {
		text = condition.Of(condition.ClusterStopped).String()
	}
	if n := p.countReportedDrift(); n > 0 {
		text = fmt.Sprintf("%d drifted and left as found, see %s", n, DriftContext(p.Cluster.Name))
	}
	if why := p.Cluster.Policy.Paused; why != "" {
		text = "paused: " + why + "; " + text
	}
	return commitstatus.Success, text
}

// waiting says how far it is, and what it has waited for and how long. Its beginning is short, since
// statuses are cut at their end.
func (r Result) waiting(waited time.Duration) string {
	far, since := "", ""
	if done := len(r.Report.Done()); done > 0 && done < len(r.Report.Outcomes) { // how many zones of the control plane are is part of the reason
		far = fmt.Sprintf("%d of %d done, ", done, len(r.Report.Outcomes))
	}
	if waited >= 10*time.Second {
		since = " " + printable.Age(inTens(waited))
	}
	return commitstatus.Describe(r.Why().Prefix(fmt.Sprintf("%s%swaiting%s: ", r.Planned.upgradeStepText(), far, since)), "."+r.Planned.Cluster.Name, far)
}

// inTens rounds a wait down, so that its status changes seldom.
func inTens(d time.Duration) time.Duration {
	if d < time.Hour {
		return d.Truncate(10 * time.Second)
	}
	return d.Truncate(10 * time.Minute)
}

// Gone reports whether a cluster was to be deleted, and nothing of it is left.
func (p Planned) Gone() bool {
	return p.Plan.EndsCluster() && p.Plan.Empty() && len(p.Plan.Instances) == 0
}

// Ended tells what is left of a cluster that is gone.
func (p Planned) Ended() string {
	snapshots, others := 0, []string{}
	for _, l := range p.State.Leftovers {
		if l.Kind == actual.KindSnapshot && l.Tags[topology.TagRetired] != "" {
			snapshots++
		} else {
			others = append(others, string(l.Kind)+" "+l.ID)
		}
	}
	text := fmt.Sprintf("deleted; %d snapshots of its etcd volumes are kept", snapshots)
	if len(others) > 0 {
		text += "; left to you: " + printable.Some(others, 3, "; ")
	}
	return text
}
