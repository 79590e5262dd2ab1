package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/topology"
)

// defaultReadyDuration is the estimated time for an instance to become ready if none has been measured. It is about half of what
// the alarms allow for a planned replacement.
const defaultReadyDuration = 5 * time.Minute

// describeRollout describes how the plan replaces instances, and estimates how long that takes. If the control plane was not
// observed, it assumes the etcd members that the manifests describe.
func describeRollout(planned Planned) render.Rollout {
	planned = planned.withAddonRolls()
	seen := planned.ControlPlane
	out := render.Rollout{UpgradeStep: planned.Plan.UpgradeStep}
	_, out.VolumesLost = topology.CountLostVolumes(planned.State.Topology, "main")
	voters := desiredVoters(planned.Cluster.Topology)
	if seen != nil {
		voters = observedVoters(*seen)
		out.QuorumLost = seen.HasLostQuorum()
	}

	// All times are in seconds from the start of the rollout.
	stepEnds := map[topology.Ref]int{}
	canaryEnds := map[topology.Role]int{}
	for _, step := range planned.Steps {
		elapsed := 0
		for _, ref := range step.After {
			elapsed = max(elapsed, stepEnds[ref])
		}

		if group, ok := step.Change.DrainedGroup(); ok && !planned.Cluster.Policy.Stopped {
			stage := planned.describeStage(step, group)
			if group.InstanceRole() == topology.ControlPlane && stage.Held == 0 {
				stage.Margins = voters.marginsWithout(group.Ref())
				stage.Now = describeGateVerdict(seen, group.Ref(), len(out.Stages) == 0)
				out.Members = voters.source
			}

			if canaryEnd, exists := canaryEnds[group.InstanceRole()]; !exists {
				canaryEnds[group.InstanceRole()] = elapsed + min(stage.SecondsPerInstance, stage.Seconds)
			} else {
				elapsed = max(elapsed, canaryEnd) // a group that rolls in parallel waits for the first group's first new node
			}
			out.Stages = append(out.Stages, stage)
			elapsed += stage.Seconds
		}

		stepEnds[step.Change.Ref] = elapsed
		out.Seconds = max(out.Seconds, elapsed)
	}
	return out
}

// describeStage describes the rolling update of one group. The caller adds its effect on etcd.
func (p Planned) describeStage(step order.Step, group topology.InstanceGroup) render.Stage {
	stage := render.Stage{
		Group:     group.Ref(),
		Role:      group.InstanceRole(),
		Zones:     listZones(group, step.Change.Old),
		Instances: []render.OutgoingInstance{},
		Order:     step.OrderReason,
		Gate:      describeGate(group),
	}

	stage.Held = len(p.Plan.Held[group.Ref()])
	for _, old := range step.Change.Old {
		if old.IsInWarmPool() {
			stage.Warm++
		} else {
			stage.Instances = append(stage.Instances, render.OutgoingInstance{ID: old.ID, Zone: old.Zone, Reason: old.Reason})
		}
	}
	slices.SortFunc(stage.Instances, func(a, b render.OutgoingInstance) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.ID, b.ID))
	})

	each, samples := medianReadyDuration(p.State.Instances, group.InstanceRole())
	limits := p.rollingSettings()[group.Ref()]
	stage.SecondsPerInstance = render.RoundToSeconds(each)
	stage.SampleSize = samples
	stage.ReadyWithin = render.RoundToSeconds(cmp.Or(limits.ReadyWithin, topology.DefaultReadyWithin))

	batches := len(stage.Instances)
	onlyHolds := stage.Held > 0 && len(stage.Instances) == 0
	if group.InstanceRole() != topology.ControlPlane && !onlyHolds {
		stage.Pace, batches = p.estimatePace(step.Change, limits, len(stage.Instances))
	}
	stage.Seconds = batches * stage.SecondsPerInstance
	return stage
}

