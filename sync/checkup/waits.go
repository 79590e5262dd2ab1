package checkup

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// listWaits returns what a reconcile would wait for, apart from repairs: first what is down, then what is in progress, then
// what has not started.
func (f Facts) listWaits() []condition.Condition {
	if f.Restoring.Code != "" { // during a restore, the control plane is down on purpose
		return append([]condition.Condition{f.Restoring}, f.leaseWaits()...)
	}
	if f.Plan.IsTeardown() { // the health of a cluster that is being deleted does not matter
		return slices.Concat(f.leaseWaits(), f.deletionWaits(), f.pendingChangeWaits())
	}
	return slices.Concat(f.leaseWaits(), f.controlPlaneWaits(), f.listDrainWaits(), f.workerWaits(), f.rolloutWaits(), f.upgradeWaits(), f.pendingChangeWaits())
}

// leaseWaits returns a condition if the cluster's lease, the lock that a process needs to change it, cannot be read. No process
// can take the lease then, so nothing can change.
func (f Facts) leaseWaits() []condition.Condition {
	if f.LeaseHolder.Unknown == "" {
		return nil
	}
	return []condition.Condition{condition.Of(condition.LeaseUnreadable, "why", f.LeaseHolder.Unknown)}
}

// deletionWaits returns a condition for each resource outside Quorate's control that blocks the deletion of the cluster.
func (f Facts) deletionWaits() (all []condition.Condition) {
	for _, l := range f.State.Leftovers {
		if l.BlocksDeletion && !f.Plan.Empty() {
			all = append(all, condition.Of(condition.DeletionBlocked, "leftovers", string(l.Kind)+" "+l.ID+": "+l.Reason, "then", "the deletion can finish"))
		}
	}
	return all
}

// observedAdvice returns the repair advice (the next repair action for each group), except for groups that could not be observed.
// Those are reported once, for the whole control plane.
func (f Facts) observedAdvice() []repair.Advice {
	return slices.DeleteFunc(slices.Clone(f.ControlPlane.Value.Advice), func(a repair.Advice) bool { return a.Reason.IsUnobservable() })
}

// hasAdvice reports whether the repair advice already covers the group.
func (f Facts) hasAdvice(group topology.Ref) bool {
	return slices.ContainsFunc(f.observedAdvice(), func(a repair.Advice) bool { return a.Group == group })
}

// controlPlaneWaits returns a condition for each control-plane node that is not ready and has no repair advice. Nodes that
// could not be observed share one condition.
func (f Facts) controlPlaneWaits() []condition.Condition {
	if len(topology.ControlPlaneGroups(f.State.Topology)) == 0 {
		return nil
	}
	if f.ControlPlane.Unknown != "" {
		return []condition.Condition{condition.Of(condition.ControlPlaneNoAnswer, "why", f.ControlPlane.Unknown)}
	}
	var all []condition.Condition
	for _, n := range f.ControlPlane.Value.Status.Nodes {
		switch {
		case n.Ready() || !f.existsInAWS(n.Group) || f.hasAdvice(n.Group): // a group that does not exist yet is reported as a pending change
		case !n.IsUnobservable():
			all = append(all, f.describeRecovery(n).WithSubject(n.Group))
		case !slices.ContainsFunc(all, condition.Condition.IsUnobservable):
			all = append(all, condition.Of(condition.ControlPlaneNoAnswer, "why", n.NotReady[0]))
		}
	}
	return all
}

// describeRecovery returns the condition of a control-plane node that is not ready: it is being replaced, has no instance, is
// still starting, or is stuck.
func (f Facts) describeRecovery(n controlplane.Node) condition.Condition {
	limit := f.Cluster.Rolling[n.Group].RecoveryLimit()
	missing := condition.Join(n.NotReady)
	recovers := condition.Of(condition.ControlPlaneRecovers, "zone", n.Zone, "since", "", "missing", missing)
	switch {
	case !n.Leaving.IsZero():
		return recovers.WithSince(n.Leaving)
	case n.Instance == "":
		return condition.Of(condition.ControlPlaneVacant, "zone", n.Zone, "missing", missing).WithSince(n.Launched)
	case f.At.Before(n.Launched.Add(limit)):
		return recovers.WithPeriod(n.Launched, n.Launched.Add(limit))
	}
	return condition.Of(condition.ControlPlaneStuck, "zone", n.Zone, "missing", missing, "instance", n.Instance, "limit", limit).WithSince(n.Launched)
}

func (f Facts) existsInAWS(ref topology.Ref) bool {
	_, exists := f.State.Topology.Get(ref)
	return exists
}

