package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// checkTemplates checks that no instance runs an older template than its group.
func checkTemplates(f Facts) (found []Finding) {
	groups := topology.Of[topology.AutoScalingGroup](f.Topology)
	for _, group := range groups {
		var old []string
		all := topology.ActiveInstances(group.Ref(), f.Instances)
		for _, instance := range all {
			if instance.Template != group.Template {
				old = append(old, instance.ID)
			}
		}

		if len(old) > 0 {
			text := fmt.Sprintf("%d of %s run an older template: %s",
				len(old), printable.Count(len(all), "instance"), strings.Join(old, ", "))
			found = append(found, warningFinding(group.Name, text, "a rollout replaces them, unless they are held"))
		}
	}

	if len(found) == 0 && len(groups) > 0 {
		return okFindings(printable.Count(len(groups), "group") + ", and no instance older than its template")
	}
	return found
}

// checkLaunches shows why a group that lacks an instance cannot launch one.
func checkLaunches(f Facts) (found []Finding) {
	for _, ref := range slices.SortedFunc(maps.Keys(f.Groups), topology.CompareRefs) {
		switch group := f.Groups[ref]; {
		case group.Err != nil:
			found = append(found, unknownFinding(ref.Name, "what the group did last: "+group.Err.Error(), ""))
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
