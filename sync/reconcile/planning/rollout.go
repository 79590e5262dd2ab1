package planning

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/topology"
)

// defaultReadyDuration is the estimated time for an instance to become ready if none has been measured. It is about half of what
// the alarms allow for a planned replacement.
const defaultReadyDuration = 5 * time.Minute

// describeRollout describes how the plan replaces instances, and estimates how long that takes. If the control plane was not
// observed, it assumes the etcd members that the manifests describe.
func describeRollout(planned Planned) render.Rollout {
	planned = planned.withLaterRolls()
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
	shared := estimateSharedPace(planned)
	for _, step := range planned.Steps {
		elapsed := findStart(step, stepEnds)

		group, isDrained := step.Change.DrainedGroup()
		if !isDrained || planned.Cluster.Policy.Stopped {
			stepEnds[step.Change.Ref] = elapsed
			continue
		}

		role := group.InstanceRole()
		stage := describeStage(planned, step, group)
		if role == topology.ControlPlane && stage.Held == 0 {
			hasNode := len(topology.ActiveInstances(group.Ref(), planned.State.Instances)) > 0
			if keepsNode := hasNode && len(step.Change.Old) == 0; !keepsNode {
				stage.Margins = voters.marginsWithout(group.Ref())
				out.Members = voters.source
			}

			// Later stages have to wait for the first one anyway. A dead node does not wait for the gate.
			if seen != nil && len(out.Stages) == 0 && !planned.replacesDeadNode {
				stage.Now = describeGateVerdict(planned.Plan, *seen, group.Ref())
			}
		}

		forecast, isForecast := shared[group.Ref()]
		if isForecast && stage.Pace != nil {
			forecast.pace.Canary = stage.Pace.Canary
			stage.Pace, stage.Seconds = &forecast.pace, forecast.seconds
		}
		out.Stages = append(out.Stages, stage)

		// A group that rolls in parallel waits for the first group's first new node. The time of a shared pace includes that.
		if canaryEnd, exists := canaryEnds[role]; exists && !planned.Plan.SharesPace(step.Change) {
			elapsed = max(elapsed, canaryEnd)
		} else if !exists {
			canaryEnds[role] = elapsed + min(stage.SecondsPerInstance, stage.Seconds)
		}

		elapsed += stage.Seconds
		stepEnds[step.Change.Ref] = elapsed
		out.Seconds = max(out.Seconds, elapsed)
	}
	return out
}

// findStart returns when the last of the steps that a step waits for has ended.
func findStart(step order.Step, stepEnds map[topology.Ref]int) (seconds int) {
	for _, ref := range step.After {
		seconds = max(seconds, stepEnds[ref])
	}
	return seconds
}

// describeStage describes the rolling update of one group. The caller adds its effect on etcd.
func describeStage(planned Planned, step order.Step, group topology.InstanceGroup) render.Stage {
	stage := render.Stage{
		Group:     group.Ref(),
		Role:      group.InstanceRole(),
		Zones:     listZones(group, step.Change.Old),
		Instances: []render.OutgoingInstance{},
		Order:     step.OrderReason,
		Gate:      describeGate(group),
	}

	stage.Held = len(planned.Plan.Held[group.Ref()])
	for _, old := range step.Change.Old {
		if old.IsInWarmPool() {
			stage.Warm++
			continue
		}

		stage.Instances = append(stage.Instances, render.OutgoingInstance{
			ID:     old.ID,
			Zone:   old.Zone,
			Reason: old.Reason,
		})
	}
	slices.SortFunc(stage.Instances, func(a, b render.OutgoingInstance) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.ID, b.ID))
	})

	each, samples := medianReadyDuration(planned.State.Instances, planned.Nodes, group.InstanceRole())
	if isBehindBalancers(group) {
		each += balancerOverhead
	}

	limits := planned.rollingSettings()[group.Ref()]
	stage.SecondsPerInstance = render.RoundToSeconds(each)
	stage.SampleSize = samples
	stage.ReadyWithin = render.RoundToSeconds(cmp.Or(limits.ReadyWithin, topology.DefaultReadyWithin))

	stage.Added = planned.Input(planned.Cluster).CountOutdatedGrowth(group.Ref())
	outdated := len(stage.Instances) + stage.Added

	batches := outdated
	onlyHolds := stage.Held > 0 && len(stage.Instances) == 0
	if group.InstanceRole() != topology.ControlPlane && !onlyHolds {
		stage.Pace = estimatePace(step.Change, planned.State.Instances, limits, outdated)
		batches = stage.Pace.Batches
	}
	stage.Seconds = batches * stage.SecondsPerInstance
	return stage
}

// A sharedStage is the pace and the time of a group whose manifests set no pace.
type sharedStage struct {
	pace    render.Pace
	seconds int
}