// workerWaits returns a condition for each worker group with fewer instances in service than its minimum.
func (f Facts) workerWaits() []condition.Condition {
	var all []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if g.Role == topology.ControlPlane || !f.existsInAWS(g.Ref()) || f.hasAdvice(g.Ref()) {
			continue
		}
		inService := 0
		newest := time.Time{}
		for _, m := range f.State.Instances {
			switch {
			case m.Group != g.Ref() || m.IsInWarmPool():
			case m.InService():
				inService++
			case m.Launched.After(newest):
				newest = m.Launched
			}
		}
		if inService >= g.Min {
			continue
		}
		c := condition.Of(condition.GroupShort, "group", g.Name, "count", inService, "least", g.Min).WithSince(newest)
		if limit := f.Cluster.Rolling[g.Ref()].RecoveryLimit(); !newest.IsZero() && f.At.Before(newest.Add(limit)) {
			c = c.WithPeriod(newest, newest.Add(limit))
		}
		all = append(all, c.WithSubject(g.Ref()))
	}
	return all
}

// upgradeWaits returns a condition that names the version being rolled out now, if the manifests ask for an upgrade across
// several Kubernetes minor versions.
func (f Facts) upgradeWaits() []condition.Condition {
	if f.Plan.UpgradeStep == nil {
		return nil
	}
	return []condition.Condition{condition.Of(condition.UpgradeSteps, "step", f.Plan.UpgradeStep)}
}

// rolloutWaits returns the progress of the rollout, and whether etcd would keep its quorum without the next control-plane node.
// It returns nothing for a rollout that has halted after a health failure, because another condition describes that.
func (f Facts) rolloutWaits() []condition.Condition {
	if f.Halted {
		return nil
	}
	var all []condition.Condition
	for _, part := range []struct {
		what           string
		isControlPlane bool
	}{{"control plane", true}, {"workers", false}} {
		done, total := f.countUpdatedInstances(part.isControlPlane)
		if done == total {
			continue
		}
		gate := ""
		refusal := condition.Condition{}
		if part.isControlPlane {
			gate, refusal = f.describeGate()
		}
		c := condition.Of(condition.RollProgress, "what", part.what, "done", done, "total", total, "gate", gate)
		if refusal.Code != "" { // waiting will not help, and the refusal says who must act
			c = refusal.Prefix(c.String())
		}
		all = append(all, c)
	}
	return all
}

// countUpdatedInstances counts the up-to-date instances and all instances, either of the control plane or of all other groups.
func (f Facts) countUpdatedInstances(controlPlane bool) (done, total int) {
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if (g.Role == topology.ControlPlane) != controlPlane || !f.existsInAWS(g.Ref()) {
			continue
		}
		change := f.Plan.Change(g.Ref())
		members := 0
		for _, m := range topology.ActiveInstances(g.Ref(), f.State.Instances) {
			members++
			if !slices.ContainsFunc(change.Old, func(o diff.OldInstance) bool { return o.ID == m.ID }) {
				done++
			}
		}
		if change.Effect == diff.Roll {
			total += max(members, g.Min)
		} else {
			total += members // missing instances of a group that is not rolling are reported separately
		}
	}
	return done, total
}

// describeGate says whether etcd can spare the control-plane node that the plan replaces next, as a suffix for a message. If it
// cannot, and waiting will not help, the reason is returned as refusal and is not part of the text.
func (f Facts) describeGate() (text string, refusal condition.Condition) {
	next := slices.IndexFunc(f.Steps, func(s order.Step) bool { return s.Zone != "" && len(s.Change.Old) > 0 })
	if next < 0 || f.ControlPlane.Unknown != "" {
		return "", refusal
	}
	verdict := f.ControlPlane.Value.Status.CheckRemoval(f.Steps[next].Change.Ref)
	zone := f.Steps[next].Zone
	switch verdict.Answer {
	case quorum.Proceed:
		return "; it is safe to replace " + zone, refusal
	case quorum.Refuse:
		return "; cannot replace " + zone + ": ", verdict.Reason
	case quorum.Wait:
	}
	return fmt.Sprintf("; cannot replace %s yet: %s", zone, verdict.Reason), refusal
}

// describeSteps summarizes the pending steps, except for rollouts that a halt blocks. It returns "" if there are none.
func (f Facts) describeSteps() string {
	steps := f.Steps
	if f.Halted {
		steps = slices.DeleteFunc(slices.Clone(steps), func(s order.Step) bool { return s.Change.Effect == diff.Roll })
	}
	switch len(steps) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 change is to be made: %s", steps[0].Change.Ref)
	}
	return fmt.Sprintf("%d changes are to be made, first %s", len(steps), steps[0].Change.Ref)
}

// pendingChangeWaits returns a condition that says which process will apply the pending changes. It returns nil if no process
// will, or if the changes wait for a pause to end or for a user's confirmation.
func (f Facts) pendingChangeWaits() []condition.Condition {
	switch changes := f.describeSteps(); {
	case changes == "", f.Cluster.Policy.Paused != "", f.Unconfirmed.Code != "":
	case f.LeaseHolder.Value.Text != "":
		return []condition.Condition{condition.Of(condition.ChangesAtWork, "changes", changes, "holder", f.LeaseHolder.Value.Text)}
	case f.Service.Running:
		return []condition.Condition{condition.Of(condition.ChangesToCome, "changes", changes)}
	}
	return nil
}
