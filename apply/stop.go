package apply

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// IsScaledToZero reports whether a cluster has a control plane, all its groups have maxSize 0, and none of its instances runs.
func IsScaledToZero(have topology.Topology, instances []topology.Instance) bool {
	groups := topology.ControlPlaneGroups(have)
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g topology.AutoScalingGroup) bool {
		return g.Max > 0 || len(topology.Members(g.Ref(), instances)) > 0
	})
}

// isStopped reports that the cluster is down because manifests asked for it. If a user scaled it to zero, it is broken.
func (r *run) isStopped() bool { return r.in.Stopped && IsScaledToZero(r.in.Have, r.in.Instances) }

// stop is shared by the steps of one run that take groups to zero, so that they all get the same answers.
type stop struct {
	*run
	admit, snapshot func() error
	cordon          func() (map[string]kube.Node, error)
}

// runStopped is [Applier.Run] for a cluster that stops, is stopped, or starts. Nothing has to be healthy then. A start
// needs no code of its own: empty groups get their size without the gate; see [run.applyEarly].
func (r *run) runStopped(ctx context.Context, in Input) Report {
	report := Report{Repairs: slices.Concat(r.liftHalts(ctx), r.reboot(ctx))}
	isAtZero := func(g topology.AutoScalingGroup) bool { return g.Max == 0 }
	switch {
	case !slices.ContainsFunc(topology.ControlPlaneGroups(in.Have), isAtZero):
		r.control.Plan = diff.Plan{} // no instance rolls, and the control plane is repaired for as long as it is needed
		if repairs, err := r.control.Repair(ctx); err == nil {
			report.Repairs, report.Status = append(report.Repairs, repairs...), r.control.Seen()
			report.Etcd = report.Status.Quorum()
		}
	case r.proceeds() && !slices.ContainsFunc(topology.ControlPlaneGroups(in.Want), isAtZero):
		r.validate(ctx, true) // a start is validated as a new cluster is
	}
	if !in.Plan.Empty() {
		report.Paused = in.Paused
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*stepLimit)
	defer cancel()
	s := &stop{run: r}
	s.admit = sync.OnceValue(func() error { return s.checkAllowed(limited) })
	s.snapshot = sync.OnceValue(func() error { return s.snapshotEtcd(limited) })
	s.cordon = sync.OnceValues(func() (map[string]kube.Node, error) { return s.cordonWorkers(limited) })
	r.stop = s
	report.Outcomes = r.steps(ctx, in.Steps)
	return report
}

// checkAllowed checks the manifests once more, because it stands in for the quorum gate.
func (s *stop) checkAllowed(ctx context.Context) error {
	groups := topology.ControlPlaneGroups(s.in.Want)
	if !s.proceeds() || len(groups) == 0 || slices.ContainsFunc(groups, func(g topology.AutoScalingGroup) bool { return g.Max > 0 || !s.in.Rolling[g.Ref()].AllowDowntime }) {
		return errors.New("a cluster stops only if all its control-plane groups are to be at zero, with quorate.dev/allow-downtime")
	}
	if err := s.applier.checkPause.Allow(ctx, disruption.Start); err != nil || !s.hasAPI() {
		return err
	}
	karpenter := slices.DeleteFunc(slices.Clone(s.in.Instances), func(m topology.Instance) bool { return m.NodePool == "" || m.Gone() })
	if len(karpenter) > 0 {
		return waitIdle(condition.Of(condition.StopKarpenterNodes, "count", len(karpenter)))
	}
	if s.in.ConfirmCommit == nil {
		return nil
	}
	return s.in.ConfirmCommit(ctx)
}

// hasAPI reports whether a control-plane instance runs.
func (s *stop) hasAPI() bool {
	return slices.ContainsFunc(s.in.Instances, func(m topology.Instance) bool { return m.Role == topology.ControlPlane && !m.Gone() })
}

// snapshotEtcd also checks the pause for the last time: the control-plane groups then stop together.
func (s *stop) snapshotEtcd(ctx context.Context) error {
	if s.hasAPI() {
		if err := s.control.SnapshotBeforeStop(ctx); err != nil {
			return err
		}
	}
	return s.applier.checkPause.Allow(ctx, disruption.Start)
}

// stopGroup takes one group a step towards zero. It always waits: only a later plan can show that the instances are gone.
func (s *stop) stopGroup(ctx context.Context, group topology.AutoScalingGroup, out *Outcome) error {
	if err := s.admit(); err != nil {
		return err
	}
	out.Acted = true
	var err error
	if isWorker(group.Role) {
		err = s.drainGroup(ctx, group.Ref())
	} else {
		err = s.snapshot()
	}
	if err != nil {
		return err
	}
	ctx = disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return s.applier.checkPause.Issue(ctx, disruption.Stop, disruption.Finish, time.Now())
	})
	if err := s.scaleToZero(ctx, group); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.InstancesEnding, "instances", "the group's instances").Prefix("stopping: "))
}

