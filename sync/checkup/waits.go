package checkup

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// listWaits is what a reconcile would wait for, apart from repairs: first what is down, then what is in progress, then what is
// only to be done.
func (f Facts) listWaits() []condition.Condition {
	if f.Restoring.Code != "" { // all that is down is down on purpose
		return append([]condition.Condition{f.Restoring}, f.unheld()...)
	}
	if f.Plan.EndsCluster() { // it goes, however it is
		return slices.Concat(f.unheld(), f.inTheWay(), f.changesToCome())
	}
	return slices.Concat(f.unheld(), f.controlPlaneWaits(), f.listDrainWaits(), f.workers(), f.rolls(), f.upgradeSteps(), f.changesToCome())
}

// unheld reports that nothing can change, because no process can take the lease.
func (f Facts) unheld() []condition.Condition {
	if f.Holder.Unknown == "" {
		return nil
	}
	return []condition.Condition{condition.Of(condition.LeaseUnseen, "why", f.Holder.Unknown)}
}

// inTheWay are the resources of others that block the deletion of the cluster.
func (f Facts) inTheWay() (all []condition.Condition) {
	for _, l := range f.State.Leftovers {
		if l.InTheWay && !f.Plan.Empty() {
			all = append(all, condition.Of(condition.LeftoversInTheWay, "leftovers", string(l.Kind)+" "+l.ID+": "+l.Reason, "then", "the deletion can finish"))
		}
	}
	return all
}

// advice is what is known to be wrong with groups. What could not be observed is told once, for the whole control plane.
func (f Facts) advice() []repair.Advice {
	return slices.DeleteFunc(slices.Clone(f.Control.Value.Advice), func(a repair.Advice) bool { return a.Reason.Unseen() })
}

// told reports that something was said of the group already.
func (f Facts) told(group topology.Ref) bool {
	return slices.ContainsFunc(f.advice(), func(a repair.Advice) bool { return a.Group == group })
}

// controlPlaneWaits are the zones whose instance has not recovered and only needs time, and that some could not be observed.
func (f Facts) controlPlaneWaits() []condition.Condition {
	if len(topology.ControlPlaneGroups(f.State.Topology)) == 0 {
		return nil
	}
	if f.Control.Unknown != "" {
		return []condition.Condition{condition.Of(condition.ControlPlaneNoAnswer, "why", f.Control.Unknown)}
	}
	var all []condition.Condition
	for _, n := range f.Control.Value.Status.Nodes {
		switch {
		case n.Ready() || !f.there(n.Group) || f.told(n.Group): // one that is not there yet is a step to come
		case !n.Unseen():
			all = append(all, f.recovering(n).On(n.Group))
		case !slices.ContainsFunc(all, condition.Condition.Unseen):
			all = append(all, condition.Of(condition.ControlPlaneNoAnswer, "why", n.NotReady[0]))
		}
	}
	return all
}

func (f Facts) recovering(n controlplane.Node) condition.Condition {
	limit := f.Cluster.Rolling[n.Group].RecoveryLimit()
	missing := condition.Join(n.NotReady)
	recovers := condition.Of(condition.ControlPlaneRecovers, "zone", n.Zone, "since", "", "missing", missing)
	switch {
	case !n.Leaving.IsZero():
		return recovers.Begun(n.Leaving)
	case n.Instance == "":
		return condition.Of(condition.ControlPlaneVacant, "zone", n.Zone, "missing", missing).Begun(n.Launched)
	case f.At.Before(n.Launched.Add(limit)):
		return recovers.Lasting(n.Launched, n.Launched.Add(limit))
	}
	return condition.Of(condition.ControlPlaneStuck, "zone", n.Zone, "missing", missing, "instance", n.Instance, "limit", limit).Begun(n.Launched)
}

func (f Facts) there(ref topology.Ref) bool {
	_, there := f.State.Topology.Get(ref)
	return there
}

