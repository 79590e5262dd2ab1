package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

// inventory says in sentences what is deleted with a cluster, what is kept, and what an operator must remove.
func inventory(p reconcile.Planned) []string {
	deleted := map[topology.Kind]int{}
	for _, c := range p.Plan.Changes {
		deleted[c.Ref.Kind]++
	}
	all := []string{fmt.Sprintf("The cluster will be deleted, with %s.", tally(deleted, len(p.Plan.Instances)))}
	var shared, inTheWay, left []string
	for ref, r := range p.State.Topology.All() {
		if topology.Owner(r) == topology.Shared {
			shared = append(shared, ref.String())
		}
	}
	for _, l := range p.State.Leftovers {
		switch what := fmt.Sprintf("%s %s", l.Kind, l.ID); {
		case l.InTheWay:
			inTheWay = append(inTheWay, what)
		default:
			left = append(left, what)
		}
	}
	for _, group := range []struct {
		title string
		of    []string
	}{
		{"Shared, and kept", shared}, {"Blocks the deletion; remove it yourself", inTheWay}, {"Has the cluster's tag and is kept; remove it yourself", left},
	} {
		if len(group.of) > 0 {
			all = append(all, group.title+": "+printable.Some(group.of, 10, ", ")+".")
		}
	}
	return append(all, "The deletion starts with the merge. Remove the folder in a second pull request, once the status says that the cluster is deleted.")
}

// tally counts by kind, in the order of kinds.
func tally(counts map[topology.Kind]int, instances int) string {
	var parts []string
	for _, kind := range topology.Kinds() {
		if n := counts[kind]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, kind))
		}
	}
	return strings.Join(slices.Concat(parts, []string{fmt.Sprintf("%d instances", instances)}), ", ")
}