func isWorker(role topology.Role) bool {
	return role != topology.ControlPlane && role != topology.APIServer && role != topology.Bastion
}

// workersOf lists the running workers of a group that stops.
func (s *stop) workersOf(group topology.Ref) []topology.Instance {
	return slices.DeleteFunc(slices.Clone(s.in.Instances), func(m topology.Instance) bool {
		return m.Group != group && m.Detached != group || !isWorker(m.Role) || m.Gone() || m.Warm()
	})
}

// cordonWorkers cordons all of them before any is drained, so that no pod starts on another one only to be deleted again.
func (s *stop) cordonWorkers(ctx context.Context) (map[string]kube.Node, error) {
	nodes, err := s.applier.nodes.Nodes(ctx)
	if err != nil {
		return nil, waitIdle(condition.Of(condition.StopCannotDrain, "why", err))
	}
	for _, c := range s.in.Plan.Changes {
		for _, m := range s.workersOf(c.Ref) {
			if node, known := nodes[m.ID]; known && c.Stops() {
				if err := s.applier.nodes.Cordon(ctx, node); err != nil {
					return nil, err
				}
			}
		}
	}
	return nodes, nil
}

// drainGroup deletes pods with their grace period, and does not evict them: with no node left to go to, no
// PodDisruptionBudget could ever be met. A pod that does not end is waited for until quorate.dev/ready-within.
func (s *stop) drainGroup(ctx context.Context, group topology.Ref) error {
	workers := s.workersOf(group)
	if s.applier.nodes == nil || len(workers) == 0 || !s.hasAPI() {
		return nil
	}
	nodes, err := s.cordon()
	if err != nil {
		return err
	}
	var waits []condition.Condition
	for _, m := range workers {
		node, known := nodes[m.ID]
		if overdue := !node.Draining.IsZero() && s.now().Sub(node.Draining) > s.in.Rolling[group].RecoveryLimit(); !known || overdue {
			continue
		}
		progress, err := s.applier.nodes.Drain(ctx, node, topology.RollingUpdate{Unmanaged: true, ForceAfter: time.Nanosecond})
		if err != nil {
			return err
		}
		if !progress.Empty() {
			waits = append(waits, condition.Of(condition.InstanceDraining, "instance", m.ID, "zone", m.Zone, "left", progress.Sentence()))
		}
	}
	if len(waits) > 0 {
		return condition.Wait(waits[0].Prefix("stopping: "))
	}
	return nil
}

// scaleToZero lowers the group's bounds and its desired capacity, and terminates what Auto Scaling would leave running.
func (s *stop) scaleToZero(ctx context.Context, group topology.AutoScalingGroup) error {
	groups := s.applier.groups
	live, err := groups.live(ctx, group)
	if err != nil {
		return err
	}
	want, _ := topology.Find[topology.AutoScalingGroup](s.in.Want, group.Ref())
	if most := min(aws.ToInt32(live.MaxSize), int32(want.Max)); aws.ToInt32(live.MinSize)+aws.ToInt32(live.DesiredCapacity) > 0 || most < aws.ToInt32(live.MaxSize) {
		_, err := groups.api.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: &group.Name, MinSize: aws.Int32(0), MaxSize: &most, DesiredCapacity: aws.Int32(0),
		})
		return settling(err, groupBusy)
	}
	for _, i := range live.Instances {
		err = errors.Join(err, s.finishInstance(ctx, group, i))
	}
	for _, m := range s.in.Instances {
		if m.Detached == group.Ref() && m.State != "shutting-down" {
			err = errors.Join(err, groups.end(ctx, m.ID))
		}
	}
	return err
}

// finishInstance acts on an instance of a group whose desired capacity is zero.
func (s *stop) finishInstance(ctx context.Context, group topology.AutoScalingGroup, i asgtypes.Instance) (err error) {
	id, groups := aws.ToString(i.InstanceId), s.applier.groups
	spared := aws.ToBool(i.ProtectedFromScaleIn) || slices.Contains(group.SuspendedProcesses, "Terminate")
	if i.LifecycleState == asgtypes.LifecycleStateStandby || i.LifecycleState == asgtypes.LifecycleStateInService && spared {
		return groups.Terminate(ctx, id)
	}
	// The termination handler that would answer these hooks stops with the cluster.
	for _, h := range topology.Of[topology.LifecycleHook](s.in.Have) {
		if i.LifecycleState == asgtypes.LifecycleStateTerminatingWait && h.Group == group.Ref() && h.Transition == topology.Terminating && h.Ownership == topology.Owned {
			err = errors.Join(err, groups.CompleteHook(ctx, group.Name, h.Name, id))
		}
	}
	return err
}
