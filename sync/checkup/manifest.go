package checkup

import (
	"cmp"
	"fmt"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// leased asks who may change the cluster now. No process can if the lease is unreadable.
func leased(f Facts) []Finding {
	if !f.Holder.Known() {
		unseen := condition.Of(condition.LeaseUnseen, "why", f.Holder.Unknown)
		return []Finding{unknown("", unseen.String(), "").of(unseen)}
	}
	return ok(cmp.Or(f.Holder.Value.Text, "no process is changing the cluster"))
}

// manifest asks whether AWS has what the manifest says.
func manifest(f Facts) []Finding {
	var found []Finding
	if f.Cluster.Policy.Paused != "" {
		found = append(found, warning("", "it is paused: "+f.Cluster.Policy.Paused, "when the reason is gone, run quorate resume, or remove quorate.dev/paused"))
	}
	for _, why := range []condition.Condition{f.PlanFailure, f.WaitingRestore, f.Unconfirmed, f.Drift} {
		if why.Code != "" {
			found = append(found, warning("", why.Cause(), "").of(why))
		}
	}
	for _, gone := range f.Deregistered {
		found = append(found, warning("", gone.Cause(), "").of(gone))
	}
	for _, c := range f.Plan.Forbidden() {
		if c.Reason.Code == condition.KopsVersionUnasked { // the manifests and the cluster are fine, and the plan is of another kops
			return append(found, warning("", c.Reason.String(), "").of(c.Reason))
		}
		found = append(found, failure(c.Ref.String(), "the manifest asks for what is not allowed, so nothing is applied: "+c.Reason.String(), "change the manifest; quorate plan shows how").of(c.Reason))
	}
	if n := len(f.Plan.Changes) - len(f.Plan.Forbidden()); n > 0 {
		found = append(found, warning("", printable.Count(n, "change")+" to AWS to be made", "see what with quorate plan; the service, or quorate apply, makes them"))
	}
	if len(found) == 0 {
		return ok(fmt.Sprintf("%d resources are as the manifest says", f.State.Topology.Len()))
	}
	return found
}
