package controlplane

import (
	"cmp"
	"context"
	"fmt"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// SnapshotBeforeStop returns nil once every etcd cluster has a recent, completed EBS snapshot. Until then it starts the missing
// ones, and returns a [*condition.WaitError].
func (r *Run) SnapshotBeforeStop(ctx context.Context) error {
	s, err := r.ObserveNow(ctx)
	if err != nil {
		return err
	}
	all, err := r.Writer.Backups(ctx, s.etcdNamesByVolumeID())
	if err != nil {
		return err
	}
	var waits []condition.Condition
	for _, etcd := range s.Etcd {
		b := all.Summarize(etcd.Name, r.Now(), cmp.Or(s.rolling[s.Nodes[0].Group].SnapshotMaxAge, topology.DefaultSnapshotMaxAge))
		switch {
		case b.Fresh:
		case b.Pending == "" && b.NoSourceReason != "":
			waits = append(waits, condition.Of(condition.SnapshotImpossible, "etcd", b.Etcd, "why", b.NoSourceReason))
		default:
			if b.Pending == "" {
				if err := r.startSnapshots(ctx, s, all, etcd.Name); err != nil {
					return fmt.Errorf("snapshot etcd %s: %w", etcd.Name, err)
				}
			}
			waits = append(waits, condition.Of(condition.WaitingForSnapshot, "what", "etcd "+b.Etcd+", before the control plane stops", "progress", cmp.Or(b.Pending, "just started")))
		}
	}
	if len(waits) == 0 {
		return nil
	}
	return condition.Wait(waits[0])
}

// startSnapshots snapshots the volume of one healthy voter, and prunes old snapshots. Without a healthy voter it is unknown
// which member has the newest data, so it snapshots all volumes of the etcd cluster and prunes nothing.
func (r *Run) startSnapshots(ctx context.Context, s Status, all Backups, etcd string) error {
	if from, found := s.findSnapshotSource(etcd, Node{}); found {
		if err := r.Writer.BackUp(ctx, from, s.facts.Volumes[from.Volume]); err != nil {
			return err
		}
		return r.Writer.Prune(ctx, all, etcd)
	}
	for _, n := range s.Nodes {
		for _, m := range n.Members {
			if volume := s.facts.Volumes[m.Volume]; m.Etcd == etcd && volume.ID != "" {
				if err := r.Writer.BackUp(ctx, m, volume); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
