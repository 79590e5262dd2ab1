package findings

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// checkTemplates checks that no instance runs an older template than its group, or keeps a setting that its group has lost.
func checkTemplates(f Facts) (found []Finding) {
	groups := topology.Of[topology.AutoScalingGroup](f.Topology)
	for _, group := range groups {
		instances := topology.ActiveInstances(group.Ref(), f.Instances)

		var old []string
		for _, instance := range instances {
			if instance.Template != group.Template {
				old = append(old, instance.ID)
			}
		}

		if len(old) > 0 {
			text := fmt.Sprintf("an older launch template is used by %d of %s: %s",
				len(old), printable.Count(len(instances), "instance"), printable.List(old))
			found = append(found, warningFinding(group.Name, text, describeFate(f.Plan, group.Ref())))
		}
	}

	for _, lost := range f.Plan.LostSettings {
		found = append(found, warningFinding(lost.Group.Name, lost.Detail(), lost.Remedy()))
	}

	if len(found) == 0 && len(groups) > 0 {
		return okFindings("all instances of " + printable.Count(len(groups), "group") + " use the current launch template")
	}
	return found
}

// describeFate says what the plan does with the instances that differ from their group's template.
func describeFate(plan diff.Plan, group topology.Ref) string {
	switch {
	case len(plan.Held[group]) > 0:
		return "they are held until a commit removes drainAndTerminate: false"
	case len(plan.Change(group).Old) > 0:
		return "a rollout replaces those that differ from the manifests"
	}
	return "the plan replaces none of them; quorate plan shows what differs"
}

// checkLaunches shows why a group that lacks an instance cannot launch one.
func checkLaunches(f Facts) (found []Finding) {
	for _, ref := range slices.SortedFunc(maps.Keys(f.Groups), topology.CompareRefs) {
		group := f.Groups[ref]
		switch {
		case group.Err != nil:
			found = append(found, unknownFinding(ref.Name, "the group's scaling activities cannot be read: "+group.Err.Error(), ""))
		case group.Launch.Failure != "":
			text := fmt.Sprintf("launches have failed for %s: %s", printable.Age(f.At.Sub(group.Launch.Since)), group.Launch.Failure)
			found = append(found, failureFinding(ref.Name, text, "fix the error that AWS reports; the group retries automatically"))
		}
	}

	if len(found) == 0 && len(f.Groups) > 0 {
		return okFindings("no group fails to launch an instance")
	}
	return found
}
