package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Nodes knows the instances as Kubernetes does, and drains them; [kube.Cluster] does.
type Nodes interface {
	controlplane.Nodes
	// SetAside gives a node that cannot be drained now back to the scheduler.
	SetAside(ctx context.Context, node kube.Node) error
	// Cordon begins a drain without evicting anything, and SetTaint makes the scheduler prefer other nodes, or ends that.
	Cordon(ctx context.Context, node kube.Node) error
	SetTaint(ctx context.Context, node kube.Node, tainted bool) error
	// Pods lists all pods, and InstalledAddons the manifest hashes of kops's addons by name.
	Pods(ctx context.Context) ([]kube.Pod, error)
	InstalledAddons(ctx context.Context) (map[string]string, error)
}

// worker is an instance of a group that rolls, as AWS and Kubernetes see it.
type worker struct {
	pace.Instance
	node     kube.Node
	known    bool // Kubernetes has a node for it
	asked    bool // its drain was taken a step further, with this progress
	progress kube.Progress
	observed time.Time // when what is decided about it begins to age
	// balancers are those of its group, with their ids; none if it is detached.
	balancers topology.Bindings
}

// rollWorkers does what is next for one group, and waits for the rest. Instances that are too many go first:
// they need no replacements.
func (r *run) rollWorkers(ctx context.Context, group topology.AutoScalingGroup, out *Outcome) error {
	if surplus := surplusOf(r.in.Plan.Change(group.Ref())); len(surplus) > 0 {
		return r.shrink(ctx, group, surplus, out)
	}
	all, workers, err := r.workers(ctx, group, r.isOld)
	if err != nil {
		return err
	}
	var reasons []condition.Condition
	if r.in.Paused.Code == "" {
		if reasons, err = r.renewWarm(ctx, group); err != nil {
			return err
		}
	}
	decision := r.begun(pace.Next(all), workers)
	decision.Wait = r.validator.explainWait(group.Ref(), decision.Wait)
	if r.proceeds() && !all.Settings.SurgeOnly && slices.ContainsFunc(workers, func(w worker) bool { return !w.Old && w.Ready }) {
		if err := r.taintOld(ctx, workers); err != nil { // only once there is a better place for pods
			return err
		}
	}
	return r.runActions(ctx, group, workers, decision, r.mayReplaceWorker, out, reasons...)
}

// An admission is asked right before an action on an instance whose drain has not begun. It returns nil or a wait.
type admission func(ctx context.Context, group topology.Ref, w worker, verb pace.Verb) error

// mayReplaceWorker admits the actions of a roll while the cluster is not paused, and no less healthy than before.
func (r *run) mayReplaceWorker(ctx context.Context, group topology.Ref, w worker, verb pace.Verb) error {
	if err := waitIdle(r.validator.MayReplace(group, w.ID, verb == pace.Replace)); err != nil {
		return err
	}
	if err := r.applier.checkPause.Allow(ctx, disruption.Start); err != nil || verb != pace.Replace {
		return err
	}
	if wanted, _ := topology.Find[topology.AutoScalingGroup](r.in.Want, group); !w.Detached { // a detached one has its replacement
		if wait, waits := errors.AsType[*condition.WaitError](r.control.RequireLaunchable(ctx, wanted)); waits {
			return wait
		}
	}
	return r.validator.RecordDrain(ctx, w.node)
}

// unlessPaused admits actions that the cluster's health does not hold back: rolling back, and removing capacity on purpose.
func (r *run) unlessPaused(phase disruption.Phase) admission {
	return func(ctx context.Context, _ topology.Ref, _ worker, _ pace.Verb) error {
		return r.applier.checkPause.Allow(ctx, phase)
	}
}

// surplusOf are the instances that a change ends for good.
func surplusOf(c diff.Change) []diff.OldInstance {
	return slices.DeleteFunc(slices.Clone(c.Old), func(m diff.OldInstance) bool { return !m.Surplus })
}

// shrink drains and ends instances at the group's pace, and its desired capacity goes down with each.
func (r *run) shrink(ctx context.Context, group topology.AutoScalingGroup, surplus []diff.OldInstance, out *Outcome) error {
	all, workers, err := r.workers(ctx, group, func(m topology.Instance) bool { return diff.Among(surplus, m) })
	if err != nil {
		return err
	}
	return r.runActions(ctx, group, workers, r.begun(pace.Retire(all), workers), r.unlessPaused(disruption.Start), out)
}