// workers are the groups with fewer instances at work than their minimum.
func (f Facts) workers() []condition.Condition {
	var all []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if g.Role == topology.ControlPlane || !f.there(g.Ref()) || f.told(g.Ref()) {
			continue
		}
		n := 0
		newest := time.Time{}
		for _, m := range f.State.Instances {
			switch {
			case m.Group != g.Ref() || m.Warm():
			case m.InService():
				n++
			case m.Launched.After(newest):
				newest = m.Launched
			}
		}
		if n >= g.Min {
			continue
		}
		c := condition.Of(condition.GroupShort, "group", g.Name, "count", n, "least", g.Min).Begun(newest)
		if limit := f.Cluster.Rolling[g.Ref()].RecoveryLimit(); !newest.IsZero() && f.At.Before(newest.Add(limit)) {
			c = condition.Of(condition.GroupStarts, "group", g.Name, "count", n, "least", g.Min).Lasting(newest, newest.Add(limit))
		}
		all = append(all, c.On(g.Ref()))
	}
	return all
}

// upgradeSteps say which minor version of Kubernetes the plan leads to, where the manifest's is further.
func (f Facts) upgradeSteps() []condition.Condition {
	if f.Plan.UpgradeStep == nil {
		return nil
	}
	return []condition.Condition{condition.Of(condition.UpgradeSteps, "step", f.Plan.UpgradeStep)}
}

// rolls tell how far the replacing of instances is, and what the gate says of the next control-plane node. Of a roll that
// halted, the halt says all there is to say.
func (f Facts) rolls() []condition.Condition {
	if f.Halted {
		return nil
	}
	var all []condition.Condition
	for _, of := range []struct {
		what    string
		control bool
	}{{"control plane", true}, {"workers", false}} {
		done, total := f.progress(of.control)
		if done == total {
			continue
		}
		gate := ""
		no := condition.Condition{}
		if of.control {
			gate, no = f.gate()
		}
		c := condition.Of(condition.RollProgress, "what", of.what, "done", done, "total", total, "gate", gate)
		if no.Code != "" { // time does not open it: the reason says who can
			c = no.Prefix(c.String())
		}
		all = append(all, c)
	}
	return all
}

// progress counts the instances of the control-plane nodes, or of all others.
func (f Facts) progress(control bool) (done, total int) {
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if (g.Role == topology.ControlPlane) != control || !f.there(g.Ref()) {
			continue
		}
		change := f.Plan.Change(g.Ref())
		seen := 0
		for _, m := range topology.Members(g.Ref(), f.State.Instances) {
			seen++
			if !slices.ContainsFunc(change.Old, func(o diff.OldInstance) bool { return o.ID == m.ID }) {
				done++
			}
		}
		if change.Effect == diff.Roll {
			total += max(seen, g.Min)
		} else {
			total += seen // what else is short of instances is told apart
		}
	}
	return done, total
}

// gate is what the gate says of the control-plane instance that the plan replaces next. What it refuses comes with the
// reason, and without it in the text.
func (f Facts) gate() (text string, no condition.Condition) {
	next := slices.IndexFunc(f.Steps, func(s order.Step) bool { return s.Zone != "" && len(s.Change.Old) > 0 })
	if next < 0 || f.Control.Unknown != "" {
		return "", no
	}
	verdict := f.Control.Value.Status.MayGo(f.Steps[next].Change.Ref)
	zone := f.Steps[next].Zone
	switch verdict.Answer {
	case quorum.Proceed:
		return "; it is safe to replace " + zone, no
	case quorum.Refuse:
		return "; cannot replace " + zone + ": ", verdict.Reason
	case quorum.Wait:
	}
	return fmt.Sprintf("; cannot replace %s yet: %s", zone, verdict.Reason), no
}

// describeSteps names the steps that are to be taken, without those that a halt holds back; empty if there are none.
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

// changesToCome says which process makes the changes. If there is none, see [Facts.unattended].
func (f Facts) changesToCome() []condition.Condition {
	switch changes := f.describeSteps(); {
	case changes == "", f.Cluster.Policy.Paused != "", f.Unconfirmed.Code != "":
	case f.Holder.Value.Text != "":
		return []condition.Condition{condition.Of(condition.ChangesAtWork, "changes", changes, "holder", f.Holder.Value.Text)}
	case f.Service.Running:
		return []condition.Condition{condition.Of(condition.ChangesToCome, "changes", changes)}
	}
	return nil
}
