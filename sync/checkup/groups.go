package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// checkTemplates checks that each group is pinned to a launch template version number, and that no instance runs an older
// template. A group that follows $Latest or $Default launches different instances as soon as a user adds a version.
func checkTemplates(f Facts) []Finding {
	if !f.Groups.Known() {
		return []Finding{unknownFinding("", "which versions the groups are pinned to: "+f.Groups.Unknown, "")}
	}
	var found []Finding
	for _, g := range f.Groups.Value {
		if !g.IsPinned() {
			found = append(found, warningFinding(g.Ref.Name, "it is not pinned to a version number: it follows "+g.Version, "quorate apply pins it"))
		}
		if old, all := f.findOutdatedInstances(g); len(old) > 0 {
			found = append(found, warningFinding(g.Ref.Name, fmt.Sprintf("%d of %s run an older template: %s; the group is pinned to version %s", len(old), printable.Count(all, "instance"), strings.Join(old, ", "), g.Version),
				"the roll replaces them"))
		}
	}
	if len(found) == 0 && len(f.Groups.Value) > 0 {
		return okFindings(printable.Count(len(f.Groups.Value), "group") + " pinned by number, and no instance older than its template")
	}
	return found
}

// findOutdatedInstances describes the instances of a group whose launch template differs from the pinned one, and counts all
// its instances. It compares contents, because two version numbers can have the same content.
func (f Facts) findOutdatedInstances(g vitals.Group) (old []string, total int) {
	have, exists := topology.Find[topology.AutoScalingGroup](f.State.Topology, g.Ref)
	for _, m := range topology.ActiveInstances(g.Ref, f.State.Instances) {
		total++
		if exists && m.Template != have.Template {
			version := cmp.Or(g.Versions[m.ID], "unknown")
			old = append(old, m.ID+" (version "+version+")")
		}
	}
	return old, total
}

// checkLaunches checks the latest scaling activity of each group. A group that cannot launch instances seems healthy until one
// of them fails.
func checkLaunches(f Facts) []Finding {
	if !f.Groups.Known() {
		return []Finding{unknownFinding("", "what the groups did last: "+f.Groups.Unknown, "")}
	}
	var found []Finding
	for _, g := range f.Groups.Value {
		a, ended := latestActivity(g)
		if !ended || !a.Failed {
			continue
		}
		text := fmt.Sprintf("%s failed %s ago: %s", strings.TrimSuffix(a.Description, "."), printable.Age(f.At.Sub(a.Ended)), a.Message)
		action := "fix the error that AWS reports; the group retries automatically"
		if inService, _ := f.countInService(g.Ref); inService < g.Desired {
			found = append(found, failureFinding(g.Ref.Name, text, action))
		} else {
			found = append(found, warningFinding(g.Ref.Name, text, action))
		}
	}
	if len(found) == 0 && len(f.Groups.Value) > 0 {
		return okFindings("the latest activity of every group succeeded")
	}
	return found
}

// latestActivity returns the group's scaling activity that ended last. It returns false if none has ended.
func latestActivity(g vitals.Group) (vitals.Activity, bool) {
	ended := slices.DeleteFunc(slices.Clone(g.RecentActivities), func(a vitals.Activity) bool { return a.Ended.IsZero() })
	if len(ended) == 0 {
		return vitals.Activity{}, false
	}
	return slices.MaxFunc(ended, func(a, b vitals.Activity) int { return a.Ended.Compare(b.Ended) }), true
}
