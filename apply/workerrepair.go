package apply

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// repair does the next thing about the groups that are there and broken. Control-plane nodes come first: workers can only be
// judged by a control plane that is ready.
func (r *run) repair(ctx context.Context) []controlplane.Repair {
	if ctx.Err() != nil || !r.hasControlPlane() || r.in.Plan.EndsCluster() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	repairs, err := r.control.Repair(ctx)
	if err != nil {
		return nil // whatever comes next asks the same, and tells
	}
	repairs = append(repairs, r.finishMemberReplacements(ctx)...)
	if r.control.Seen().ReadOnly() {
		return repairs // no worker can join, be drained or be uncordoned
	}
	repairs = append(repairs, r.control.Follow(ctx, r.judgeWorkers(ctx, r.control.Seen().Ready()), r.repairWorkers)...)
	return append(repairs, r.uncordon(ctx, repairs)...)
}

// releaseStranded returns nodes to service if their roll waits behind a step that failed: it may fail for days.
func (r *run) releaseStranded(ctx context.Context, report Report) []controlplane.Repair {
	first := slices.IndexFunc(report.Outcomes, func(o Outcome) bool {
		return o.Effect == diff.Roll || r.in.Plan.Change(o.Ref).Member != nil
	})
	if ctx.Err() != nil || report.Status == nil || !report.has(Failed) || first < 0 || report.Outcomes[first].Behind.IsZero() {
		return nil
	}
	r.in.Plan, r.control.Plan = diff.Plan{}, diff.Plan{}
	return append(controlplane.NotReleased(r.control.ReleaseAllBut(ctx, *report.Status, topology.Ref{})), r.uncordon(ctx, report.Repairs)...)
}

// uncordon returns the nodes to service that Quorate began to drain and that stay: the commit was reverted, or the rollout halted.
func (r *run) uncordon(ctx context.Context, repairs []controlplane.Repair) (failed []controlplane.Repair) {
	for _, m := range r.in.Instances {
		node, serves := r.nodes[m.ID], m.InService() || !m.Detached.IsZero() && !m.Gone()
		if node.Draining.IsZero() && !node.SetAside || !serves || r.isOld(m) && (!r.control.Halted() || m.Role == topology.ControlPlane) {
			continue
		}
		if slices.ContainsFunc(repairs, func(done controlplane.Repair) bool { return r.mayDrain(done, m) }) {
			continue
		}
		r.control.Changed()
		failed = append(failed, controlplane.NotReleased(r.releaseWorker(ctx, m, node))...)
	}
	return append(failed, controlplane.NotReleased(cmp.Or(r.untaint(ctx), r.taintStale(ctx)))...)
}

// mayDrain reports whether a repair may be why the instance is being drained. A rollback does not touch the instances of the
// template that it returns to.
func (r *run) mayDrain(done controlplane.Repair, m topology.Instance) bool {
	group, _ := topology.Find[topology.AutoScalingGroup](r.in.Have, m.Group)
	stays := r.control.Halted() && m.Role != topology.ControlPlane && done.Verb != repair.StepBack && m.Template == group.Template
	return done.Group == cmp.Or(m.Detached, m.Group) && !stays
}

// hasControlPlane reports that the cluster is more than about to be made.
func (r *run) hasControlPlane() bool {
	return len(topology.ControlPlaneGroups(r.in.Have)) > 0
}

// repairWorkers does what was advised about a group of workers.
func (r *run) repairWorkers(ctx context.Context, j controlplane.Judgement) controlplane.Repair {
	var err error
	done := controlplane.Repair{Advice: j.Advice, Acted: true}
	switch j.Advice.Verb {
	case repair.End:
		err = r.endWorker(ctx, j)
	case repair.Return:
		done.Acted, err = r.returnWorkers(ctx, j.Group)
	default:
		return r.control.Do(ctx, j)
	}
	return done.With(err)
}

// endWorker ends an instance that never joined. It checks that again, for the judgement has the age of the plan. A node
// that was ready for a moment may have pods, so it is drained as in a roll.
func (r *run) endWorker(ctx context.Context, j controlplane.Judgement) error {
	_, workers, err := r.observeWorkers(ctx, j.Group, r.isOld, nil)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(workers, func(w worker) bool { return w.ID == j.Advice.Instance })
	if i < 0 || workers[i].Ready || workers[i].node.Ready {
		return condition.Wait(condition.Of(condition.NoLongerBroken))
	}
	if !workers[i].Draining {
		if err := r.applier.checkPause.Allow(ctx, disruption.Start); err != nil {
			return err
		}
	}
	if err := r.control.MarkEnded(ctx, j.Facts, j.Advice.Instance); err != nil {
		return err
	}
	reason, err := r.act(ctx, j.Group, workers[i], pace.Replace)
	if err == nil && reason.Code == condition.InstanceDraining {
		return condition.Wait(reason)
	}
	return err
}

// returnWorkers takes the instances of a group back to the version that it is pinned to again.
func (r *run) returnWorkers(ctx context.Context, group topology.AutoScalingGroup) (acted bool, err error) {
	back, ok := topology.Find[topology.AutoScalingGroup](r.in.Have, group.Ref())
	if !ok {
		return true, nil
	}
	all, workers, err := r.workers(ctx, group, func(m topology.Instance) bool {
		return m.Template != back.Template || m.Detached == group.Ref()
	})
	if err != nil {
		return true, err
	}
	out := Outcome{}
	phase := disruption.Repair
	if slices.ContainsFunc(workers, func(w worker) bool { return w.Old && !w.Detached && w.Ready }) {
		phase = disruption.Start // a pause stops the replacement of nodes that work
	}
	err = r.runActions(ctx, group, workers, pace.Next(all), r.unlessPaused(phase), &out)
	return out.Acted, err
}

