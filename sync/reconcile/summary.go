package reconcile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// DriftContext returns the context of the commit status that reports a cluster's drift.
func DriftContext(cluster string) string { return "quorate/drift/" + cluster }

// buildSummary returns one line that tells users what the reconcile did. It is "" if a step is waiting or has failed.
func buildSummary(planned planning.Planned, report apply.Report) string {
	deregistered := planned.Images.DescribeDeregistered()
	switch {
	case report.State() != apply.Done:
		return ""
	case planned.Plan.HasAddonRolls():
		return "applying " + planned.Render().Summary() + "; nodes are replaced once the addon is updated"
	case !planned.Plan.Empty() || !planned.Plan.UpgradeStep.IsLast():
		return "applied " + planned.Render().Summary() + "; checking again"
	case len(deregistered) > 0: // the commit is applied, but the remedy takes up the whole status text
		return commitstatus.Describe(deregistered[0])
	case planned.IsDeleted():
		return DescribeLeftovers(planned.State.Leftovers) + "; remove the folder"
	}

	text := describeSynced(planned)
	if why := planned.Cluster.Policy.Paused; why != "" {
		text = "paused: " + why + "; " + text
	}

	parts := slices.Concat([]string{text}, listEtcdWarnings(report), listCaveats(planned, report))
	return strings.Join(parts, "; ")
}

// describeSynced describes a cluster whose plan is empty.
func describeSynced(planned planning.Planned) string {
	if planned.ReportedDrift().IsSet() {
		return "drift is left uncorrected, see " + DriftContext(planned.Cluster.Name)
	}
	if planned.Stopped() {
		return condition.Of(condition.ClusterStopped).String()
	}
	return fmt.Sprintf("%d resources as the manifest says", planned.State.Topology.Len())
}

// listCaveats returns the notes to append to the summary of a successful reconcile.
func listCaveats(planned planning.Planned, report apply.Report) []string {
	var caveats []string
	if last := planned.Restore.Log.Last(); last.Phase == restore.Finished && last.Request == planned.Cluster.Policy.Restore.Text {
		caveats = append(caveats, fmt.Sprintf("restored %s, revision %d", last.Backups[0].Name, last.Revision))
	}
	if planned.UnusedConfirmations().IsSet() {
		caveats = append(caveats, "quorate.dev/confirm can be removed")
	}

	if n := planned.Plan.CountHeld(); n > 0 {
		caveats = append(caveats, printable.Count(n, "outdated node")+" held (drainAndTerminate: false)")
	}
	for _, lost := range planned.Plan.LostSettings {
		caveats = append(caveats, lost.String())
	}
	if n := len(planned.Plan.LeftToKarpenter); n > 0 {
		caveats = append(caveats, printable.Count(n, "outdated node")+" left to Karpenter")
	}
	if warnings := report.Rollout.Warnings; len(warnings) > 0 {
		caveats = append(caveats, "was already failing: "+printable.JoinFirst(warnings, 1, ", "))
	}
	if unrelated := report.Rollout.UnrelatedFailures; unrelated != "" {
		caveats = append(caveats, unrelated)
	}

	// The full condition of a newer image would be truncated before its remedy.
	newer := planned.Upkeep().Of(upkeep.Image).Notices()
	if len(newer) == 0 {
		return caveats
	}
	if i := slices.IndexFunc(newer, func(c condition.Condition) bool { return c.Is(condition.ImageUpdateWaits) }); i >= 0 {
		return append(caveats, fmt.Sprint("a newer image waits: ", newer[i].Args["why"]))
	}
	if newer[0].Is(condition.ImageNotPromoted) {
		return append(caveats, fmt.Sprint("a newer image exists: refresh ", newer[0].Args["cluster"], " first"))
	}
	return append(caveats, "a newer image exists: set quorate.dev/refresh-image")
}

// listEtcdWarnings returns warnings about etcd's storage quota. They omit exact numbers, so that the commit status is not posted
// again for every change in size.
func listEtcdWarnings(report apply.Report) []string {
	var warnings []string
	for _, usage := range report.EtcdUsage() {
		switch {
		case usage.NoSpace: // only reached if the service may not repair it; otherwise it reports no success
			warnings = append(warnings, "etcd "+usage.Name+" rejects writes (NOSPACE)")
		case usage.Warning.IsSet():
			warnings = append(warnings, usage.Warning.String())
		}
	}
	return warnings
}

// DescribeLeftovers says that a cluster is deleted, and what remains of it.
func DescribeLeftovers(leftovers []actual.Leftover) string {
	return "deleted; " + describeRemains(leftovers)
}

// describeRemains describes what remains of a deleted cluster: etcd snapshots and other leftover resources.
func describeRemains(leftovers []actual.Leftover) string {
	snapshots := 0
	var others []string
	for _, leftover := range leftovers {
		if leftover.Kind == actual.KindSnapshot && leftover.Tags[topology.TagRetired] != "" {
			snapshots++
		} else {
			others = append(others, string(leftover.Kind)+" "+leftover.ID)
		}
	}

	text := printable.Count(snapshots, "snapshot of its etcd volumes is kept", "snapshots of its etcd volumes are kept")
	if len(others) > 0 {
		text += "; left to you: " + printable.JoinFirst(others, 3, "; ")
	}
	return text
}
