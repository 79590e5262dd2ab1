package findings

import (
	"fmt"

	"github.com/quorate/quorate/internal/printable"
)

// followRepair is the remedy for a control-plane node that Quorate may be replacing already.
const followRepair = "if Sync above shows no replacement, follow docs/how-to/on-call.md#a-control-plane-node-is-down"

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
