package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// withStepPermits returns a context that issues permits, the authorizations for AWS calls that can remove capacity, after the
// safety check that suits the change. Steps of other kinds get none. Terminating an instance always needs a separate permit, from
// the code that chose the instance.
func (o *Operation) withStepPermits(ctx context.Context, c diff.Change) context.Context {
	group, onGroup := o.groupChangedBy(c)
	switch {
	case onGroup && group.Role == topology.ControlPlane && o.Plan.Change(group.Ref()).Effect == diff.Delete:
		return disruption.WithPermits(ctx, o.permitControlPlaneGroupDeletion)
	case onGroup && group.Role == topology.ControlPlane:
		return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
			return o.ControlPlane.PermitChange(ctx, group.Ref(), describeChange(c))
		})
	case c.Effect == diff.Delete, c.Effect == diff.Replace:
		return o.WithPermits(ctx, disruption.Teardown, disruption.Start)
	case onGroup:
		// A change that would make Auto Scaling terminate workers at once is planned as a roll; see diff/surplus.go and diff/spread.go.
		return o.Nodes.WithPermits(ctx, disruption.Start, time.Now)
	case c.Ref.Kind == topology.KindLoadBalancer, c.Ref.Kind == topology.KindClassicELB: // they can lose a listener or a subnet
		return o.WithPermits(ctx, disruption.Teardown, disruption.Start)
	}
	return awsapi.WithoutPermit(ctx)
}

// permitControlPlaneGroupDeletion issues a permit once every desired control-plane node is ready. By then no etcd member is
// left on the group that is deleted.
func (o *Operation) permitControlPlaneGroupDeletion(ctx context.Context) (*disruption.Permit, error) {
	status, err := o.ControlPlane.ObserveNow(ctx)
	if err != nil {
		return nil, err
	}
	if missing := status.NotReadyConditions(o.Now()); len(missing) > 0 {
		return nil, condition.Wait(missing[0])
	}
	return o.Config.CheckPause.Issue(ctx, disruption.Teardown, disruption.Start, time.Now())
}

// groupChangedBy returns the Auto Scaling group that the change is about, or that its resource is attached to.
func (o *Operation) groupChangedBy(c diff.Change) (topology.AutoScalingGroup, bool) {
	resource := cmp.Or(c.Want, c.Have)
	if group, ok := resource.(topology.AutoScalingGroup); ok || resource == nil {
		return group, ok
	}
	for _, ref := range topology.Dependencies(resource) {
		for _, t := range []topology.Topology{o.Want, o.Have} {
			if group, ok := topology.Find[topology.AutoScalingGroup](t, ref); ok {
				return group, true
			}
		}
	}
	return topology.AutoScalingGroup{}, false
}

// describeChange returns the changed fields of a group, separated by commas. For any other change it returns the resource's
// name.
func describeChange(c diff.Change) string {
	if c.Ref.Kind != topology.KindAutoScalingGroup || len(c.Fields) == 0 {
		return c.Ref.String()
	}
	var paths []string
	for _, f := range c.Fields {
		paths = append(paths, f.Path)
	}
	return strings.Join(paths, ", ")
}

// checkEtcdChange blocks changes to the state store and the etcd volumes while the control plane cannot take new members or a
// new version, or while the commit of an upgrade that cannot be undone is not known to be the newest. Once those changes are
// written, the commit can no longer be reverted.
func (o *Operation) checkEtcdChange(ctx context.Context, c diff.Change) error {
	mayAffectEtcd := c.Ref.Kind == topology.KindStoreFile || c.Ref.Kind == topology.KindVolume
	if !mayAffectEtcd || !o.HasControlPlane() {
		return nil
	}
	o.etcdChange.Do(func() {
		o.etcdChangeErr = o.checkVersionChange()
		if o.etcdChangeErr == nil && slices.ContainsFunc(o.Plan.Changes, disruption.AddsEtcdMembers) {
			o.etcdChangeErr = o.ControlPlane.CheckGrowth(ctx)
		}
		if o.etcdChangeErr == nil {
			o.etcdChangeErr = o.ControlPlane.PrepareIrreversible(ctx)
		}
	})
	return o.etcdChangeErr
}

// checkVersionChange returns a [*condition.WaitError] if the plan upgrades a control plane that has several empty groups. The
// quorum check would block the upgrade of each of them until the others have an instance.
func (o *Operation) checkVersionChange() error {
	var empty []string
	upgrades := slices.ContainsFunc(o.Plan.Changes, disruption.ChangesEtcdVersion)
	for _, group := range topology.ControlPlaneGroups(o.Have) {
		if len(topology.ActiveInstances(group.Ref(), o.Instances)) == 0 {
			empty = append(empty, group.Name)
			upgrades = upgrades || disruption.ChangesKubernetesVersion(o.Plan.Change(group.Ref()))
		}
	}
	if !upgrades || len(empty) < 2 {
		return nil
	}
	return &condition.WaitError{Reason: condition.Of(condition.UpgradeGated, "groups", strings.Join(empty, ", ")), Idle: true}
}
