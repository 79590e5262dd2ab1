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

// templates asks whether groups are pinned to a version by its number, and whose instances run an older one. A
// group that follows a word makes other instances the day a user adds a version.
func templates(f Facts) []Finding {
	if !f.Groups.Known() {
		return []Finding{unknown("", "which versions the groups are pinned to: "+f.Groups.Unknown, "")}
	}
	var found []Finding
	for _, g := range f.Groups.Value {
		if !g.Pinned() {
			found = append(found, warning(g.Ref.Name, "it is not pinned to a version number: it follows "+g.Version, "quorate apply pins it"))
		}
		if old, all := f.older(g); len(old) > 0 {
			found = append(found, warning(g.Ref.Name, fmt.Sprintf("%d of %s run an older template: %s; the group is pinned to version %s", len(old), printable.Count(all, "instance"), strings.Join(old, ", "), g.Version),
				"the roll replaces them"))
		}
	}
	if len(found) == 0 && len(f.Groups.Value) > 0 {
		return ok(printable.Count(len(f.Groups.Value), "group") + " pinned by number, and no instance older than its template")
	}
	return found
}

// older names the instances of a group that were made from other content than it is pinned to. The numbers may
// differ where the content does not.
func (f Facts) older(g vitals.Group) (old []string, all int) {
	have, there := topology.Find[topology.AutoScalingGroup](f.State.Topology, g.Ref)
	for _, m := range topology.Members(g.Ref, f.State.Instances) {
		all++
		if there && m.Template != have.Template {
			version := cmp.Or(g.Versions[m.ID], "unknown")
			old = append(old, m.ID+" (version "+version+")")
		}
	}
	return old, all
}

// launches asks what each group did last: one that cannot start instances seems healthy until the next one dies.
func launches(f Facts) []Finding {
	if !f.Groups.Known() {
		return []Finding{unknown("", "what the groups did last: "+f.Groups.Unknown, "")}
	}
	var found []Finding
	for _, g := range f.Groups.Value {
		a, ended := newest(g)
		if !ended || !a.Failed {
			continue
		}
		text := fmt.Sprintf("%s failed %s ago: %s", strings.TrimSuffix(a.Description, "."), printable.Age(f.At.Sub(a.Ended)), a.Message)
		action := "fix the error that AWS reports; the group retries automatically"
		if working, _ := f.working(g.Ref); working < g.Desired {
			found = append(found, failure(g.Ref.Name, text, action))
		} else {
			found = append(found, warning(g.Ref.Name, text, action))
		}
	}
	if len(found) == 0 && len(f.Groups.Value) > 0 {
		return ok("the latest activity of every group succeeded")
	}
	return found
}

// newest is the activity that ended last.
func newest(g vitals.Group) (vitals.Activity, bool) {
	ended := slices.DeleteFunc(slices.Clone(g.Last), func(a vitals.Activity) bool { return a.Ended.IsZero() })
	if len(ended) == 0 {
		return vitals.Activity{}, false
	}
	return slices.MaxFunc(ended, func(a, b vitals.Activity) int { return a.Ended.Compare(b.Ended) }), true
}
