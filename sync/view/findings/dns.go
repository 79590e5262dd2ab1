package findings

import (
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// placeholders are the unused addresses that kops writes into DNS records until dns-controller fills them in.
var placeholders = []string{topology.PlaceholderIPv4, topology.PlaceholderIPv6}

// checkDNS checks that the cluster's DNS records exist and no longer point to placeholders. A placeholder for the API is a
// failure, because no client can reach it. For other names it is a warning: instances have other ways to find them until
// dns-controller runs.
func checkDNS(f Facts) []Finding {
	records := topology.Of[topology.DNSRecord](f.Cluster.Topology)
	if len(records) == 0 && f.Cluster.API != "" {
		return []Finding{warningFinding(f.Cluster.API,
			"the records were not checked, because the manifests could not be planned",
			"run quorate plan")}
	}
	if len(records) == 0 {
		return okFindings("the cluster has no DNS records")
	}

	const action = "check that dns-controller is running in kube-system, and may write to the hosted zone"
	var found []Finding
	for _, want := range records {
		have, exists := topology.Find[topology.DNSRecord](f.Topology, want.Ref())
		isPlaceholder := slices.ContainsFunc(have.Values, func(v string) bool { return slices.Contains(placeholders, v) })
		switch {
		case !exists:
			found = append(found, failureFinding(want.Name, "there is no record of type "+want.Type, notAppliedRemedy))
		case isPlaceholder && want.Name == f.Cluster.API:
			found = append(found, failureFinding(want.Name, "it still points to kops's placeholder, "+have.Values[0], action))
		case isPlaceholder:
			found = append(found, warningFinding(want.Name, "it still points to kops's placeholder, "+have.Values[0], action))
		}
	}

	if len(found) == 0 {
		return okFindings(printable.Count(len(records), "record exists", "records exist") + ", and none is a placeholder")
	}
	return found
}
