package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/checkup"
	"github.com/quorate/quorate/topology"
)

// Facts are what was seen.
type Facts struct {
	checkup.Facts
	// Drains are the nodes that are being drained, or were set aside, sorted by name.
	Drains []Drain
	// Blockers are why the service did not make the changes in its last reconcile; only a service has them.
	Blockers []condition.Condition
}

// A Drain is a node that is to be drained. Without a node it says why those nodes are unknown.
type Drain struct {
	Node  kube.Node
	Group topology.Ref
	// Obstacles are what blocks its pods, and Owners whose pods they are, as KIND/NAME.
	Obstacles []kube.Obstacle
	Owners    []string
	// Unseen says why it is unknown what blocks it.
	Unseen string
}

// Of lists what the cluster waits for: first what users have ordered or must decide, then what is down, then
// what is in progress, then what is only to be done.
func Of(f Facts) Report {
	if f.Restoring.Code != "" { // all that is down is down on purpose
		return Report{Cluster: f.Cluster.Name, At: f.At, Waiting: slices.Concat([]condition.Condition{f.Restoring}, f.paused(), f.unheld(), f.forbidden())}
	}
	waiting := append([]condition.Condition{}, slices.Concat(f.explainRestore(), f.paused(), f.unheld(), f.forbidden(), f.explainUnconfirmed(), f.inTheWay(), f.withoutQuorum(), f.broken(), f.Deregistered, f.controlPlane(), f.drains(), f.workers(), f.upgradeSteps(), f.rolls(), f.rest(), ifSet(f.Drift))...) // JSON has a list, also of none
	return Report{Cluster: f.Cluster.Name, At: f.At, Waiting: waiting}
}

func (f Facts) paused() []condition.Condition {
	if f.Cluster.Policy.Paused == "" {
		return nil
	}
	return []condition.Condition{condition.Of(condition.Paused, "why", f.Cluster.Policy.Paused)}
}

// unheld reports that nothing can change, because no process can take the lease.
func (f Facts) unheld() []condition.Condition {
	if f.Holder.Unknown == "" {
		return nil
	}
	return []condition.Condition{condition.Of(condition.LeaseUnseen, "why", f.Holder.Unknown)}
}

func (f Facts) forbidden() []condition.Condition {
	var all []condition.Condition
	if f.PlanFailure.Code != "" {
		all = append(all, f.PlanFailure)
	}
	for _, c := range f.Plan.Forbidden() {
		all = append(all, c.Reason.On(c.Ref).Prefix("forbidden: "+c.Ref.String()+": "))
	}
	return all
}

// explainRestore comes before a pause: the operator who ends that must know what follows.
func (f Facts) explainRestore() []condition.Condition {
	switch {
	case f.Unconfirmed.Code == condition.RestoreUnconfirmed && len(f.Plan.Forbidden()) == 0:
		return ifSet(f.Unconfirmed)
	case f.Cluster.Policy.Paused != "":
		return ifSet(f.WaitingRestore.By(condition.Operator))
	}
	return ifSet(f.WaitingRestore)
}

func (f Facts) explainUnconfirmed() []condition.Condition {
	if f.Unconfirmed.Code == condition.RestoreUnconfirmed || len(f.Plan.Forbidden()) > 0 {
		return nil
	}
	return ifSet(f.Unconfirmed)
}

