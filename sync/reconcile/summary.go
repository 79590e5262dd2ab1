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

// DriftContext returns the context of the commit status that reports a cluster's drift.
func DriftContext(cluster string) string { return "quorate/drift/" + cluster }

// buildSummary returns one line that tells users what the reconcile did. It is "" if a step is waiting or has failed.
func buildSummary(planned Planned, report apply.Report) string {
	switch {
	case report.State() != apply.Done:
		return ""
	case planned.Plan.HasAddonRolls():
		return "applying " + planned.Render().Summary() + "; nodes are replaced once the addon is updated"
	case !planned.Plan.Empty() || !planned.Plan.UpgradeStep.IsLast():
		return "applied " + planned.Render().Summary() + "; checking again"
	case len(planned.DeregisteredImages()) > 0: // the commit is applied, but the remedy takes up the whole status text
		return commitstatus.Describe(planned.DeregisteredImages()[0])
	case planned.IsDeleted():
		return planned.DescribeLeftovers() + "; remove the folder"
	}

	text := fmt.Sprintf("%d resources as the manifest says", planned.State.Topology.Len())
	if planned.Stopped() {
		text = condition.Of(condition.ClusterStopped).String()
	}
	if n := planned.countReportedDrift(); n > 0 {
		text = fmt.Sprintf("%d drifted and left as found, see %s", n, DriftContext(planned.Cluster.Name))
	}
	if why := planned.Cluster.Policy.Paused; why != "" {
		text = "paused: " + why + "; " + text
	}
	return text + describeCaveats(planned, report)
}

// karpenterWait returns a condition if an upgrade to an intermediate Kubernetes version is done except for the nodes that
// Karpenter replaces, and otherwise zero.
func (p Planned) karpenterWait() condition.Condition {
	hasKarpenter := slices.ContainsFunc(p.State.Instances, func(m topology.Instance) bool { return m.NodePool != "" })
	if hasKarpenter && p.Plan.Empty() && !p.Plan.UpgradeStep.IsLast() {
		return condition.Of(condition.KarpenterLags)
	}
	return condition.Condition{}
}

// describeCaveats returns the notes to append to the summary of a successful reconcile. Each starts with "; ".
func describeCaveats(planned Planned, report apply.Report) string {
	text := describeEtcdUsage(report)
	if last := planned.LastRestore(); last.Phase == restore.Finished && last.Request == planned.Cluster.Policy.Restore.Text {
		text += fmt.Sprintf("; restored %s, revision %d", last.Backups[0].Name, last.Revision)
	}
	if unused := planned.unusedConfirmations(); unused.IsSet() {
		text += "; quorate.dev/confirm can be removed"
	}

	if n := planned.Plan.CountHeld(); n > 0 {
		text += "; " + printable.Count(n, "outdated node") + " held (drainAndTerminate: false)"
	}
	if n := len(planned.Plan.LeftToKarpenter); n > 0 {
		text += "; " + printable.Count(n, "outdated node") + " left to Karpenter"
	}
	if warnings := report.Rollout.Warnings; len(warnings) > 0 {
		text += "; was already failing: " + printable.JoinFirst(warnings, 1, ", ")
	}

	switch newer := planned.newerImages(); {
	case len(newer) == 0:
	case newer[0].Code == condition.ImageUpdateWaits:
		text += "; a newer image waits: " + planned.imageWait.String()
	default: // the full condition would be truncated before its remedy
		text += "; a newer image exists: set quorate.dev/refresh-image"
	}
	return text
}

// describeEtcdUsage returns warnings about etcd's storage quota, each starting with "; ". It omits exact numbers, so that the
// commit status is not posted again for every change in size.
func describeEtcdUsage(report apply.Report) (text string) {
	for _, u := range report.EtcdUsage() {
		switch {
		case u.NoSpace: // only reached if the service may not repair it; otherwise it reports no success
			text += "; etcd " + u.Name + " rejects writes (NOSPACE): see quorate check"
		case u.Warning.IsSet():
			text += "; " + u.Warning.String()
		}
	}
	return text
}

// IsDeleted reports whether the cluster's deletion is complete.
func (p Planned) IsDeleted() bool {
	return p.Plan.IsTeardown() && p.Plan.Empty() && len(p.Plan.Instances) == 0
}

// DescribeLeftovers describes what remains of a deleted cluster: etcd snapshots and other leftover resources.
func (p Planned) DescribeLeftovers() string {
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
		text += "; left to you: " + printable.JoinFirst(others, 3, "; ")
	}
	return text
}
