// Package member replaces the etcd members of a control-plane node by giving them new volumes.
//
// See ADR 46. apply/controlplane decides when the node may be removed.
package member

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Operation replaces etcd members.
type Operation struct{ *scope.Scope }

// Handles reports whether the change replaces an etcd volume.
func (o Operation) Handles(c diff.Change) bool { return c.Member != nil }

// RunStep gives the etcd members of one control-plane node new, empty volumes (ADR 46). The step of the node's first
// volume does that for all of them:
//
//  1. The node is taken out of service, once etcd keeps its quorum without it.
//  2. Its group is set to zero, and its instance is terminated.
//  3. The volumes are retired (retagged, so that etcd-manager ignores them). Until then, a revert restores the old members.
//  4. New volumes are created, and the group, or the one that replaces it, launches an instance.
//
// After a crash before stage 3, the next plan has the same step. After stage 3, it has the remaining creations and changes.
func (o Operation) RunStep(ctx context.Context, s order.Step, out *step.Outcome) error {
	m := *s.Change.Member
	if err := o.checkRunningEtcdManagers(ctx, m.From.Ref()); err != nil {
		return err
	}
	volumes := o.Plan.ReplacedVolumes(m.From.Ref())
	removed := false
	result, err := o.ControlPlane.RemoveNode(ctx, m.From, func(ctx context.Context, removal controlplane.Removal) error {
		err := o.removeMembers(ctx, m.From, volumes, removal)
		removed = err == nil
		return err
	})
	out.Verdict = result.Verdict
	out.Acted = result.Acted
	if !removed {
		gateClosed := result.Verdict != nil && result.Verdict.Answer != quorum.Proceed
		if m.From.Min == 0 && gateClosed {
			// An earlier attempt left the group at zero. Start it again, because its members may be needed for quorum.
			out.Acted = true
			if startErr := o.startGroup(ctx, m.From, m.From.Subnets); startErr != nil {
				return startErr
			}
			return err
		}
		return err
	}
	if err := o.addMembers(ctx, m, volumes); err != nil {
		return err
	}
	return condition.Wait(condition.Of(condition.MemberRejoins, "from", m.From.Zones[0], "to", m.To.Zones[0]))
}

// checkRunningEtcdManagers returns an error if another control-plane node runs an etcd-manager that is too old for a member
// replacement. The plan cannot check this: a node that has not been rolled yet runs an older version than the one that its
// group's files in the state store now name.
func (o Operation) checkRunningEtcdManagers(ctx context.Context, leaving topology.Ref) error {
	for _, group := range topology.ControlPlaneGroups(o.Have) {
		for _, m := range topology.ActiveInstances(group.Ref(), o.Instances) {
			if group.Ref() == leaving || m.Template == group.Template {
				continue
			}
			running, err := o.Resources.Reader().ControlPlaneInstances(ctx)
			if err != nil {
				return err
			}
			if running[m.ID].Version == "" {
				return condition.Wait(resource.NotVisibleYet("instance " + m.ID))
			}
			files, err := o.Resources.BootFiles.Read(ctx, group.Name, running[m.ID].Version)
			if err != nil {
				return err
			}
			if refusal := diff.CheckEtcdManager(group.Tags[topology.TagGroup], files); refusal.Code != "" {
				return condition.Fail(refusal)
			}
		}
	}
	return nil
}

// removeMembers scales the group to zero, terminates its instances, and retires its etcd volumes.
func (o Operation) removeMembers(ctx context.Context, group topology.AutoScalingGroup, volumes []diff.Change, removal controlplane.Removal) error {
	if err := o.Nodes.WithoutDrain().SetDesiredToZero(ctx, group.Name); err != nil {
		return err
	}
	live, err := o.Resources.Groups.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	var ids []string
	for _, i := range live.Instances {
		ids = append(ids, i.ID)
		// In a zone that is down, this may fail for hours. terminateStale retries it in later reconciles.
		if err := o.terminateNow(ctx, group.Name, i); err != nil && !removal.Down {
			return err
		}
	}
	if err := removal.Confirm(ctx); err != nil {
		return err
	}
	for _, c := range volumes {
		old, _ := c.Have.(topology.Volume)
		id, err := resource.RequireID(o.Bindings, c.Ref)
		if err != nil {
			return err
		}
		reason := fmt.Sprintf("member %s was replaced by commit %.10s", old.Member, o.Config.Commit)
		if err := o.Resources.RetireVolume(ctx, id, old, reason, topology.Tags{topology.TagRetiredInstance: strings.Join(ids, " ")}); err != nil {
			return err
		}
	}
	return nil
}

