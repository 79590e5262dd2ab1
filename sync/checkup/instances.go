package checkup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// instances asks whether every group of workers and bastions has the instances that it is meant to have. The
// control-plane nodes are asked about apart.
func instances(f Facts) []Finding {
	if !f.Groups.Known() {
		return []Finding{unknown("", "how many instances the groups are meant to have: "+f.Groups.Unknown, "")}
	}
	var found []Finding
	groups := 0
	all := 0
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if g.Role == topology.ControlPlane {
			continue
		}
		groups++
		i := slices.IndexFunc(f.Groups.Value, func(live vitals.Group) bool { return live.Ref == g.Ref() })
		if i < 0 {
			found = append(found, failure(g.Name, "the group is not there", "quorate apply creates it"))
			continue
		}
		working, rest := f.working(g.Ref())
		all += working
		if live := f.Groups.Value[i]; working < live.Desired {
			found = append(found, failure(g.Name, fmt.Sprintf("%d of %s in service%s", working, printable.Count(live.Desired, "instance"), rest), "see the launches check for launch failures"))
		}
	}
	found = append(found, f.strays()...)
	if len(found) > 0 {
		return found
	}
	return ok(fmt.Sprintf("%s of %s in service", printable.Count(all, "instance"), printable.Count(groups, "group")))
}

// working counts the instances of a group that AWS counts, and names the others.
func (f Facts) working(group topology.Ref) (n int, rest string) {
	var others []string
	for _, m := range f.State.Instances {
		switch {
		case m.Group != group || m.Warm():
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

// strays are instances that neither a group nor Karpenter manages.
func (f Facts) strays() []Finding {
	var found []Finding
	for _, m := range f.State.Instances {
		switch {
		case m.Gone() || !m.Group.IsZero() || m.NodePool != "":
		case !m.Detached.IsZero():
			found = append(found, warning(m.ID, "it was detached from "+m.Detached.Name+" to be replaced, and still runs", "the roll terminates it when its successor is ready"))
		default:
			found = append(found, warning(m.ID, "it carries the cluster's tags and belongs to no group", "terminate it, or take the tag "+topology.TagCluster+" from it"))
		}
	}
	return found
}
