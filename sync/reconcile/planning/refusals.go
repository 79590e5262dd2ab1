package planning

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// refusedPlan returns the plan for manifests that kops rejects.
func refusedPlan(cluster desired.Cluster, refusal bootfiles.RefusalError) diff.Plan {
	plan := diff.Plan{Cluster: cluster.Name, Region: cluster.Region}
	refuseProblems(&plan, refusal.Problems)
	return plan
}

// refuseProblems adds one forbidden change for each position with a problem.
func refuseProblems(plan *diff.Plan, problems []desired.Problem) {
	// A plan has only one change per ref, so the problems at one position share a message.
	messages := map[string][]string{}
	for _, problem := range problems {
		position := fmt.Sprintf("%s:%d:%d", problem.File, problem.Line, problem.Column)
		message := problem.Message
		if problem.Path != "" {
			message = problem.Path + ": " + message
		}
		messages[position] = append(messages[position], message)

		ref := topology.Ref{Kind: topology.KindManifest, Name: position}
		plan.Refuse(ref, condition.Of(condition.ManifestRefused, "why", strings.Join(messages[position], "; ")))
	}
}

// checkTags refuses the new tags that one of their readers would refuse, and warns of those that the cluster already runs with.
func (d *draft) checkTags() {
	var refused []desired.Problem
	for _, problem := range d.Cluster.CheckTags(d.State.Topology) {
		if problem.Severity == desired.Error {
			refused = append(refused, problem)
		} else {
			d.Cluster.Warnings = append(slices.Clip(d.Cluster.Warnings), formatWarning(problem))
		}
	}
	refuseProblems(&d.Plan, refused)
}

// checkStop adds a warning if the plan scales the cluster to zero. It refuses to stop a group whose AMI is deregistered, because that
// could not be started again.
func (d *draft) checkStop(unlaunchable map[topology.Ref]condition.Condition) {
	if !d.Plan.Stops() {
		return
	}
	d.Cluster.Warnings = append(slices.Clip(d.Cluster.Warnings), condition.Of(condition.ClusterStops).String())

	for _, change := range slices.Clone(d.Plan.Changes) { // Refuse reorders the changes
		if why := unlaunchable[change.Ref]; why.IsSet() && change.Stops() && change.Has("max") {
			d.Plan.Refuse(change.Ref, why)
		}
	}
}

// refuseUpgrade refuses version changes and new etcd members if the control plane cannot be rolled, because the cluster is
// stopped or an API server's AMI is deregistered. Workers would otherwise be upgraded before the control plane.
func (d *draft) refuseUpgrade(unlaunchable map[topology.Ref]condition.Condition) {
	changesEtcd := slices.ContainsFunc(d.Plan.Changes, func(change diff.Change) bool {
		return disruption.ChangesEtcdVersion(change) || disruption.AddsEtcdMembers(change)
	})

	for _, want := range topology.Of[topology.AutoScalingGroup](d.Cluster.Topology) {
		have, exists := d.State.Topology.Get(want.Ref())
		if !exists || !want.Role.ServesAPI() {
			continue
		}

		changesKubernetes := !d.Plan.UpgradeStep.IsLast() || disruption.ChangesKubernetesVersion(diff.Change{Want: want, Have: have})
		if !changesEtcd && !changesKubernetes {
			continue
		}

		if why := unlaunchable[want.Ref()]; why.IsSet() {
			d.Plan.Refuse(want.Ref(), why)
		} else if d.Cluster.Policy.Stopped {
			d.Plan.Refuse(want.Ref(), condition.Of(condition.StoppedCannotChange))
		}
	}
}
