package findings

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// checkInstances checks that every worker and bastion group has its desired number of instances in service. checkControlPlane
// covers the control-plane groups.
func checkInstances(f Facts) []Finding {
	var found []Finding
	groups := 0
	total := 0
	for _, group := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if group.Role == topology.ControlPlane {
			continue
		}

		groups++
		if _, exists := f.Topology.Get(group.Ref()); !exists {
			found = append(found, failureFinding(group.Name, "the group is not there", "quorate apply creates it"))
			continue
		}

		inService, others := f.countInService(group.Ref())
		total += inService
		if wanted := f.Facts.Desired[group.Ref()]; inService < wanted {
			found = append(found, failureFinding(group.Name,
				fmt.Sprintf("%d of %s in service%s", inService, printable.Count(wanted, "instance"), others),
				"see the launches check for launch failures"))
		}
	}

	found = append(found, f.checkUnmanagedInstances()...)
	if len(found) > 0 {
		return found
	}
	return okFindings(fmt.Sprintf("%s of %s in service", printable.Count(total, "instance"), printable.Count(groups, "group")))
}

// countInService counts the instances of a group that are in service. detail describes the others in parentheses, or is empty.
func (f Facts) countInService(group topology.Ref) (n int, detail string) {
	var others []string
	for _, m := range f.Instances {
		switch {
		case m.Group != group || m.IsInWarmPool():
		case m.InService():
			n++
		default:
			others = append(others, fmt.Sprintf("%s is %s for %s", m.ID, strings.ToLower(m.Lifecycle), printable.Age(f.At.Sub(m.Launched))))
		}
	}

	if len(others) == 0 {
		return n, ""
	}
	return n, " (" + strings.Join(others, ", ") + ")"
}

// checkUnmanagedInstances returns a warning for each instance that neither a group nor Karpenter manages.
func (f Facts) checkUnmanagedInstances() []Finding {
	var found []Finding
	for _, m := range f.Instances {
		switch {
		case m.IsGone() || !m.Group.IsZero() || m.NodePool != "":
		case !m.Detached.IsZero():
			found = append(found, warningFinding(m.ID,
				"it was detached from "+m.Detached.Name+" to be replaced, and still runs",
				"the roll terminates it when its successor is ready"))
		default:
			found = append(found, warningFinding(m.ID,
				"it carries the cluster's tags and belongs to no group",
				"terminate it, or take the tag "+topology.TagCluster+" from it"))
		}
	}
	return found
}
