package reconcile

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/topology"
)

// DriftContext is the name under which the drift of a cluster is posted.
func DriftContext(cluster string) string { return "quorate/drift/" + cluster }

// summarize is [status.Status.Summary].
func summarize(p Planned, report apply.Report) string {
	switch {
	case report.State() != apply.Done:
		return ""
	case p.Plan.HasAddonRolls():
		return "applying " + p.Render().Summary() + "; nodes are replaced once the addon is updated"
	case !p.Plan.Empty() || !p.Plan.UpgradeStep.Last():
		return "applied " + p.Render().Summary() + "; checking again"
	case len(p.DeregisteredImages()) > 0: // the commit is applied, and the remedy needs all the room
		return commitstatus.Describe(p.DeregisteredImages()[0])
	case p.Gone():
		return p.Ended() + "; remove the folder"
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
	return text + describeCaveats(p, report)
}

// awaitKarpenter is set if an upgrade step is done, apart from the nodes that Karpenter replaces.
func (p Planned) awaitKarpenter() condition.Condition {
	hasKarpenter := slices.ContainsFunc(p.State.Instances, func(m topology.Instance) bool { return m.NodePool != "" })
	if hasKarpenter && p.Plan.Empty() && !p.Plan.UpgradeStep.Last() {
		return condition.Of(condition.KarpenterLags)
	}
	return condition.Condition{}
}

// describeCaveats lists what a success does not cover.
func describeCaveats(p Planned, report apply.Report) string {
	text := describeEtcdUsage(report)
	if last := p.LastRestore(); last.Phase == restore.Finished && last.Request == p.Cluster.Policy.Restore.Text {
		text += fmt.Sprintf("; restored %s, revision %d", last.Backups[0].Name, last.Revision)
	}
	if unused := p.unusedConfirmations(); unused.Code != "" {
		text += "; quorate.dev/confirm can be removed"
	}
	if n := p.Plan.LeftToOwner; n > 0 {
		text += "; " + printable.Count(n, "outdated instance") + " left to you (drainAndTerminate: false)"
	}
	if warnings := report.Health.Warnings; len(warnings) > 0 {
		text += "; was already failing: " + printable.Some(warnings, 1, ", ")
	}
	switch newer := p.newerImages(); {
	case len(newer) == 0:
	case newer[0].Code == condition.ImageUpdateWaits:
		text += "; a newer image waits: " + p.imageWait.String()
	default: // the whole sentence would be cut before its remedy
		text += "; a newer image exists: set quorate.dev/refresh-image"
	}
	return text
}

// describeEtcdUsage has no exact number, so that the status is not posted again and again.
func describeEtcdUsage(report apply.Report) (text string) {
	for _, u := range report.EtcdUsage() {
		switch {
		case u.NoSpace: // a service that may repair it reports no success
			text += "; etcd " + u.Name + " rejects writes (NOSPACE): see quorate check"
		case u.Warning.Code != "":
			text += "; " + u.Warning.String()
		}
	}
	return text
}

// Gone reports whether a cluster was to be deleted, and nothing of it is left.
func (p Planned) Gone() bool {
	return p.Plan.EndsCluster() && p.Plan.Empty() && len(p.Plan.Instances) == 0
}

// Ended tells what is left of a cluster that is gone.
func (p Planned) Ended() string {
	snapshots := 0
	others := []string{}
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
