package scope

import (
	"context"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/topology"
)

// newControlPlane builds the object that observes, repairs and replaces control-plane nodes during this reconcile. In the
// read-only [Advise] mode, it gets no clients that can write.
func (s *Scope) newControlPlane() *controlplane.Run {
	run := &controlplane.Run{
		Observer: controlplane.Observer{
			Cluster: s.Config.Cluster, Reader: s.Resources.Reader(), Etcd: s.Config.Etcd, Nodes: s.Config.Nodes, Rolling: s.Rolling, Now: s.Config.Now,
		},
		Input: controlplane.Input{
			Plan: s.Plan, Want: s.Want, Have: s.Have, Marks: s.Marks, Planned: s.Status, Digest: s.Digest, Paused: s.Paused,
			ConfirmCommit: s.ConfirmCommit, Policy: s.Maintenance, EndedHalts: s.EndedHalts, Confirmations: s.Confirmations,
		},
		CheckPause: s.Config.CheckPause,
		Validator:  s.Health,
		CheckImage: s.Resources.CheckImage,
	}
	if s.mode != Advise {
		r := s.Resources
		run.Writer = writer{s, r.Groups, r.Instances, r.Snapshots, r.BootFiles}
		run.Remover = s.Nodes.ControlPlane()
		run.Leadership = s.Config.Etcd
		run.Maintainer, _ = s.Config.Etcd.(controlplane.Maintainer)
		run.SuspendValidation = s.Health.Suspend
	}
	return run
}

// writer implements [controlplane.Writer].
type writer struct {
	scope *Scope
	resource.Groups
	resource.Instances
	resource.Snapshots
	resource.BootFiles
}

func (w writer) ArchiveBootFiles(ctx context.Context, group topology.Ref, version string) error {
	return w.Archive(ctx, w.scope.Plan.Change(group).Have, version)
}

func (w writer) UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	return w.scope.UpdateGroup(ctx, group)
}
