package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

// loadInventory returns the cluster's inventory: the list of resources that it owns, and that Quorate may therefore delete. A
// cluster that Quorate has not applied yet has no recorded inventory. It then owns what the manifests in its state store
// describe, because kops was last run with those.
func (p Planner) loadInventory(
	ctx context.Context, c desired.Cluster, have topology.Topology, recorded diff.Inventory,
) (diff.Inventory, error) {
	stored := manifestFiles(have)
	if len(recorded) > 0 || len(stored) == 0 || slices.Equal(stored, manifestFiles(c.Topology)) {
		return recorded, nil
	}

	var files []desired.File
	var inventory diff.Inventory
	for _, f := range stored {
		files = append(files, desired.File{Name: f.path, Data: []byte(f.content)})
		inventory = append(inventory, topology.StoreFile{Path: f.path}.Ref().String())
	}

	clusters, _ := desired.BuildWithStore(c.StateStore(), files, nil)
	if len(clusters) != 1 {
		return nil, nil // without proof of ownership, nothing is deleted
	}
	earlier, err := p.Kops.Sketch(ctx, clusters[0])
	if _, refused := errors.AsType[bootfiles.RefusalError](err); refused {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find out what the manifests in the state store own: %w", err)
	}
	return inventory.With(earlier.Topology, c.Policy.Lifecycles), nil
}

type manifestFile struct{ path, content string }

// manifestFiles returns the Cluster and InstanceGroup files of the topology's state store.
func manifestFiles(t topology.Topology) (files []manifestFile) {
	for _, f := range topology.Of[topology.StoreFile](t) {
		if f.Path == "config" || strings.HasPrefix(f.Path, "instancegroup/") {
			files = append(files, manifestFile{f.Path, f.Content})
		}
	}
	return files
}

// nextInventory returns the inventory to record before the plan is applied. It drops deleted resources only once the plan is
// empty, because a single AWS response may omit a resource that still has to be deleted.
func (p Planned) nextInventory() diff.Inventory {
	inventory := p.inventory
	if p.Plan.Empty() && !p.incomplete {
		inventory = inventory.Existing(p.State.Topology)
	}
	return inventory.With(p.Cluster.Topology, p.Cluster.Policy.Lifecycles)
}

// effectiveLifecycles returns the cluster's lifecycle overrides, plus Ignore for each kind that AWS did not allow Quorate to
// read.
func effectiveLifecycles(c desired.Cluster, facts actual.Facts) (overrides topology.LifecycleOverrides, warnings []string) {
	overrides = slices.Clone(c.Policy.Lifecycles)
	for _, kind := range facts.Unreadable {
		for _, task := range topology.TasksOf(kind) {
			if o := overrides.Find(task.Name, ""); o.Lifecycle == topology.WarnIfInsufficientAccess {
				warnings = append(warnings, fmt.Sprintf("AWS denies reading each %s, so it is assumed to be correct (%s)", kind, o))
			}
			overrides = append(overrides, topology.LifecycleOverride{Task: task.Name, Name: "*", Lifecycle: topology.Ignore})
		}
	}
	return overrides, warnings
}