// disband drains the instances of a group of workers that is to be deleted, and waits until none is left.
func (r *run) disband(ctx context.Context, c diff.Change, out *Outcome) error {
	group, ok := c.Have.(topology.AutoScalingGroup)
	if !ok || group.Role == topology.ControlPlane || r.in.Plan.EndsCluster() {
		return nil
	}
	live, err := r.applier.groups.live(ctx, group)
	if err != nil || len(live.Instances)+len(c.Old) == 0 || aws.ToString(live.Status) != "" { // with a status, AWS deletes it already
		return err
	}
	if err := r.workersMayGo(ctx); err != nil {
		return err
	}
	if paused := r.applier.checkPause.Allow(ctx, disruption.Start); paused != nil {
		return cmp.Or(r.shrink(ctx, group, c.Old, out), paused) // only nodes that are half drained go on
	}
	if err := r.applier.groups.close(ctx, group); err != nil {
		return err
	}
	if err := r.shrink(ctx, group, c.Old, out); err != nil {
		return err
	}
	if n := len(counting(live)); n > 0 {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return nil
}

// begun leaves of what is to be done to workers what was begun, while the cluster is paused.
func (r *run) begun(decision pace.Decision, workers []worker) pace.Decision {
	if r.in.Paused.Code == "" {
		return decision
	}
	goesOn := pace.Decision{Wait: decision.Wait}
	for _, a := range decision.Actions {
		if slices.ContainsFunc(workers, func(w worker) bool { return w.ID == a.Instance && (w.Draining || w.Detached) }) {
			goesOn.Actions = append(goesOn.Actions, a)
		}
	}
	if len(goesOn.Actions) == 0 && len(decision.Actions) > 0 {
		goesOn.Wait = r.in.Paused
	}
	return goesOn
}

// runActions does what was decided, and waits for the rest.
func (r *run) runActions(ctx context.Context, group topology.AutoScalingGroup, workers []worker, decision pace.Decision, admit admission, out *Outcome, reasons ...condition.Condition) error {
	var blocked *condition.WaitError
	for _, action := range decision.Actions {
		w := workers[slices.IndexFunc(workers, func(w worker) bool { return w.ID == action.Instance })]
		if !w.Draining && errors.As(admit(ctx, group.Ref(), w, action.Verb), &blocked) {
			continue
		}
		reason, err := r.act(ctx, group, w, action.Verb)
		if err != nil {
			return fmt.Errorf("%s %s: %w", action.Verb, action.Instance, err)
		}
		out.Acted = true
		reasons = append(reasons, reason)
	}
	if blocked != nil {
		decision.Wait = blocked.Reason
	}
	if decision.Wait.Code != "" {
		reasons = append(reasons, decision.Wait)
	}
	if len(reasons) == 0 {
		return nil
	}
	return condition.Wait(condition.Join(reasons))
}

// act carries out one action and says what is waited for. The caller has checked the pause.
func (r *run) act(ctx context.Context, group topology.AutoScalingGroup, w worker, verb pace.Verb) (reason condition.Condition, err error) {
	groups, nodes := r.applier.groups, r.applier.nodes
	ctx = r.withWorkerPermits(ctx, disruption.Finish, func() time.Time { return w.observed })
	switch verb {
	case pace.Detach:
		return condition.Of(condition.InstanceDetached, "instance", w.ID, "group", group.Ref()), groups.detach(ctx, group, w.ID)
	case pace.SetAside:
		if err := r.registerWorker(ctx, w.ID, w.balancers); err != nil {
			return reason, err
		}
		return condition.Of(condition.InstancePostponed, "instance", w.ID, "left", w.progress.Sentence()), nodes.SetAside(ctx, w.node)
	case pace.Replace, pace.End:
	}
	if w.known && !w.asked {
		progress, err := r.drainWorker(ctx, group.Ref(), w)
		if err != nil {
			return reason, err
		}
		w.progress = progress
	}
	if !w.progress.Empty() {
		return condition.Of(condition.InstanceDraining, "instance", w.ID, "zone", w.Zone, "left", w.progress.Sentence()), nil
	}
	reason = condition.Of(condition.InstanceReplaced, "instance", w.ID, "zone", w.Zone)
	if verb == pace.End {
		reason = condition.Of(condition.InstanceRetired, "instance", w.ID, "zone", w.Zone, "group", group.Ref())
	}
	if w.Detached {
		return reason, groups.end(ctx, w.ID)
	}
	return reason, groups.take(ctx, w.ID, verb == pace.End)
}

// workers checks the instances of a group. Nodes that are being drained are taken a step further, which is how it is known
// whether anything blocks them. That can take long, so the group is observed again afterwards.
func (r *run) workers(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool) (pace.Group, []worker, error) {
	drains := map[string]kube.Progress{}
	all, workers, err := r.observeWorkers(ctx, group, old, drains)
	for _, w := range workers {
		if err == nil && w.Draining && w.Old && !w.Leaving {
			drains[w.ID], err = r.drainWorker(ctx, group.Ref(), w)
		}
	}
	if err != nil || len(drains) == 0 {
		return all, workers, err
	}
	return r.observeWorkers(ctx, group, old, drains)
}

// observeWorkers joins the group as it is now with each instance's node and the progress of its drain.
func (r *run) observeWorkers(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool, drains map[string]kube.Progress) (all pace.Group, workers []worker, err error) {
	nodes := map[string]kube.Node{}
	if r.applier.nodes != nil && group.Role != topology.Bastion { // bastions are no nodes
		if nodes, err = r.applier.nodes.Nodes(ctx); err != nil {
			return all, nil, err
		}
	}
	observed := time.Now()
	live, err := r.applier.groups.live(ctx, group)
	if err != nil {
		return all, nil, err
	}
	all.Desired, all.Settings = int(aws.ToInt32(live.DesiredCapacity)), r.in.Rolling[group.Ref()]
	for _, m := range r.in.Instances {
		if m.Group != group.Ref() && m.Detached != group.Ref() || m.Warm() {
			continue
		}
		w := worker{Instance: asSeen(m, group, live, old(m)), observed: observed}
		if !w.Detached {
			w.balancers = workerBalancers(live)
		}
		if len(nodes) > 0 {
			w.node, w.known = nodes[m.ID]
			w.node.Stale = r.isStale(m)
			w.Ready = w.Ready && w.node.Ready && r.validator.isValidated(m.ID)
			w.Draining, w.Blocked = !w.node.Draining.IsZero(), w.node.SetAside
		}
		if w.progress, w.asked = drains[m.ID]; w.asked {
			w.Blocked = len(w.progress.Blocked) > 0
		}
		workers, all.Instances = append(workers, w), append(all.Instances, w.Instance)
	}
	if len(drains) == 0 { // once is enough
		err = r.control.LetGo(r.withWorkerPermits(ctx, disruption.Finish, time.Now), group.Ref(), groupOf(live), nodes)
	}
	return all, workers, err
}

// isOld reports whether the plan replaces an instance.
func (r *run) isOld(m topology.Instance) bool {
	return r.in.Plan.ReplacesMembersOf(m.Group) || slices.ContainsFunc(r.in.Plan.Changes, func(c diff.Change) bool { return diff.Among(c.Old, m) })
}

// asSeen joins what this reconcile saw of an instance with what its group says now.
func asSeen(m topology.Instance, group topology.AutoScalingGroup, live asgtypes.AutoScalingGroup, old bool) pace.Instance {
	seen := pace.Instance{
		ID: m.ID, Zone: m.Zone, Launched: m.Launched, Old: old,
		Detached: m.Detached == group.Ref(), Leaving: m.Gone(), Ready: m.State == "running",
	}
	if seen.Detached {
		return seen
	}
	i := slices.IndexFunc(live.Instances, func(i asgtypes.Instance) bool { return aws.ToString(i.InstanceId) == m.ID })
	if i < 0 {
		seen.Leaving = true // it left since this reconcile began
		return seen
	}
	member := live.Instances[i]
	seen.Leaving = seen.Leaving || strings.HasPrefix(string(member.LifecycleState), "Terminat") || strings.HasPrefix(string(member.LifecycleState), "Detach")
	seen.Ready = seen.Ready && member.LifecycleState == asgtypes.LifecycleStateInService && aws.ToString(member.HealthStatus) == "Healthy"
	return seen
}