// listZones returns the zones of an Auto Scaling group, or those in which a node pool has old instances.
func listZones(group topology.InstanceGroup, old []diff.OldInstance) (zones []string) {
	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok {
		return scalingGroup.Zones
	}

	for _, m := range old {
		zones = append(zones, m.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// medianReadyDuration returns the median time that instances of a role took to become ready, and the number of samples.
func medianReadyDuration(instances []topology.Instance, role topology.Role) (typical time.Duration, samples int) {
	var took []time.Duration
	for _, m := range instances {
		if m.Role == role && m.ReadyAfter > 0 {
			took = append(took, m.ReadyAfter)
		}
	}

	if len(took) == 0 {
		return defaultReadyDuration, 0
	}
	slices.Sort(took)
	return took[len(took)/2], len(took)
}

// estimatePace returns how many instances of a group are replaced at a time, and how many batches that takes.
func (p Planned) estimatePace(change diff.Change, limits topology.RollingUpdate, outdated int) (pace *render.Pace, batches int) {
	members := topology.ActiveInstances(change.Ref, p.State.Instances)
	hasUpdatedInstance := slices.ContainsFunc(members, func(instance topology.Instance) bool {
		return instance.InService() && !diff.ContainsInstance(change.Old, instance)
	})
	pace = &render.Pace{}
	pace.Surge, pace.Unavailable = limits.SurgeAndUnavailable(len(members))
	pace.Canary = !hasUpdatedInstance && outdated > 1
	if len(change.Surplus()) == outdated && outdated > 0 { // nothing is launched for them
		pace = &render.Pace{Unavailable: pace.Surge + pace.Unavailable}
	}

	rest := outdated
	if pace.Canary {
		batches = 1
		rest = outdated - 1
	}
	batchSize := pace.Surge + pace.Unavailable
	batches += (rest + batchSize - 1) / batchSize
	pace.Batches = batches
	return pace, batches
}

// describeGate returns the precondition for terminating an instance of the group, as text for the plan.
func describeGate(group topology.InstanceGroup) string {
	if group.InstanceRole() == topology.ControlPlane {
		return "every other control-plane node is ready, the members of etcd are healthy voters without it, and a snapshot is fresh"
	}
	return "every control-plane node is ready"
}

// describeGateVerdict says whether the group's control-plane node could be terminated now. It returns "" if the control plane was
// not observed, and for all stages but the first, which have to wait for earlier stages anyway.
func describeGateVerdict(seen *health.ControlPlane, group topology.Ref, first bool) string {
	if seen == nil || !first {
		return ""
	}
	verdict := quorum.CheckRemoval(*seen, group)
	if verdict.Answer == quorum.Proceed {
		return render.GateOpen
	}
	return fmt.Sprintf("%s: %s", verdict.Answer, verdict.Reason)
}

// A voter is a voting member of an etcd cluster, with the Auto Scaling group of its instance.
type voter struct {
	etcd    string
	group   topology.Ref
	healthy bool
}

// etcdVoters are the voters of all etcd clusters. source tells the user where the list comes from.
type etcdVoters struct {
	voters []voter
	source string
}

// observedVoters returns the voters that etcd reported. Learners are left out.
func observedVoters(seen health.ControlPlane) etcdVoters {
	all := etcdVoters{source: "members as etcd answered at " + seen.At.UTC().Format(time.TimeOnly) + " UTC"}
	for _, node := range seen.Nodes {
		for _, member := range node.Members {
			if !member.Learner {
				all.voters = append(all.voters, voter{member.Etcd, node.Group, member.Health == topology.MemberHealthy})
			}
		}
	}
	return all
}

// desiredVoters returns the members that the manifests describe, and assumes that all are healthy.
func desiredVoters(want topology.Topology) etcdVoters {
	all := etcdVoters{source: "members as the manifest wants them, all taken for healthy: etcd was not asked"}
	unattached := func(topology.Volume) topology.Ref { return topology.Ref{} }
	for group, volumes := range topology.EtcdVolumesByGroup(want, unattached) {
		for _, v := range volumes {
			all.voters = append(all.voters, voter{v.EtcdCluster, group, true})
		}
	}
	return all
}

// marginsWithout returns the number of healthy voters in each etcd cluster before, during and after the replacement of the
// group's control-plane node. It assumes that all other voters are healthy, because the rollout waits for that.
func (m etcdVoters) marginsWithout(group topology.Ref) []render.Margin {
	voters := map[string]int{}
	for _, v := range m.voters {
		voters[v.etcd]++
	}

	var out []render.Margin
	for _, v := range m.voters {
		if v.group != group {
			continue
		}
		n := voters[v.etcd]
		line := render.Margin{Etcd: v.etcd, Voters: n, Majority: n/2 + 1, Before: n, During: n - 1, After: n}
		if !v.healthy {
			line.Before--
		}
		out = append(out, line)
	}

	slices.SortFunc(out, func(a, b render.Margin) int { return cmp.Compare(a.Etcd, b.Etcd) })
	return out
}