// terminateNow terminates an instance without waiting for lifecycle hooks, because its etcd members would keep running during
// a hook.
func (o Operation) terminateNow(ctx context.Context, group string, i controlplane.GroupInstance) error {
	if group != "" && repair.IsActiveLifecycle(i.Lifecycle) {
		return o.Nodes.WithoutDrain().TerminateInGroup(ctx, i.ID)
	}
	return o.Nodes.WithoutDrain().Terminate(ctx, i.ID)
}

// addMembers creates the new volumes and starts the group. It does not leave that to the next plan, so that a pause or the end
// of a maintenance window cannot leave the control plane one node short.
func (o Operation) addMembers(ctx context.Context, m diff.MemberReplacement, volumes []diff.Change) error {
	for _, c := range volumes {
		if err := o.Resources.Create(ctx, c.Want); err != nil {
			return err
		}
	}
	if m.To.Name == m.From.Name {
		return o.startGroup(ctx, m.From, m.To.Subnets)
	}
	return o.Resources.Create(ctx, m.To)
}

// startGroup makes a group that was scaled to zero launch one instance in the given subnets. The group keeps its current
// launch template, which is known to work.
func (o Operation) startGroup(ctx context.Context, group topology.AutoScalingGroup, subnets []topology.Ref) error {
	var subnetIDs []string
	if !slices.Equal(subnets, group.Subnets) {
		for _, subnet := range subnets {
			id, err := resource.RequireID(o.Resources.IDs(), subnet)
			if err != nil {
				return err
			}
			subnetIDs = append(subnetIDs, id)
		}
	}
	return o.Resources.Groups.SetMinSize(o.withStalePermits(ctx, ""), group, 1, subnetIDs)
}

// withStalePermits returns a context that authorizes AWS calls to terminate an instance whose etcd members were replaced, but
// only while etcd has a majority without it. instance is empty for a call on its group, which needs no such check.
func (o Operation) withStalePermits(ctx context.Context, instance string) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		return o.ControlPlane.PermitStaleTermination(ctx, instance)
	})
}

// Run cleans up after replaced members: it disarms their etcd alarms, and terminates instances that AWS could not terminate
// earlier.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	status := o.ControlPlane.InitialStatus()
	if len(o.RetiredVolumes) == 0 || status == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.Timeout)
	defer cancel()
	report.Repairs = append(report.Repairs, o.ControlPlane.DisarmOrphanedAlarms(ctx, *status)...)
	for _, m := range o.Instances {
		stale := slices.ContainsFunc(o.RetiredVolumes, func(v topology.RetiredVolume) bool { return slices.Contains(strings.Fields(v.Instance), m.ID) })
		if stale && m.State != "shutting-down" {
			report.Repairs = append(report.Repairs, o.terminateStale(ctx, m))
		}
	}
	return false
}

// terminateStale terminates an instance whose etcd members were replaced. If AWS refuses, it reports a wait rather than a
// failure, because that is expected while a zone is down.
func (o Operation) terminateStale(ctx context.Context, m topology.Instance) controlplane.Repair {
	ctx = o.withStalePermits(ctx, m.ID)
	reason := condition.Of(condition.StaleInstance, "instance", m.ID, "zone", m.Zone)
	err := o.terminateNow(ctx, m.Group.Name, controlplane.GroupInstance{ID: m.ID, Lifecycle: m.Lifecycle})
	if err != nil {
		reason = reason.Suffix(": " + step.ReasonOf(err).String())
	}
	if _, wanted := o.Want.Get(m.Group); err != nil && wanted && repair.IsActiveLifecycle(m.Lifecycle) {
		// The group launches no replacement while the instance is its member. If detaching fails too, the next reconcile
		// retries.
		_ = o.Nodes.WithoutDrain().Detach(ctx, m.Group.Name, m.ID)
	}
	o.ControlPlane.MarkChanged()
	return controlplane.Repair{Advice: repair.Advice{Verb: repair.Wait, Instance: m.ID, Reason: reason}, Acted: err == nil}
}
