package findings

import (
	"cmp"
	"fmt"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkLease reports which process has the cluster's lease, the lock that allows it to make changes. If the lease is unreadable,
// no process can change the cluster.
func checkLease(f Facts) []Finding {
	if !f.LeaseHolder.Known() {
		unseen := condition.Of(condition.LeaseUnreadable, "why", f.LeaseHolder.Unknown)
		return []Finding{unknownFinding("", unseen.String(), "").withCondition(unseen)}
	}
	return okFindings(cmp.Or(f.LeaseHolder.Value, "no process is changing the cluster"))
}

// checkManifest checks that AWS matches the manifests, and reports what keeps them from being applied.
func checkManifest(f Facts) []Finding {
	var found []Finding
	if f.Cluster.Policy.Paused != "" {
		found = append(found, warningFinding("",
			"the cluster is paused: "+f.Cluster.Policy.Paused,
			"when the reason is gone, "+f.Cluster.Policy.PausedBy.Remedy(f.Cluster.Name)))
	}
	for _, why := range f.PlanWarnings {
		if why.IsSet() {
			found = append(found, conditionFinding(Warning, "", why))
		}
	}

	for _, change := range f.Plan.Forbidden() {
		if change.Reason.Is(condition.KopsVersionDiffers) { // only a warning: the plan was made with a different kops version
			return append(found, warningFinding("", change.Reason.String(), "").withCondition(change.Reason))
		}
		found = append(found, failureFinding(
			change.Ref.String(),
			"the manifest asks for a forbidden change, so nothing is applied: "+change.Reason.String(),
			"change the manifest; quorate plan shows how",
		).withCondition(change.Reason))
	}

	if pending := len(f.Plan.Changes) - len(f.Plan.Forbidden()); pending > 0 {
		found = append(found, warningFinding("",
			printable.Count(pending, "change is", "changes are")+" not applied yet",
			"quorate plan shows the changes; the service or quorate apply makes them"))
	}

	if len(found) == 0 {
		return okFindings(fmt.Sprintf("%d resources match the manifests", f.Topology.Len()))
	}
	return found
}
