package restore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// planFence decides which instances and volumes must be replaced after the restore, and saves that list, the fence. It has the
// nodes whose etcd-manager could run the restore again, and the nodes and volumes of members that did not join. It runs once
// etcd-manager has deleted all restore commands, which it does after copying the last key. It records IDs, so that a replacement
// is never mistaken for its predecessor.
func (s *restorer) planFence(ctx context.Context) error {
	status, err := s.awaitQuorum(ctx)
	if err != nil {
		return err
	}
	for _, n := range status.Nodes {
		isHealthy := !slices.ContainsFunc(n.Members, func(m controlplane.Member) bool { return m.Health != quorum.Healthy })
		if n.Instance != "" && !isHealthy && s.Now().Sub(n.Launched) < deadZoneWait {
			return s.waitOrEscalate(condition.Of(condition.RestoreFencing, "what", "the node in "+n.Zone+" to join"), s.Stopped)
		}
	}
	fence := restore.Fence{At: s.Now(), Volumes: map[topology.Ref]string{}}
	var replaced []topology.Ref
	for _, b := range s.Backups {
		membership := restore.Membership{Members: s.Members(b.Etcd)}
		membership.Listed, membership.Healthy = status.MemberNames(b.Etcd)
		members, volumes := membership.Fence()
		for _, member := range members {
			replaced = append(replaced, status.GroupOf(b.Etcd, member))
		}
		for _, v := range volumes {
			if id, exists := s.Bindings.ID(v.Ref()); exists {
				fence.Volumes[v.Ref()] = id
			}
		}
	}
	instances, err := s.Resources.ListAPIServers(ctx)
	if err != nil {
		return err
	}
	for _, i := range instances {
		stays := slices.ContainsFunc(status.Nodes, func(n controlplane.Node) bool { return n.Instance == i.ID && !slices.Contains(replaced, n.Group) })
		if !stays && i.Role == topology.ControlPlane {
			fence.Instances = append(fence.Instances, i.ID)
		}
	}
	s.Fence = fence
	return s.SaveRestore(ctx, s.Restore)
}

// enforceFence retags the volumes in the fence so that etcd-manager ignores them, and terminates the instances in it. It returns
// nil once none of them runs. Their groups launch replacements, which find no restore command.
func (s *restorer) enforceFence(ctx context.Context) error {
	for _, v := range topology.EtcdVolumes(s.Have) { // volumes first, or a replacement instance would attach them
		if id := s.Fence.Volumes[v.Ref()]; id != "" && id == s.Bindings[v.Ref()] {
			if err := s.Resources.RetireVolume(ctx, id, v, "its member did not join during a restore", nil); err != nil {
				return err
			}
		}
	}
	instances, err := s.Resources.ListAPIServers(ctx)
	if err != nil {
		return err
	}
	instances = slices.DeleteFunc(instances, func(i topology.Instance) bool { return !slices.Contains(s.Fence.Instances, i.ID) })
	left, err := s.terminateAll(ctx, instances, s.Fence.At)
	if err != nil || len(left) == 0 {
		return err
	}
	return s.waitOrEscalate(condition.Of(condition.RestoreFencing, "what", "the termination of "+printable.JoinFirst(left, 3, ", ")), s.Fence.At)
}

// terminateAll terminates the instances, and returns the IDs of those that must still be waited for. An instance that is still
// shutting down deadZoneWait after since is left out: its zone is down, and it will never run again.
func (s *restorer) terminateAll(ctx context.Context, instances []topology.Instance, since time.Time) (pending []string, err error) {
	for _, i := range instances {
		if i.State != "shutting-down" {
			err = errors.Join(err, s.Nodes.WithoutDrain().Terminate(ctx, i.ID))
		} else if s.Now().Sub(since) > deadZoneWait {
			continue
		}
		pending = append(pending, i.ID)
	}
	return pending, err
}

// awaitQuorum observes the control plane, and returns a [*condition.WaitError] unless every restored etcd cluster has a
// healthy majority.
func (s *restorer) awaitQuorum(ctx context.Context) (controlplane.Status, error) {
	status, err := s.ControlPlane.Observe(ctx, s.Have)
	if err != nil {
		return status, err
	}
	for _, b := range s.Backups {
		listed, healthy := status.MemberNames(b.Etcd)
		hasMajority := len(listed) > 0 && 2*len(healthy) > len(listed)
		if !hasMajority {
			return status, s.waitOrEscalate(condition.Of(condition.RestoreNoQuorum, "etcd", b.Etcd), s.Stopped)
		}
	}
	return status, nil
}

// finishRestore replaces the nodes whose etcd-manager may still have the restore command cached, compares the restored data
// with the backup, and records the restore as finished.
func (s *restorer) finishRestore(ctx context.Context, out *step.Outcome) error {
	if s.Fence.At.IsZero() {
		if err := s.planFence(ctx); err != nil {
			return err
		}
	}
	if err := s.enforceFence(s.withPermits(ctx)); err != nil {
		return err
	}
	status, err := s.awaitQuorum(ctx)
	if err != nil {
		return err
	}
	restored, err := s.Config.FinishRestore(ctx, status.EtcdCluster("main"), s.Sample)
	if err != nil {
		return s.waitOrEscalate(condition.Of(condition.RestoreNoQuorum, "etcd", "main").Suffix(": "+err.Error()), s.Stopped)
	}
	s.Phase = restore.Finished
	s.Finished = s.Now()
	s.ClusterID = status.ClusterID("main")
	s.Revision = restored.Revision
	s.Mismatches = restored.Mismatches
	s.Sample = nil
	if err := s.SaveRestore(ctx, s.Restore); err != nil {
		return err
	}
	out.Reason = s.Describe()
	return nil
}