// estimateSharedPace returns those of each such group, unless it rolls alone and one instance at a time.
func estimateSharedPace(planned Planned) map[topology.Ref]sharedStage {
	// With quorate.dev/parallel-groups, each is estimated by itself.
	var together []diff.Change
	stages := map[topology.Ref]sharedStage{}
	for _, step := range planned.Steps {
		change := step.Change
		switch {
		case len(change.Old) == 0, len(change.Surplus()) > 0, !planned.Plan.SlowStarts[change.Ref]:
			continue
		case planned.Plan.SharesPace(change):
			together = append(together, change)
		default:
			maps.Copy(stages, estimateTogether(planned, []diff.Change{change}))
		}
	}

	maps.Copy(stages, estimateTogether(planned, together))
	return stages
}

// estimateTogether gives each of the groups the same time, and the peak and the cost of all.
func estimateTogether(planned Planned, changes []diff.Change) map[topology.Ref]sharedStage {
	if len(changes) == 0 {
		return nil
	}

	each, _ := medianReadyDuration(planned.State.Instances, planned.Nodes, topology.Worker)
	in := planned.Input(planned.Cluster)

	var outlooks []pace.Outlook
	for _, change := range changes {
		group, _ := change.Want.(topology.AutoScalingGroup)
		outlook := pace.Outlook{
			Size: max(planned.State.SizeOf(change.Ref), group.Min),
			Old:  len(slices.DeleteFunc(slices.Clone(change.Old), diff.OldInstance.IsInWarmPool)) + in.CountOutdatedGrowth(change.Ref),
			Room: planned.surgeRoom[change.Ref],
			Each: each,
		}
		if isBehindBalancers(group) {
			outlook.Each += balancerOverhead
			outlook.Deregistration = deregistrationDelay
		}
		outlooks = append(outlooks, outlook)
	}

	forecast := pace.Estimate(outlooks)
	all := render.Pace{SlowStart: true, Groups: len(changes), Drains: forecast.Drains, Batches: forecast.Batches}
	isPriced := true
	for i, change := range changes {
		group, _ := change.Want.(topology.AutoScalingGroup)
		template, _ := topology.Find[topology.LaunchTemplate](planned.Cluster.Topology, group.LaunchTemplate)
		price := planned.prices.Hourly[template.InstanceType]

		all.Surge += forecast.Surges[i]
		all.HourlyCost += float64(forecast.Surges[i]) * price
		isPriced = isPriced && price > 0
	}

	// The sum of some prices would pass for that of all.
	all.HourlyCost, all.Currency = math.Ceil(all.HourlyCost*100)/100, planned.prices.Currency
	if !isPriced {
		all.HourlyCost, all.Currency = 0, ""
	}
	if all.Surge <= 1 && len(changes) == 1 {
		return nil
	}

	stages := map[topology.Ref]sharedStage{}
	for _, change := range changes {
		stages[change.Ref] = sharedStage{pace: all, seconds: render.RoundToSeconds(forecast.Took)}
	}
	return stages
}