func ifSet(c condition.Condition) []condition.Condition {
	if c.Code == "" {
		return nil
	}
	return []condition.Condition{c}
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

// withoutQuorum are the etcd clusters that show no majority while a node is down. That is expected of a new cluster, and of one
// that tolerates no failure.
func (f Facts) withoutQuorum() (all []condition.Condition) {
	status := f.Control.Value.Status
	down := slices.ContainsFunc(status.Nodes, func(n controlplane.Node) bool { return f.there(n.Group) && !n.Ready() && !n.Unseen() })
	established := slices.ContainsFunc(f.State.Instances, func(m topology.Instance) bool { return f.At.Sub(m.Launched) > topology.DefaultReadyWithin })
	for _, v := range status.Quorum() {
		if m := v.Margin; down && established && m.Voters > m.Majority && m.HealthyNow < m.Majority {
			all = append(all, condition.Of(condition.QuorumUnproven, "etcd", v.Cluster, "healthy", m.HealthyNow, "voters", m.Voters))
		}
	}
	return all
}

// broken are the groups that something is wrong with: halted rolls, volumes that hang, launches that fail.
func (f Facts) broken() []condition.Condition {
	var all []condition.Condition
	for _, a := range f.advice() {
		all = append(all, a.Reason)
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

// controlPlane are the zones whose instance has not recovered and only needs time, and that some could not be observed.
func (f Facts) controlPlane() []condition.Condition {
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
	limit, missing := f.Cluster.Rolling[n.Group].RecoveryLimit(), condition.Join(n.NotReady)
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

// drains are nodes whose pods do not go, or have not gone yet.
func (f Facts) drains() []condition.Condition {
	var all []condition.Condition
	for _, d := range f.Drains {
		if d.Node.Name == "" && !slices.ContainsFunc(f.Control.Value.Status.Nodes, controlplane.Node.Ready) {
			continue // Kubernetes cannot answer, and the control plane is reported already
		}
		c := d.why().Begun(d.Node.Draining)
		if d.Node.SetAside && len(d.Obstacles) > 0 {
			c = c.Suffix("; the other nodes come first")
		}
		if force := f.Cluster.Rolling[d.Group].ForceAfter; force > 0 && !d.Node.Draining.IsZero() {
			c = c.Lasting(d.Node.Draining, d.Node.Draining.Add(force)).Suffix("; then it is drained by force (quorate.dev/drain-force-after)")
		}
		all = append(all, c)
	}
	return all
}

func (d Drain) why() condition.Condition {
	switch {
	case d.Node.Name == "":
		return condition.Of(condition.DrainsUnseen, "why", d.Unseen)
	case d.Unseen != "":
		return condition.Of(condition.DrainUnseen, "node", d.Node.Name, "why", d.Unseen)
	case len(d.Obstacles) == 0 && d.Node.SetAside:
		return condition.Of(condition.DrainPostponed, "node", d.Node.Name)
	case len(d.Obstacles) == 0:
		return condition.Of(condition.DrainEnding, "node", d.Node.Name)
	}
	o, how := d.Obstacles[0], "let its owner run more pods, or allow one to be unavailable"
	if o.Budget == "" {
		how = "let its owner move or delete the pod"
	}
	if !o.Never {
		how += "; it goes on by itself when they are healthy"
	}
	blocked := condition.Of(condition.DrainBlocked, "node", d.Node.Name, "by", o, "how", how)
	return blocked.By(cmp.Or(condition.Actor(strings.Join(d.Owners, ", ")), blocked.Who))
}

// workers are the groups with fewer instances at work than their minimum.
func (f Facts) workers() []condition.Condition {
	var all []condition.Condition
	for _, g := range topology.Of[topology.AutoScalingGroup](f.Cluster.Topology) {
		if g.Role == topology.ControlPlane || !f.there(g.Ref()) || f.told(g.Ref()) {
			continue
		}
		n, newest := 0, time.Time{}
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
		gate, no := "", condition.Condition{}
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
		change, seen := f.Plan.Change(g.Ref()), 0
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
	verdict, zone := f.Control.Value.Status.MayGo(f.Steps[next].Change.Ref), f.Steps[next].Zone
	switch verdict.Answer {
	case quorum.Proceed:
		return "; it is safe to replace " + zone, no
	case quorum.Refuse:
		return "; cannot replace " + zone + ": ", verdict.Reason
	case quorum.Wait:
	}
	return fmt.Sprintf("; cannot replace %s yet: %s", zone, verdict.Reason), no
}

// rest are the steps that are to be taken; without those that a halt holds back.
func (f Facts) rest() []condition.Condition {
	steps := f.Steps
	if f.Halted {
		steps = slices.DeleteFunc(slices.Clone(steps), func(s order.Step) bool { return s.Change.Effect == diff.Roll })
	}
	if len(steps) == 0 || len(f.Plan.Forbidden()) > 0 || f.Cluster.Policy.Paused != "" || f.Unconfirmed.Code != "" {
		return nil
	}
	what := fmt.Sprintf("%d changes are to be made, first %s", len(steps), steps[0].Change.Ref)
	if len(steps) == 1 {
		what = fmt.Sprintf("1 change is to be made: %s", steps[0].Change.Ref)
	}
	if len(f.Blockers) > 0 {
		return slices.Concat([]condition.Condition{f.Blockers[0].Prefix(what + "; ")}, f.Blockers[1:])
	}
	if f.Holder.Value != "" {
		return []condition.Condition{condition.Of(condition.ChangesAtWork, "changes", what, "holder", f.Holder.Value)}
	}
	return []condition.Condition{condition.Of(condition.ChangesToCome, "changes", what)}
}
