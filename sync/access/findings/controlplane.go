package findings

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// followRepair is the remedy for a control-plane node that Quorate may be replacing already.
const followRepair = "if Sync above shows no replacement, follow https://github.com/quorate/quorate/blob/main/docs/how-to/on-call.md#a-control-plane-node-is-down"

// checkControlPlane checks the control-plane nodes in AWS: their instances are in service, their volumes are attached, and
// their load balancer targets are healthy. checkEtcd checks the etcd members on them.
func checkControlPlane(f Facts) []Finding {
	if !f.Health.Known() {
		return []Finding{unknownFinding("", "the control plane cannot be observed: "+f.Health.Unknown, "")}
	}

	var found []Finding
	nodes := f.Health.Value.Nodes
	for _, node := range nodes {
		age := ""
		if !node.Launched.IsZero() {
			age = fmt.Sprintf(" (launched %s ago)", printable.Age(f.At.Sub(node.Launched)))
		}
		for _, problem := range node.FailedChecks {
			found = append(found, failureFinding(node.Group.Name, problem.String()+age, followRepair).withCondition(problem))
		}
	}

	if len(found) == 0 && len(nodes) > 0 {
		return okFindings(fmt.Sprintf("%s in service, each with its volumes attached and healthy at its load balancers",
			printable.Count(len(nodes), "control-plane node")))
	}
	return found
}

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
