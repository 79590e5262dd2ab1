package node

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

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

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

// Roll does what is next for the old instances of a worker group. Surplus instances go first: they need no replacements.
func (r *Remover) Roll(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	if surplus := r.cfg.Plan.Change(group.Ref()).Surplus(); len(surplus) > 0 {
		return r.scaleDown(ctx, group, surplus)
	}
	all, workers, err := r.advanceDrains(ctx, group, r.IsOld)
	if err != nil {
		return false, err
	}
	var reasons []condition.Condition
	if r.cfg.Paused.Code == "" {
		if reasons, err = r.renewWarmPool(ctx, group); err != nil {
			return false, err
		}
	}
	decision := r.onlyInFlightIfPaused(pace.Next(all), workers)
	decision.Wait = r.cfg.Health.ExplainWait(group.Ref(), decision.Wait)
	if r.cfg.Proceeds && !all.Settings.SurgeOnly && slices.ContainsFunc(workers, func(w worker) bool { return !w.Old && w.Ready }) {
		if err := r.taintOld(ctx, workers); err != nil { // only once there is a better place for pods
			return false, err
		}
	}
	return r.runActions(ctx, group, workers, decision, r.admitReplacement, reasons...)
}

// An admission is asked right before an action on an instance whose drain has not begun. It returns nil or a wait.
type admission func(ctx context.Context, group topology.AutoScalingGroup, w worker, verb pace.Verb) error

// admitReplacement admits the actions of a rollout while the cluster is not paused, and no less healthy than before.
func (r *Remover) admitReplacement(ctx context.Context, group topology.AutoScalingGroup, w worker, verb pace.Verb) error {
	if err := condition.WaitIdle(r.cfg.Health.MayReplace(group.Ref(), w.ID, verb == pace.Replace)); err != nil {
		return err
	}
	if err := r.cfg.CheckPause.Allow(ctx, disruption.Start); err != nil || verb != pace.Replace {
		return err
	}
	if !w.Detached { // a detached one has its replacement
		if err := r.requireLaunchable(ctx, group); err != nil {
			return err
		}
	}
	return r.cfg.Health.RecordDrain(ctx, w.node)
}

// requireLaunchable waits if the group's image is deregistered. The plan may rest on cached responses.
func (r *Remover) requireLaunchable(ctx context.Context, group topology.AutoScalingGroup) error {
	live, err := r.groups.Group(ctx, group.Name)
	if err != nil {
		return err
	}
	return condition.WaitIdle(r.cfg.Resources.CheckImage(ctx, group, live.Pinned))
}

// unlessPaused admits actions that the cluster's health does not hold back: rolling back, and removing capacity on purpose.
func (r *Remover) unlessPaused(phase disruption.Phase) admission {
	return func(ctx context.Context, _ topology.AutoScalingGroup, _ worker, _ pace.Verb) error {
		return r.cfg.CheckPause.Allow(ctx, phase)
	}
}

// scaleDown drains and terminates instances at the group's pace, and its desired capacity goes down with each.
func (r *Remover) scaleDown(ctx context.Context, group topology.AutoScalingGroup, surplus []diff.OldInstance) (acted bool, err error) {
	all, workers, err := r.advanceDrains(ctx, group, func(m topology.Instance) bool { return diff.Among(surplus, m) })
	if err != nil {
		return false, err
	}
	return r.runActions(ctx, group, workers, r.onlyInFlightIfPaused(pace.Retire(all), workers), r.unlessPaused(disruption.Start))
}

// DeleteGroup drains the instances of a worker group, and then deletes it. mayDrain is asked if it has any.
func (r *Remover) DeleteGroup(ctx context.Context, group topology.AutoScalingGroup, mayDrain func(context.Context) error) error {
	if err := r.emptyGroup(ctx, group, mayDrain); err != nil {
		return err
	}
	if err := r.cfg.CheckPause.Allow(ctx, disruption.Start); err != nil {
		return err
	}
	return r.aws.deleteGroup(ctx, group.Name)
}

func (r *Remover) emptyGroup(ctx context.Context, group topology.AutoScalingGroup, mayDrain func(context.Context) error) error {
	old := r.cfg.Plan.Change(group.Ref()).Old
	live, err := r.groups.Live(ctx, group)
	if err != nil || len(live.Instances)+len(old) == 0 || aws.ToString(live.Status) != "" { // with a status, AWS deletes it already
		return err
	}
	if err := mayDrain(ctx); err != nil {
		return err
	}
	if paused := r.cfg.CheckPause.Allow(ctx, disruption.Start); paused != nil {
		_, err := r.scaleDown(ctx, group, old) // only nodes that are half drained go on
		return cmp.Or(err, paused)
	}
	if err := r.groups.Suspend(ctx, group.Name, []string{"AZRebalance", "Launch"}); err != nil {
		return err
	}
	if err := r.aws.resize(ctx, group.Name, aws.Int32(0), nil, nil); err != nil {
		return err
	}
	if _, err := r.scaleDown(ctx, group, old); err != nil {
		return err
	}
	if n := len(resource.ActiveInstances(live)); n > 0 {
		return condition.Wait(condition.Of(condition.InstancesCame, "count", n))
	}
	return nil
}

