package review

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// maxListedResources limits the resources that one sentence names.
const maxListedResources = 10

// describeDeletion returns sentences that say what is deleted with a cluster, what is kept, and what an operator must remove.
func describeDeletion(planned planning.Planned) []string {
	deleted := map[topology.Kind]int{}
	for _, c := range planned.Plan.Changes {
		deleted[c.Ref.Kind]++
	}
	counts := formatKindCounts(deleted, len(planned.Plan.Instances))
	sentences := []string{"The cluster will be deleted, with " + counts + "."}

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

	addList := func(title string, resources []string) {
		if len(resources) > 0 {
			sentences = append(sentences, title+": "+printable.JoinFirst(resources, maxListedResources, ", ")+".")
		}
	}
	addList("Shared resources are kept", shared)
	addList("Remove these yourself, because they block the deletion", blocking)
	addList("These have the cluster's tag but are not deleted, so remove them yourself", leftovers)

	return append(sentences, "The deletion starts with the merge. "+
		"Remove the folder in a second pull request, once the status says that the cluster is deleted.")
}

// formatKindCounts lists the number of resources of each kind, in the order of [topology.Kinds], and then the number of
// instances.
func formatKindCounts(counts map[topology.Kind]int, instances int) string {
	var parts []string
	for _, kind := range topology.Kinds() {
		if n := counts[kind]; n > 0 {
			parts = append(parts, render.CountResources(n, kind))
		}
	}

	parts = append(parts, printable.Count(instances, "instance"))
	return strings.Join(parts, ", ")
}