// judgeWorkers judges the groups that carry no members. Without a whole control plane, or while the cluster
// is paused, no instance of theirs is touched.
func (r *run) judgeWorkers(ctx context.Context, whole bool) iter.Seq[controlplane.Judgement] {
	return func(yield func(controlplane.Judgement) bool) {
		nodes, whole := r.nodes, whole && r.nodesErr == nil
		for _, group := range topology.Of[topology.AutoScalingGroup](r.in.Want) {
			have, exists := r.in.Have.Get(group.Ref())
			if group.Role == topology.ControlPlane || !exists {
				continue
			}
			facts, err := r.workerFacts(ctx, have, group, nodes, whole)
			j := controlplane.NotJudged(group, err)
			if err == nil {
				j = r.control.RequireImage(ctx, controlplane.Judgement{Group: group, Facts: facts.Group, Advice: facts.Judge()})
			}
			if j.Advice.Verb == repair.End && r.in.Paused.Code != "" {
				j.Advice.Verb, j.Advice.Reason = repair.Wait, j.Advice.Reason.Suffix("; it is not replaced while the cluster is paused").By(condition.Author)
			}
			if !yield(j) {
				return
			}
		}
	}
}

// nodesToJudgeBy are asked of Kubernetes; who cannot ask it goes by AWS's word.
func (a *Applier) nodesToJudgeBy(ctx context.Context) (map[string]kube.Node, error) {
	if a.nodes == nil {
		return nil, nil
	}
	return a.nodes.Nodes(ctx)
}

// workerFacts goes by what the plan was made from, and checks the group only if something is wrong.
func (r *run) workerFacts(ctx context.Context, have topology.Resource, group topology.AutoScalingGroup, nodes map[string]kube.Node, whole bool) (repair.Workers, error) {
	pinned, _ := have.(topology.AutoScalingGroup)
	limit := r.in.Rolling[group.Ref()].RecoveryLimit()
	facts := repair.Workers{Judged: whole, LeftToOwner: r.in.Rolling[group.Ref()].SurgeOnly, Needed: strength(have, group, r.in.Plan.Change(group.Ref()))}
	for _, m := range r.in.Instances {
		if m.Group == group.Ref() && !m.Warm() || m.Detached == group.Ref() {
			node, known := nodes[m.ID]
			facts.Instances = append(facts.Instances, asWorker(m, group, pinned, node, known, len(nodes) > 0 && group.Role != topology.Bastion, limit))
		}
	}
	marks := r.in.Marks[group.Ref()]
	well := r.inService(group.Ref()) >= facts.Needed && !slices.ContainsFunc(facts.Instances, func(m repair.Worker) bool { return !m.Joined })
	if well && len(marks) == 0 {
		facts.Group = repair.Group{Ref: group.Ref(), Limit: limit}
		return facts, nil
	}
	live, err := r.applier.groups.live(ctx, group)
	if err != nil {
		return facts, err
	}
	facts.Group = r.control.FactsOf(group, groupOf(live))
	facts.Needed = max(facts.Needed, facts.Desired)
	for i, m := range facts.Instances {
		if facts.Suspect(m) {
			others, err := r.control.WorkerWitnesses(ctx, group, m.ID)
			if err != nil {
				return facts, err // a load balancer that was not heard may call it healthy
			}
			facts.Instances[i].Witnesses = append(m.Witnesses, others...)
		}
	}
	if len(live.Instances) < facts.Desired {
		facts.Launch, err = r.applier.groups.LastLaunch(ctx, group.Name)
	}
	return facts, err
}

// asWorker judges an instance by its node; without Kubernetes only one that AWS has not put into service
// counts as not joined. An instance that a user took out of service for a while is left alone.
func asWorker(m topology.Instance, group, pinned topology.AutoScalingGroup, node kube.Node, known, asked bool, limit time.Duration) repair.Worker {
	w := repair.Worker{
		ID: m.ID, Launched: m.Launched, New: m.Template == pinned.Template, Detached: m.Detached == group.Ref(), Leaving: m.Gone(), Draining: !node.Draining.IsZero(),
		Ready: m.InService(), Joined: !strings.HasPrefix(m.Lifecycle, "Pending"), Why: "is " + m.State + " and " + m.Lifecycle,
	}
	if node.Ready {
		w.Witnesses = []repair.Witness{{Name: "node", Says: repair.Healthy, Why: "its node is ready"}}
	} else if asked {
		w.Witnesses = []repair.Witness{{Name: "node", Says: repair.Unhealthy}}
	}
	if !asked || !m.InService() {
		return w
	}
	early := node.Since.IsZero() || node.Since.Before(m.Launched.Add(limit))
	w.Ready, w.Joined = known && node.Ready, known && (node.Ready || !early)
	switch {
	case !known:
		w.Why = "has no node in Kubernetes"
	case !node.Ready:
		w.Why = "has a node that is not ready: " + node.Reason
	}
	return w
}
