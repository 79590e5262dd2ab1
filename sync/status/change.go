package status

import (
	"cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Change is the part of a reconcile that goes into the history of rollouts.
type Change struct {
	// Render is nil if there is no plan, or if it is empty.
	Render func() render.Plan
	// AppliesPlan is set if the plan was applied.
	AppliesPlan bool
	// Maintenance is set if no new commit asked for the change. CorrectsDrift is set if it undoes a change made outside Git.
	Maintenance, CorrectsDrift bool
	// OnlyRemoves is set if instances are removed, and none of them is replaced.
	OnlyRemoves bool
	// Override is the confirmation ID with which a user overrode the rules in quorate.yaml, or empty.
	Override string
	// Waiting has the commits whose edits wait while the plan applies those of others, oldest first. The plan lacks their edits.
	Waiting []string
	// AdmittedDone is set if all edits but those of Waiting are applied and have passed their checks.
	AdmittedDone bool

	// Running has the IDs of the instances that are not terminated; nil if AWS was not observed.
	Running map[string]bool
	// Held is the number of outdated instances that stay because of drainAndTerminate: false.
	Held int
	// Quorums has the numbers of healthy etcd members that were observed, and those that remained after Quorate took a
	// control-plane node out of service.
	Quorums []health.Quorum
	// RolledBack names the Auto Scaling groups that returned to their previous launch template version.
	RolledBack []string
}

func (in Input) describeChange() Change {
	change := Change{
		AppliesPlan:   in.AppliesPlan,
		Maintenance:   in.Drift.Known,
		CorrectsDrift: in.Drift.Correcting,
		OnlyRemoves:   in.onlyRemovesInstances(),
		Override:      in.Override,
		Waiting:       in.Waiting,
		AdmittedDone:  in.AdmittedDone,
		Quorums:       in.listQuorums(),
	}

	if !in.hasFailure() && !in.Plan.Empty() {
		change.Render = in.Render
	}
	if !in.hasFailure() && in.State.Topology.Len() > 0 {
		change.Held = in.Plan.CountHeld()
		change.Running = map[string]bool{}
		for _, instance := range in.State.Instances {
			change.Running[instance.ID] = !instance.IsGone()
		}
	}

	for _, repair := range in.Report.Repairs {
		if repair.Reason.Is(condition.GroupStepsBack) && repair.Err == nil {
			change.RolledBack = append(change.RolledBack, repair.Group.Name)
		}
	}
	return change
}

// onlyRemovesInstances reports whether the plan removes instances, and replaces none of them, because their groups shrink.
func (in Input) onlyRemovesInstances() bool {
	surplus := 0
	removed := 0
	for _, c := range in.Plan.Changes {
		surplus += len(c.Surplus())
	}
	for _, stage := range in.Rollout.Stages {
		removed += len(stage.Instances)
	}
	return removed > 0 && surplus >= removed
}

// listQuorums returns counts of healthy etcd members: as observed for each etcd cluster, and as left after each removal of a
// control-plane node.
func (in Input) listQuorums() (all []health.Quorum) {
	isStoppedByRestore := in.RestoreRuns && in.Health.State == health.Down
	hasLostQuorum := in.Health.WorstFinding().Is(condition.QuorumLost, condition.QuorumInDoubt) && !in.Health.Expected
	if isStoppedByRestore || hasLostQuorum { // no member counts as healthy
		voters := len(topology.ControlPlaneGroups(in.State.Topology))
		return []health.Quorum{{Name: "main", Voters: voters, Majority: voters/2 + 1}}
	}

	seen := cmp.Or(in.Report.ControlPlane, &health.ControlPlane{})
	for _, verdict := range quorum.CheckAll(*seen) {
		// A probe that timed out says nothing of the members.
		hasNoLeader := seen.EtcdReport(verdict.Cluster).Leaderless && seen.HasLostQuorum()
		if !verdict.Reason.Is(condition.EtcdHealthUnknown) || hasNoLeader {
			all = append(all, health.Quorum{
				Name:     verdict.Cluster,
				Voters:   verdict.Margin.Voters,
				Healthy:  verdict.Margin.HealthyNow,
				Majority: verdict.Margin.Majority,
			})
		}
	}

	// A member can leave and return between two reconciles, so also take the count from the quorum check before each removal.
	for _, outcome := range in.Report.Outcomes {
		if verdict := outcome.Verdict; verdict != nil && verdict.Answer == quorum.Proceed && outcome.Acted {
			all = append(all, health.Quorum{
				Name:     verdict.Cluster,
				Voters:   verdict.Margin.Voters,
				Healthy:  verdict.Margin.HealthyAfter,
				Majority: verdict.Margin.Majority,
			})
		}
	}
	return all
}
