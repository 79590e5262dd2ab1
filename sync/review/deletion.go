package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/topology"
)

// describeDeletion returns sentences that say what is deleted with a cluster, what is kept, and what an operator must remove.
func describeDeletion(planned planning.Planned) []string {
	deleted := map[topology.Kind]int{}
	for _, c := range planned.Plan.Changes {
		deleted[c.Ref.Kind]++
	}
	sentences := []string{fmt.Sprintf("The cluster will be deleted, with %s.", formatKindCounts(deleted, len(planned.Plan.Instances)))}

	var shared, blocking, leftovers []string
	for ref, resource := range planned.State.Topology.All() {
		if topology.OwnershipOf(resource) == topology.Shared {
			shared = append(shared, ref.String())
		}
	}
	for _, leftover := range planned.State.Leftovers {
		name := fmt.Sprintf("%s %s", leftover.Kind, leftover.ID)
		if leftover.BlocksDeletion {
			blocking = append(blocking, name)
		} else {
			leftovers = append(leftovers, name)
		}
	}

	for _, group := range []struct {
		title     string
		resources []string
	}{
		{"Shared, and kept", shared},
		{"Blocks the deletion; remove it yourself", blocking},
		{"Has the cluster's tag and is kept; remove it yourself", leftovers},
	} {
		if len(group.resources) > 0 {
			sentences = append(sentences, group.title+": "+printable.JoinFirst(group.resources, 10, ", ")+".")
		}
	}

	return append(sentences,
		"The deletion starts with the merge. Remove the folder in a second pull request, once the status says that the cluster is deleted.")
}

// formatKindCounts lists the number of resources of each kind, in the order of [topology.Kinds], and then the number of
// instances.
func formatKindCounts(counts map[topology.Kind]int, instances int) string {
	var parts []string
	for _, kind := range topology.Kinds() {
		if n := counts[kind]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, kind))
		}
	}
	return strings.Join(slices.Concat(parts, []string{fmt.Sprintf("%d instances", instances)}), ", ")
}
