package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// UpgradeAPI is the part of the Kubernetes API that the planner reads before a minor version upgrade; [kube.PortForwarder]
// implements it.
type UpgradeAPI interface {
	Kubernetes
	ReadDeprecations(ctx context.Context, instances []string) kube.Deprecations
}

// ErrNoKubernetes means that there are no credentials for the cluster's Kubernetes API.
var ErrNoKubernetes = errors.New("no access to Kubernetes; give --keys-from-state or --kubeconfig")

// upgradeCheckTimeout keeps an API server that hangs from delaying the plan.
const upgradeCheckTimeout = 30 * time.Second

// checkUpgrade warns about what a minor upgrade would break or wait for: removed APIs that are in use, and obstacles to draining
// any worker, including those that are replaced only at a later minor version of the upgrade. It reports whether the check ran
// and reached Kubernetes.
func (p Planner) checkUpgrade(ctx context.Context, c desired.Cluster, planned *draft, nodeInfo nodeList) (reached bool) {
	if !planned.minorUpgrade || planned.Plan.Empty() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, upgradeCheckTimeout)
	defer cancel()
	wanted, _ := topology.MinorVersion(c.KubernetesVersion)
	api, err := p.OpenUpgradeAPI(ctx)
	if err = cmp.Or(err, nodeInfo.err); err != nil {
		planned.Warnings = append(planned.Warnings, fmt.Sprintf(
			"whether APIs that Kubernetes 1.%d removes are in use, and whether disruption budgets would block the upgrade, is unknown: %v",
			wanted, err,
		))
		return false
	}

	var servers []string
	workers := map[string]kube.NodeGroup{}
	for _, instance := range planned.State.Instances {
		node, joined := nodeInfo.byInstance[instance.ID]
		switch {
		case instance.IsGone() || instance.IsInWarmPool():
		case instance.Role == topology.ControlPlane || instance.Role == topology.APIServer:
			servers = append(servers, instance.ID)
		case instance.Role == topology.Worker && joined && !instance.Owner().IsZero():
			group := instance.Owner()
			workers[group.Name] = kube.NodeGroup{Nodes: append(workers[group.Name].Nodes, node), Settings: planned.Cluster.Rolling[group]}
		}
	}

	names := slices.Sorted(maps.Keys(workers))
	var groups []kube.NodeGroup
	for _, name := range names {
		groups = append(groups, workers[name])
	}

	planned.Warnings = append(planned.Warnings, describeRemovedAPIs(api.ReadDeprecations(ctx, servers), wanted, len(servers))...)
	planned.rehearseGroups(ctx, api, names, groups)
	return true
}

// describeRemovedAPIs returns a warning for each API in use that the wanted minor version no longer serves, and one more if some
// API servers could not be queried.
func describeRemovedAPIs(d kube.Deprecations, wanted, servers int) (warnings []string) {
	for _, api := range d.APIs {
		if removed, known := topology.MinorVersion(api.RemovedRelease); known && removed <= wanted {
			warnings = append(warnings, fmt.Sprintf(
				"Kubernetes %s removes %s, which is still in use; migrate its clients first (the API server's audit log marks their requests with k8s.io/deprecated)",
				api.RemovedRelease, api.Name,
			))
		}
	}

	if d.Err != nil {
		warnings = append(warnings, fmt.Sprintf(
			"whether APIs that Kubernetes 1.%d removes are in use is unknown for %d of %s: %v",
			wanted, servers-d.Servers, printable.Count(servers, "API server"), d.Err,
		))
	}
	return warnings
}
