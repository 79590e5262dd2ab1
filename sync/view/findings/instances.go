package findings

import (
	"fmt"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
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
			found = append(found, failureFinding(group.Name, "the group does not exist", notAppliedRemedy))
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
	return okFindings(fmt.Sprintf("%s in service in %s",
		printable.Count(total, "instance is", "instances are"), printable.Count(groups, "group")))
}

// countInService counts the instances of a group that are in service. detail describes the others in parentheses, or is empty.
func (f Facts) countInService(group topology.Ref) (count int, detail string) {
	var others []string
	for _, instance := range f.Instances {
		if instance.Group != group || instance.IsInWarmPool() {
			continue
		}
		if instance.InService() {
			count++
			continue
		}

		age := printable.Age(f.At.Sub(instance.Launched))
		others = append(others, fmt.Sprintf("%s is %s, %s after its launch", instance.ID, instance.Lifecycle, age))
	}

	if len(others) == 0 {
		return count, ""
	}
	return count, " (" + printable.JoinFirst(others, 3, "; ") + ")"
}

// checkUnmanagedInstances returns a warning for each instance that neither a group nor Karpenter manages.
func (f Facts) checkUnmanagedInstances() []Finding {
	var found []Finding
	for _, instance := range f.Instances {
		isManaged := !instance.Group.IsZero() || instance.NodePool != ""
		if isManaged || instance.IsGone() {
			continue
		}

		if instance.Detached.IsZero() {
			found = append(found, warningFinding(instance.ID,
				"the instance has the cluster's tags and belongs to no group",
				"terminate it, or remove its tag "+topology.TagCluster))
		} else {
			found = append(found, warningFinding(instance.ID,
				"the instance was detached from "+instance.Detached.Name+" to be replaced, and still runs",
				"the rollout terminates it when its replacement is ready"))
		}
	}
	return found
}

// notAppliedRemedy is for a resource that is only in the manifests. Beside a service, quorate apply would pass the rules by.
const notAppliedRemedy = "quorate plan shows its creation, and what that waits for; without a service, run quorate apply"
