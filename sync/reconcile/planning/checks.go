package planning

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Checks holds what the preflight and the dry runs of drains found before a plan started. They are not repeated while the plan is
// applied, because they send a dry run for each change and list all pods. The zero value has checked nothing.
type Checks struct {
	changes changeSet

	warnings, blockers []string
	overridden         []preflight.Finding
	stranded           []rollout.StrandedClaim
	deselected         []string
	surgeRoom          map[topology.Ref]int
}

// runChecks checks whether AWS would accept the plan's changes, and whether the pods on the nodes to be replaced could be
// evicted. It reuses the results of an earlier reconcile that covered the same changes.
func (p Planner) runChecks(ctx context.Context, planned *draft) error {
	changes := changesOf(planned.Planned)
	cache := planned.opts.Checks
	if cache != nil && cache.changes.containsAll(changes) {
		planned.reuseChecks(*cache)
		return nil
	}

	found, err := p.runPreflight(ctx, planned)
	if err != nil {
		return err
	}
	planned.Warnings = found.Warnings
	planned.surgeRoom = found.SurgeRoom
	planned.enforcePreflight(found.Problems)

	// The check of an upgrade includes the drains of all workers.
	if rehearsed := planned.checkUpgrade(ctx, p.OpenUpgradeAPI); !rehearsed {
		planned.rehearseDrains(ctx, p.Kubernetes)
	}
	deselected := planned.checkLostLabels(ctx, p.Kubernetes)
	planned.confirmLostLabels(deselected)
	stranded := planned.forecastPlacement(ctx, p.Kubernetes)
	planned.confirmStranded(stranded)

	// A refused plan is checked again, because its problems may go away.
	if cache != nil && len(planned.Plan.Forbidden()) == 0 && !planned.podsUnknown {
		*cache = Checks{
			changes:    changes,
			warnings:   slices.Clone(planned.Warnings),
			blockers:   planned.Blockers,
			overridden: found.Problems,
			stranded:   stranded,
			deselected: deselected,
			surgeRoom:  found.SurgeRoom,
		}
	}
	return nil
}

// reuseChecks applies earlier results to the plan. Their confirmations are requested again, because each plan has a ledger of its
// own.
func (d *draft) reuseChecks(earlier Checks) {
	if d.Plan.Empty() {
		return
	}

	d.enforcePreflight(earlier.overridden)
	d.Warnings = slices.Clone(earlier.warnings)
	d.Blockers = earlier.blockers
	d.confirmLostLabels(earlier.deselected)
	d.confirmStranded(earlier.stranded)
	d.surgeRoom = earlier.surgeRoom
}

// A changeSet identifies the changes of a plan and their fields. It only shrinks while the plan is being applied.
type changeSet map[string]bool

func changesOf(planned Planned) changeSet {
	set := changeSet{"to " + planned.Cluster.KubernetesVersion: true}
	for _, change := range planned.Plan.Changes {
		set[fmt.Sprint(change.Ref, change.Want == nil, change.Have == nil)] = true
		for _, field := range change.Fields {
			set[fmt.Sprint(change.Ref, " ", field.Path)] = true
		}
	}
	return set
}

func (s changeSet) containsAll(other changeSet) bool {
	for change := range other {
		if !s[change] {
			return false
		}
	}
	return true
}

// UpgradeAPI is the part of the Kubernetes API that the planner reads before a minor version upgrade; [kubeclient.PortForwarder]
// implements it.
type UpgradeAPI interface {
	Kubernetes
	ReadDeprecations(ctx context.Context, instances []string) kubeclient.Deprecations
}

// ErrNoKubernetes means that there are no credentials for the cluster's Kubernetes API.
var ErrNoKubernetes = errors.New("no access to Kubernetes; give --keys-from-state or --kubeconfig")

// upgradeCheckTimeout keeps an API server that hangs from delaying the plan.
const upgradeCheckTimeout = 30 * time.Second

// checkUpgrade warns about what a minor upgrade would break or wait for: removed APIs that are in use, and obstacles to draining
// any worker, including those that are replaced only at a later minor version of the upgrade. It reports whether the check ran
// and reached Kubernetes.
func (d *draft) checkUpgrade(ctx context.Context, open func(context.Context) (UpgradeAPI, error)) (reached bool) {
	if !d.minorUpgrade || d.Plan.Empty() {
		return false
	}
	wanted, _ := topology.MinorVersion(d.manifests.KubernetesVersion)

	limited, cancel := context.WithTimeout(ctx, upgradeCheckTimeout)
	defer cancel()

	api, err := open(limited)
	if err == nil {
		err = d.nodes.Err // the check also needs the nodes
	}
	if err != nil {
		d.warnf("whether APIs that Kubernetes 1.%d removes are in use, and whether disruption budgets would block the upgrade, "+
			"is unknown: %v", wanted, err)
		return false
	}

	var servers []string
	workers := map[topology.Ref][]kube.Node{}
	for _, instance := range d.State.Instances {
		if instance.IsGone() || instance.IsInWarmPool() {
			continue
		}

		node, hasJoined := d.nodes.ByInstance[instance.ID]
		switch group := instance.Owner(); {
		case instance.Role.ServesAPI():
			servers = append(servers, instance.ID)
		case instance.Role == topology.Worker && hasJoined && !group.IsZero():
			workers[group] = append(workers[group], node)
		}
	}

	deprecations := api.ReadDeprecations(limited, servers)
	d.Warnings = append(d.Warnings, describeRemovedAPIs(deprecations, wanted, len(servers))...)

	var drained drainedGroups
	byName := func(a, b topology.Ref) int { return cmp.Compare(a.Name, b.Name) }
	for _, group := range slices.SortedFunc(maps.Keys(workers), byName) {
		drained.add(group.Name, kube.NodeGroup{Nodes: workers[group], Settings: d.Cluster.Rolling[group]})
	}
	d.rehearseGroups(ctx, api, drained)
	return true
}

// describeRemovedAPIs returns a warning for each API in use that the wanted minor version no longer serves, and one more if some
// API servers could not be queried.
func describeRemovedAPIs(inUse kubeclient.Deprecations, wanted, servers int) (warnings []string) {
	for _, api := range inUse.APIs {
		if removed, known := topology.MinorVersion(api.RemovedRelease); known && removed <= wanted {
			warnings = append(warnings, fmt.Sprintf(
				"Kubernetes %s removes %s, which is still in use; migrate its clients first "+
					"(the API server's audit log marks their requests with k8s.io/deprecated)",
				api.RemovedRelease, api.Name,
			))
		}
	}

	if inUse.Err != nil {
		warnings = append(warnings, fmt.Sprintf(
			"whether APIs that Kubernetes 1.%d removes are in use is unknown for %d of %s: %v",
			wanted, servers-inUse.Servers, printable.Count(servers, "API server"), inUse.Err,
		))
	}
	return warnings
}