// listZones returns the zones of an Auto Scaling group, or those in which a node pool has old instances.
func listZones(group topology.InstanceGroup, old []diff.OldInstance) (zones []string) {
	if scalingGroup, ok := group.(topology.AutoScalingGroup); ok {
		return scalingGroup.Zones
	}

	for _, instance := range old {
		zones = append(zones, instance.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// medianReadyDuration returns the median time that instances of a role took to become ready, and the number of samples.
func medianReadyDuration(instances []topology.Instance, nodes actual.Nodes, role topology.Role) (typical time.Duration, samples int) {
	var took []time.Duration
	for _, instance := range instances {
		if instance.Role != role {
			continue
		}
		if sample := cmp.Or(instance.ReadyAfter, timeWorker(instance, nodes)); sample > 0 {
			took = append(took, sample)
		}
	}

	if len(took) == 0 {
		return defaultReadyDuration, 0
	}
	slices.Sort(took)
	return took[len(took)/2], len(took)
}

// workerOverhead is what a batch of workers takes besides their boot: the drain, and the validation of the new nodes. It is from
// make bench ONLY=large.
const workerOverhead = 75 * time.Second

// balancerOverhead is what a load balancer adds to each batch, with AWS's defaults for a target group: five health checks, 30 seconds
// apart. The deregistration delay of 300 seconds passes while the next batch boots.
const balancerOverhead = 150 * time.Second

// deregistrationDelay is that default. At the cluster's pace it is paid once.
const deregistrationDelay = 300 * time.Second

// isBehindBalancers reports whether the manifests attach a group of workers to a load balancer. Those of Services are not known.
func isBehindBalancers(group topology.InstanceGroup) bool {
	scalingGroup, ok := group.(topology.AutoScalingGroup)
	return ok && scalingGroup.Role == topology.Worker && len(scalingGroup.Balancers()) > 0
}

// usualPodsPerNode is the density of the scalability tests of Kubernetes.
const usualPodsPerNode = 30

// timeWorker returns how long the replacement of a worker takes if it boots as this one did, or zero if that is unknown.
func timeWorker(instance topology.Instance, nodes actual.Nodes) time.Duration {
	node := nodes.ByInstance[instance.ID]
	if instance.Role != topology.Worker || !node.Ready {
		return 0
	}

	// A node that became Ready much later has failed in between, or has waited in a warm pool.
	boot := node.Since.Sub(instance.Launched)
	if boot <= 0 || boot > topology.DefaultReadyWithin {
		return 0
	}

	// In a large cluster, the drain and the validation each end one rest later.
	return boot + workerOverhead + 2*rollout.RestAfter(len(nodes.ByInstance)*usualPodsPerNode)
}

// estimatePace returns how many instances of a group are replaced at a time, and how many batches that takes.
func estimatePace(change diff.Change, instances []topology.Instance, limits topology.RollingUpdate, outdated int) *render.Pace {
	members := topology.ActiveInstances(change.Ref, instances)
	hasUpdatedInstance := slices.ContainsFunc(members, func(instance topology.Instance) bool {
		return instance.InService() && !diff.ContainsInstance(change.Old, instance)
	})

	surge, unavailable := limits.SurgeAndUnavailable(len(members))
	batchSize := surge + unavailable
	pace := &render.Pace{
		Surge:       surge,
		Unavailable: unavailable,
		Canary:      !hasUpdatedInstance && outdated > 1,
	}

	// Nothing is launched for instances that are only surplus.
	if outdated > 0 && len(change.Surplus()) == outdated {
		pace = &render.Pace{Unavailable: batchSize}
	}

	rest := outdated
	if pace.Canary {
		pace.Batches = 1
		rest--
	}
	pace.Batches += (rest + batchSize - 1) / batchSize // rounded up
	return pace
}

// describeGate returns the precondition for terminating an instance of the group, as text for the plan.
func describeGate(group topology.InstanceGroup) string {
	if group.InstanceRole() == topology.ControlPlane {
		return "every other control-plane node is ready, the members of etcd are healthy voters without it, and a snapshot is fresh"
	}
	return "every control-plane node is ready"
}

// describeGateVerdict says whether the group's control-plane node could be terminated now. It returns "" if the only other
// nodes that are not ready are those whose groups the plan creates first.
func describeGateVerdict(plan diff.Plan, seen health.ControlPlane, group topology.Ref) string {
	isCreated := func(node health.Node) bool { return plan.Change(node.Group).Effect == diff.Create }
	if slices.ContainsFunc(seen.Nodes, isCreated) {
		seen.Nodes = slices.DeleteFunc(slices.Clone(seen.Nodes), isCreated)
		if _, isUnready := seen.FindUnreadyNode(group); !isUnready {
			return ""
		}
	}

	verdict := quorum.CheckRemoval(seen, group)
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
				all.voters = append(all.voters, voter{
					etcd:    member.Etcd,
					group:   node.Group,
					healthy: member.Health == topology.MemberHealthy,
				})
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
		for _, volume := range volumes {
			all.voters = append(all.voters, voter{etcd: volume.EtcdCluster, group: group, healthy: true})
		}
	}
	return all
}

// marginsWithout returns the number of healthy voters in each etcd cluster before, during and after the replacement of the
// group's control-plane node. It assumes that all other voters are healthy, because the rollout waits for that.
func (all etcdVoters) marginsWithout(group topology.Ref) []render.Margin {
	voters := map[string]int{}
	for _, member := range all.voters {
		voters[member.etcd]++
	}

	var margins []render.Margin
	for _, member := range all.voters {
		if member.group != group {
			continue
		}

		n := voters[member.etcd]
		margin := render.Margin{
			Etcd:     member.etcd,
			Voters:   n,
			Majority: n/2 + 1,
			Before:   n,
			During:   n - 1,
			After:    n,
		}
		if !member.healthy {
			margin.Before--
		}
		margins = append(margins, margin)
	}

	slices.SortFunc(margins, func(a, b render.Margin) int { return cmp.Compare(a.Etcd, b.Etcd) })
	return margins
}

// CountGrowth returns how many workers the plan adds to groups that also get a new launch template. If a window or a freeze holds the
// commit back, they launch with the old one.
func (p Planned) CountGrowth() (count int) {
	in := p.Input(p.Cluster)
	for _, change := range p.Plan.Changes {
		count += in.CountGrowth(change.Ref) - in.CountOutdatedGrowth(change.Ref)
	}
	return count
}
