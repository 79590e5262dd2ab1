package checkup

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// placeholders are what kops writes into records that the dns-controller is to fill: unused addresses.
var placeholders = []string{topology.PlaceholderIPv4, topology.PlaceholderIPv6}

// dns asks whether names still lead to placeholders. That of the API is a failure, for no client can reach it;
// instances find the others by other ways until the dns-controller runs.
func dns(f Facts) []Finding {
	var found []Finding
	records := topology.Of[topology.DNSRecord](f.Cluster.Topology)
	if len(records) == 0 && f.Cluster.API != "" {
		return []Finding{warning(f.Cluster.API, "the records were not checked, because the manifests could not be planned", "run quorate plan")}
	}
	if len(records) == 0 {
		return ok("the cluster publishes no names")
	}
	for _, want := range records {
		have, there := topology.Find[topology.DNSRecord](f.State.Topology, want.Ref())
		unfilled := slices.ContainsFunc(have.Values, func(v string) bool { return slices.Contains(placeholders, v) })
		action := "check that dns-controller is running in kube-system, and may write to the hosted zone"
		switch {
		case !there:
			found = append(found, failure(want.Name, "there is no record of type "+want.Type, "quorate apply creates it"))
		case unfilled && want.Name == f.Cluster.API:
			found = append(found, failure(want.Name, "it still points to kops's placeholder, "+have.Values[0], action))
		case unfilled:
			found = append(found, warning(want.Name, "it still points to kops's placeholder, "+have.Values[0], action))
		}
	}
	if len(found) == 0 {
		return ok(fmt.Sprintf("%s there, and none is a placeholder", printable.Count(len(records), "record")))
	}
	return found
}