// onlyInFlightIfPaused drops the actions on workers whose removal has not begun.
func (r *Remover) onlyInFlightIfPaused(decision pace.Decision, workers []worker) pace.Decision {
	if r.cfg.Paused.Code == "" {
		return decision
	}
	goesOn := pace.Decision{Wait: decision.Wait}
	for _, a := range decision.Actions {
		if slices.ContainsFunc(workers, func(w worker) bool { return w.ID == a.Instance && (w.Draining || w.Detached) }) {
			goesOn.Actions = append(goesOn.Actions, a)
		}
	}
	if len(goesOn.Actions) == 0 && len(decision.Actions) > 0 {
		goesOn.Wait = r.cfg.Paused
	}
	return goesOn
}

// runActions does what was decided, and waits for the rest.
func (r *Remover) runActions(ctx context.Context, group topology.AutoScalingGroup, workers []worker, decision pace.Decision, admit admission, reasons ...condition.Condition) (acted bool, err error) {
	var blocked *condition.WaitError
	for _, action := range decision.Actions {
		w := workers[slices.IndexFunc(workers, func(w worker) bool { return w.ID == action.Instance })]
		if !w.Draining && errors.As(admit(ctx, group, w, action.Verb), &blocked) {
			continue
		}
		reason, err := r.act(ctx, group, w, action.Verb)
		if err != nil {
			return acted, fmt.Errorf("%s %s: %w", action.Verb, action.Instance, err)
		}
		acted = true
		reasons = append(reasons, reason)
	}
	if blocked != nil {
		decision.Wait = blocked.Reason
	}
	if decision.Wait.Code != "" {
		reasons = append(reasons, decision.Wait)
	}
	if len(reasons) == 0 {
		return acted, nil
	}
	return acted, condition.Wait(condition.Join(reasons))
}

// act carries out one action and says what is waited for. The caller has checked the pause.
func (r *Remover) act(ctx context.Context, group topology.AutoScalingGroup, w worker, verb pace.Verb) (reason condition.Condition, err error) {
	ctx = r.WithPermits(ctx, disruption.Finish, func() time.Time { return w.observed })
	switch verb {
	case pace.Detach:
		return condition.Of(condition.InstanceDetached, "instance", w.ID, "group", group.Ref()), r.aws.detachForSurge(ctx, group.Name, w.ID)
	case pace.SetAside:
		if err := r.registerWorker(ctx, w.ID, w.balancers); err != nil {
			return reason, err
		}
		return condition.Of(condition.InstancePostponed, "instance", w.ID, "left", w.progress.Sentence()), r.cfg.Kubernetes.SetAside(ctx, w.node)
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
		return reason, r.aws.terminateInEC2(ctx, w.ID)
	}
	return reason, r.aws.terminateInGroup(ctx, w.ID, verb == pace.End)
}

// advanceDrains takes the nodes of a group that are being drained a step further, which is how it is known
// whether anything blocks them. That can take long, so the group is observed again afterwards.
func (r *Remover) advanceDrains(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool) (pace.Group, []worker, error) {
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
func (r *Remover) observeWorkers(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool, drains map[string]kube.Progress) (all pace.Group, workers []worker, err error) {
	nodes := map[string]kube.Node{}
	if r.cfg.Kubernetes != nil && group.Role != topology.Bastion { // bastions are no nodes
		if nodes, err = r.cfg.Kubernetes.Nodes(ctx); err != nil {
			return all, nil, err
		}
	}
	observed := time.Now()
	live, err := r.groups.Live(ctx, group)
	if err != nil {
		return all, nil, err
	}
	all.Desired, all.Settings = int(aws.ToInt32(live.DesiredCapacity)), r.cfg.Rolling[group.Ref()]
	for _, m := range r.cfg.Instances {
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
			w.Ready = w.Ready && w.node.Ready && r.cfg.Health.IsValidated(m.ID)
			w.Draining, w.Blocked = !w.node.Draining.IsZero(), w.node.SetAside
		}
		if w.progress, w.asked = drains[m.ID]; w.asked {
			w.Blocked = len(w.progress.Blocked) > 0
		}
		workers, all.Instances = append(workers, w), append(all.Instances, w.Instance)
	}
	if len(drains) == 0 { // once is enough
		err = r.completeHooks(r.WithPermits(ctx, disruption.Finish, time.Now), group.Ref(), resource.GroupOf(live), nodes)
	}
	return all, workers, err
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
