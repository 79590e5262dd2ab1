package planning

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// loadInventory returns the cluster's inventory: the list of resources that it owns, and that Quorate may therefore delete. A
// cluster that Quorate has not applied yet has no recorded inventory. It then owns what the manifests in its state store
// describe, because kops was last run with those.
func loadInventory(
	ctx context.Context, kops Kops, cluster desired.Cluster, have topology.Topology, recorded diff.Inventory,
) (diff.Inventory, error) {
	stored := manifestFiles(have)
	if len(recorded) > 0 || len(stored) == 0 || slices.Equal(stored, manifestFiles(cluster.Topology)) {
		return recorded, nil
	}

	var files []desired.File
	var inventory diff.Inventory
	for _, file := range stored {
		files = append(files, desired.File{Name: file.path, Data: []byte(file.content)})
		inventory = append(inventory, topology.StoreFile{Path: file.path}.Ref().String())
	}

	clusters, _ := desired.BuildChecked(cluster.StateStore(), files, nil, nil)
	if len(clusters) != 1 {
		return nil, nil // without proof of ownership, nothing is deleted
	}

	earlier, err := kops.Sketch(ctx, clusters[0])
	if _, refused := errors.AsType[bootfiles.RefusalError](err); refused {
		return nil, nil // manifests that kops rejects prove nothing either
	}
	if err != nil {
		return nil, fmt.Errorf("find out what the manifests in the state store own: %w", err)
	}
	return inventory.With(earlier.Topology, cluster.Policy.Lifecycles), nil
}

type manifestFile struct{ path, content string }

// manifestFiles returns the Cluster and InstanceGroup files of the topology's state store.
func manifestFiles(resources topology.Topology) (files []manifestFile) {
	for _, file := range topology.Of[topology.StoreFile](resources) {
		if file.Path == "config" || strings.HasPrefix(file.Path, "instancegroup/") {
			files = append(files, manifestFile{path: file.Path, content: file.Content})
		}
	}
	return files
}

// nextInventory returns the inventory to record before the plan is applied. It drops what is deleted or handed over only once
// the plan is empty, because a single AWS response may omit a resource that still has to be deleted.
func nextInventory(planned Planned) diff.Inventory {
	inventory := planned.inventory
	if planned.Plan.Empty() && !planned.incomplete {
		inventory = inventory.Existing(planned.State.Topology).WithoutHandedOver(planned.Plan)
	}

	// The cluster's own topology has adopted reported drift, and with it whatever others have added to those resources.
	return inventory.With(planned.Comparison.Want, planned.Cluster.Policy.Lifecycles)
}

// effectiveLifecycles returns the cluster's lifecycle overrides, plus Ignore for each kind that AWS did not allow Quorate to
// read.
func effectiveLifecycles(cluster desired.Cluster, facts actual.Facts) (overrides topology.LifecycleOverrides, warnings []string) {
	overrides = slices.Clone(cluster.Policy.Lifecycles)
	for _, kind := range facts.Unreadable {
		for _, task := range topology.TasksOf(kind) {
			if given := overrides.Find(task.Name, ""); given.Lifecycle == topology.WarnIfInsufficientAccess {
				warnings = append(warnings, fmt.Sprintf("AWS denies reading each %s, so it is assumed to be correct (%s)", kind, given))
			}

			overrides = append(overrides, topology.LifecycleOverride{Task: task.Name, Name: "*", Lifecycle: topology.Ignore})
		}
	}
	return overrides, warnings
}
