package planning

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// drainedGroups are the groups of nodes whose drains are rehearsed together, so that pods are listed only once.
type drainedGroups struct {
	names  []string
	groups []kube.NodeGroup
}

func (g *drainedGroups) add(name string, group kube.NodeGroup) {
	g.names = append(g.names, name)
	g.groups = append(g.groups, group)
}

// rehearseDrains does a dry run of draining the instances that the plan replaces, and warns about the pods that could not be
// evicted. If api is nil, it warns about that instead. It never fails the plan.
func (d *draft) rehearseDrains(ctx context.Context, api Kubernetes) {
	var unchecked []string
	var drained drainedGroups
	for _, change := range d.Plan.WithLaterRolls().Changes {
		group, isDrained := change.DrainedGroup()
		if !isDrained || group.InstanceRole() == topology.ControlPlane || group.InstanceRole() == topology.Bastion {
			continue
		}

		if api == nil {
			unchecked = append(unchecked, change.Ref.Name)
		} else if nodes := d.nodes.replacedBy(change); len(nodes) > 0 {
			drained.add(change.Ref.Name, kube.NodeGroup{Nodes: nodes, Settings: d.rollingSettings()[group.Ref()]})
		}
	}

	if len(unchecked) > 0 {
		consequence := "the process that applies this plan needs access, unless the Cluster has quorate.dev/cloud-only"
		if isCloudOnly(d.Cluster) {
			consequence = "without it they are terminated undrained"
		}
		d.warnf("no access to Kubernetes: whether the instances of %s can be drained is unknown, and %s; "+
			"give --keys-from-state or --kubeconfig", printable.List(unchecked), consequence)
	}

	d.rehearseGroups(ctx, api, drained)
}

// rehearseGroups simulates draining the groups, and warns of each obstacle. Those that no drain gets past are also Blockers.
func (d *draft) rehearseGroups(ctx context.Context, api Kubernetes, drained drainedGroups) {
	if len(drained.groups) == 0 {
		return
	}

	damaged := d.findDamagedInstances()
	for i := range drained.groups {
		drained.groups[i].Damaged = damaged
	}

	obstaclesByGroup, err := api.DryRunDrain(ctx, drained.groups)
	if err != nil {
		d.warnf("whether the instances of %s can be drained is unknown: %v", printable.List(drained.names), err)
		return
	}

	for i, obstacles := range obstaclesByGroup {
		forceAfter := drained.groups[i].Settings.ForceAfter
		for _, obstacle := range obstacles {
			if forceAfter > 0 {
				d.warnf("the nodes of %s may be drained by force after %s (quorate.dev/drain-force-after): %s",
					drained.names[i], printable.Duration(forceAfter), obstacle)
				continue
			}

			outlook := "would be blocked now"
			if obstacle.Permanent {
				outlook = "can never finish"
			}
			d.Blockers = append(d.Blockers, fmt.Sprintf("the rollout of %s %s: %s", drained.names[i], outlook, obstacle))
		}
	}
	d.Warnings = append(d.Warnings, d.Blockers...)
}

// findDamagedInstances returns [kube.NodeGroup.Damaged]: the instances of an unfinished rollout that the plan replaces again.
func (d *draft) findDamagedInstances() map[string]bool {
	in := d.Input(d.manifests)

	damaged := map[string]bool{}
	for _, change := range d.Plan.Changes {
		for _, old := range change.Old {
			damaged[old.ID] = old.Outdated && in.IsFromAttempt(old.Instance)
		}
	}
	return damaged
}

// forecastPlacement warns of pods that may fit on no node after the plan. It returns the volumes that certainly lose their last
// node.
func (d *draft) forecastPlacement(ctx context.Context, api Kubernetes) []rollout.StrandedClaim {
	forecast, ok := rollout.NewForecast(d.Plan, d.Cluster.Topology, d.State, d.nodes.ByInstance)
	if !ok {
		return nil
	}

	pods, err := api.Pods(ctx, "")
	if err != nil {
		d.warnf("whether all pods fit on the nodes that remain is unknown: %v", err)
		return nil
	}
	d.Warnings = append(d.Warnings, forecast.ListMisfits(pods)...)

	stranded := forecast.ListStrandedClaims(pods)
	if len(stranded) == 0 {
		return nil
	}

	// Only a volume that is bound to its zone cannot follow its pod.
	isZonal, err := api.ZonalClaims(ctx)
	if err != nil {
		volumes := printable.JoinFirst(stranded, 3, ", ")
		d.warnf("no worker remains in the zone of the volume %s, and whether it can move is unknown: %v", volumes, err)
		return nil
	}
	return slices.DeleteFunc(stranded, func(volume rollout.StrandedClaim) bool { return !isZonal[volume.Claim] })
}

// checkLostLabels warns of the workloads that select a label which the plan takes from a running node. It returns those that would be
// left without a node.
func (d *draft) checkLostLabels(ctx context.Context, api Kubernetes) (stranded []string) {
	const unknown = "whether workloads select a label that goes away is unknown"
	if !slices.ContainsFunc(d.Plan.Changes, diff.Change.ChangesNodeLabels) {
		return nil
	}
	if api == nil {
		d.warnf("no access to Kubernetes: %s; give --keys-from-state or --kubeconfig", unknown)
		return nil
	}

	pods, err := api.Pods(ctx, "")
	if err = cmp.Or(d.nodes.Err, err); err != nil {
		d.warnf("%s: %v", unknown, err)
		d.podsUnknown = true
		return nil
	}

	lost := rollout.FindLostLabels(d.Plan, d.nodes.ByInstance, pods)
	d.Warnings = append(d.Warnings, lost.Warnings...)
	return lost.Stranded
}

// confirmLostLabels makes the plan wait for a confirmation if its labels leave workloads without a node.
func (d *draft) confirmLostLabels(stranded []string) {
	if len(stranded) == 0 {
		return
	}

	workloads := condition.Long{Whole: printable.JoinFirst(stranded, 3, ", "), Short: path.Base(stranded[0])}
	request := d.Confirmations.RequestOnce(confirm.StrandPods, "leave "+workloads.Whole+" without a node", stranded...)

	if request.Confirmed {
		d.strandedWorkloads = stranded
	} else {
		d.stranded = condition.Of(condition.WorkloadsStranded, "workloads", workloads, "confirm", request.Value)
	}
}

// confirmStranded makes the plan wait for a confirmation if it leaves volumes without a node.
func (d *draft) confirmStranded(stranded []rollout.StrandedClaim) {
	if len(stranded) == 0 {
		return
	}

	var claims []string
	for _, volume := range stranded {
		claims = append(claims, volume.Claim)
	}
	volumes := condition.Long{Whole: "the volume " + printable.JoinFirst(stranded, 3, ", "), Short: stranded[0].Zone}

	request := d.Confirmations.RequestOnce(confirm.StrandVolumes, "leave "+volumes.Whole+" without a node", claims...)
	d.strandsDisk = request.Confirmed
	if !request.Confirmed {
		d.stranded = condition.Of(condition.VolumesStranded, "volumes", volumes, "confirm", request.Value)
	}
}
