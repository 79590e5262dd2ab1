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
	for _, g := range groups {
		var old []string
		all := topology.ActiveInstances(g.Ref(), f.Instances)
		for _, m := range all {
			if m.Template != g.Template {
				old = append(old, m.ID)
			}
		}
		if len(old) > 0 {
			text := fmt.Sprintf("%d of %s run an older template: %s", len(old), printable.Count(len(all), "instance"), strings.Join(old, ", "))
			found = append(found, warningFinding(g.Name, text, "a rollout replaces them, unless they are held"))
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
		switch g := f.Groups[ref]; {
		case g.Err != nil:
			found = append(found, unknownFinding(ref.Name, "what the group did last: "+g.Err.Error(), ""))
		case g.Launch.Failure != "":
			text := fmt.Sprintf("launches have failed for %s: %s", printable.Age(f.At.Sub(g.Launch.Since)), g.Launch.Failure)
			found = append(found, failureFinding(ref.Name, text, "fix the error that AWS reports; the group retries automatically"))
		}
	}
	if len(found) == 0 && len(f.Groups) > 0 {
		return okFindings("no group fails to launch an instance")
	}
	return found
}
