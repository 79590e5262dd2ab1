package controlplane

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// PrepareIrreversible must be called before the state store is written. If the plan has an upgrade of Kubernetes or etcd that
// cannot be undone and has not begun, it returns an error unless the commit is known to be the newest.
//
// A new etcd version reaches the state store before the first node is replaced, so later plans no longer show the change. Each
// instance is therefore tagged with the etcd versions that it was launched for, which marks its replacement as irreversible.
func (r *Run) PrepareIrreversible(ctx context.Context) error {
	changesEtcd := slices.ContainsFunc(r.Plan.Changes, disruption.ChangesEtcdVersion)
	movesPin := func(c diff.Change) bool { return disruption.IsIrreversible(c) && c.ChangesTemplateVersion() }
	if !changesEtcd && !slices.ContainsFunc(r.Plan.Changes, movesPin) {
		return nil
	}
	if err := r.confirmCommit(ctx); err != nil || !changesEtcd {
		return err
	}
	s, err := r.initialStatus(ctx)
	for _, n := range s.Nodes {
		if err == nil && n.Instance != "" && s.facts.Instances[n.Instance].EtcdVersions == "" {
			err = r.Writer.TagInstance(ctx, n.Instance, topology.TagEtcdVersions, disruption.EtcdVersions(r.Have))
		}
	}
	return err
}

func (r *Run) confirmCommit(ctx context.Context) error {
	if r.ConfirmCommit == nil {
		return nil
	}
	return r.ConfirmCommit(ctx)
}

// initialStatus returns the control plane's status from before the plan's first step. If there is none, it observes the control
// plane now.
func (r *Run) initialStatus(ctx context.Context) (Status, error) {
	if r.seen != nil {
		return *r.seen, nil
	}
	return r.ObserveNow(ctx)
}

// isIrreversible reports whether the rollout of a group cannot be undone once it has launched an instance.
func (r *Run) isIrreversible(ctx context.Context, group topology.AutoScalingGroup) (bool, error) {
	c := r.Plan.Change(group.Ref())
	if irreversible := disruption.IsIrreversible(c) || c.OldTemplateCannotJoin(); irreversible || group.Role != topology.ControlPlane {
		return irreversible, nil
	}
	if slices.ContainsFunc(r.Plan.Changes, disruption.ChangesEtcdVersion) {
		return true, nil
	}
	s, err := r.initialStatus(ctx)
	launchedFor := s.facts.Instances[s.findNode(group.Ref()).Instance].EtcdVersions
	return launchedFor != "" && launchedFor != disruption.EtcdVersions(r.Want), err
}

// recordRollout tags a group whose rollout begins with the launch template version to roll back to, and with whether that is
// possible. pinned is the version that the group launches now. from is the existing value of the tag, which is set if an earlier
// rollout has not ended.
func (r *Run) recordRollout(ctx context.Context, group topology.AutoScalingGroup, pinned string, from repair.Mark) error {
	irreversible, err := r.isIrreversible(ctx, group)
	if err == nil && irreversible {
		err = r.confirmCommit(ctx)
	}
	if err != nil {
		return err
	}
	switch {
	case !from.IsSet(), from.Version == pinned && (irreversible || from.Irreversible): // the earlier rollout left nothing behind
		if err := r.Writer.ArchiveBootFiles(ctx, group.Ref(), pinned); err != nil {
			return err
		}
		from = repair.Mark{At: r.Now(), Version: pinned, Limit: r.Rolling[group.Ref()].ReadyWithin}
	case !irreversible || from.Irreversible:
		return nil
	}
	from.Irreversible = irreversible
	return r.Writer.Mark(ctx, group.Name, topology.TagRolledFrom, from)
}
