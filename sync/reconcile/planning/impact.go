package planning

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/zoneloss"
)

// estimateCost compares the monthly cost before and after the plan. It returns zero if the table has no prices.
func estimateCost(table prices.Table, planned Planned) prices.Comparison {
	if len(table.Regions) == 0 {
		return prices.Comparison{}
	}

	kept := listKeptRefs(planned.Plan)
	instances := listRestingInstances(planned.State, planned.State.Topology)
	return table.Compare(planned.Cluster.Region, targetTopology(planned), planned.State.Topology, kept, instances)
}

// listRestingInstances returns the instances that the groups among the resources have while nothing is at work: none of a surge, and a
// stand-in for each that is missing. Otherwise a new tag would cost a node's price for as long as a failed node is being replaced.
// Karpenter's instances are returned as they are.
func listRestingInstances(observed actual.State, resources topology.Topology) (resting []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		members := topology.ActiveInstances(group.Ref(), observed.Instances)
		slices.SortStableFunc(members, func(a, b topology.Instance) int { return a.Launched.Compare(b.Launched) })

		size := len(members)
		if _, isKnown := observed.Facts.Desired[group.Ref()]; isKnown {
			size = observed.SizeOf(group.Ref())
		}
		size = max(group.Min, min(group.Max, size))

		template, _ := topology.Find[topology.LaunchTemplate](resources, group.LaunchTemplate)
		for i := len(members); i < size; i++ {
			standIn := topology.Instance{ID: fmt.Sprint(group.Name, "/", i), Group: group.Ref(), InstanceType: template.InstanceType}
			if len(group.Zones) > 0 {
				standIn.Zone = group.Zones[i%len(group.Zones)]
			}
			members = append(members, standIn)
		}
		resting = append(resting, members[:size]...)
	}

	for _, instance := range observed.Instances {
		if !instance.Pool.IsZero() {
			resting = append(resting, instance)
		}
	}
	return resting
}

// targetTopology returns the topology that exists once the plan is applied.
func targetTopology(planned Planned) topology.Topology {
	if planned.Plan.IsTeardown() {
		return topology.Topology{}
	}

	// Scheduled actions may overrule the sizes in the manifests.
	target := planned.Cluster.Topology
	for _, group := range topology.Of[topology.AutoScalingGroup](target) {
		sized, found := planned.Plan.Change(group.Ref()).Want.(topology.AutoScalingGroup)
		if !found {
			sized, found = topology.Find[topology.AutoScalingGroup](planned.State.Topology, group.Ref())
		}
		if found {
			group.Min = sized.Min
			group.Max = sized.Max
			target = target.Swap(group.Ref(), group)
		}
	}
	return target
}

// listKeptRefs returns the resources that the plan leaves in place although the manifests do not ask for them.
func listKeptRefs(plan diff.Plan) []topology.Ref {
	var refs []topology.Ref
	for _, kept := range plan.Kept {
		if kept.Part == "" {
			refs = append(refs, kept.Ref)
		}
	}
	for _, unmanaged := range plan.Unmanaged {
		if unmanaged.Field == "" {
			refs = append(refs, unmanaged.Ref)
		}
	}
	return refs
}

// AssessZoneLoss returns the impact of losing each availability zone on the cluster as it is in AWS. It returns nil if the cluster
// has no etcd volumes yet.
func AssessZoneLoss(observed actual.State) []zoneloss.Impact {
	if len(topology.EtcdVolumes(observed.Topology)) == 0 {
		return nil
	}
	return zoneloss.Assess(observed.Topology, observed.Facts.Desired)
}

// warnOfZoneLoss returns a warning if the plan makes the cluster less resilient to the loss of a zone, and otherwise "".
func warnOfZoneLoss(planned Planned) string {
	plan := planned.Plan
	if plan.Empty() || plan.IsTeardown() || len(plan.Forbidden()) > 0 {
		return ""
	}

	// The changes are applied to the observed topology, so that resources which the plan keeps count both before and after.
	resources := maps.Collect(planned.State.Topology.All())
	for _, change := range plan.Changes {
		if change.Want == nil {
			delete(resources, change.Ref)
		} else {
			resources[change.Ref] = change.Want
		}
	}

	after, err := topology.New(slices.Collect(maps.Values(resources))...)
	if err != nil { // a kept resource refers to one that the plan deletes
		after = planned.Cluster.Topology
	}
	return zoneloss.Regressions(AssessZoneLoss(planned.State), zoneloss.Assess(after, planned.State.Facts.Desired))
}

// listFinalWarnings returns the warnings about a finished plan: what it weakens, what it leaves to Karpenter, and what it may have
// missed.
func listFinalWarnings(planned Planned, nodes nodeList) []string {
	var warnings []string
	if warning := warnOfZoneLoss(planned); warning != "" {
		warnings = append(warnings, warning)
	}

	if notice := planned.Plan.KarpenterNotice(); notice.IsSet() {
		warnings = append(warnings, notice.String())
	}
	if nodes.driftErr != nil {
		warnings = append(warnings, fmt.Sprintf("whether Karpenter has outdated nodes is unknown: %v", nodes.driftErr))
	}

	if stale := planned.StaleRead(); stale.IsSet() {
		warnings = append(warnings, stale.String()+", which Quorate has just created; this plan may be out of date")
	}
	if nodes.Err != nil {
		warnings = append(warnings,
			fmt.Sprintf("whether nodes ask to be replaced, and whether instances can be drained, is unknown: %v", nodes.Err))
	}
	return warnings
}
