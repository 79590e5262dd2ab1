// Package repair answers: what is done about groups that are broken, or whose rollout has halted?
//
// It runs in every mode that may write, before any step of the plan. The decisions are those of apply/controlplane/repair.
package repair

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/scope"
	"github.com/quorate/quorate/apply/step"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// Operation repairs nodes, and rolls back halted groups.
type Operation struct{ *scope.Scope }

// Run observes the cluster's health, also for the operations that follow.
func (o Operation) Run(ctx context.Context, report *step.Report) (exclusive bool) {
	o.ObserveHealth(ctx)
	report.Repairs = append(o.PrepareGroups(ctx), o.repair(ctx)...)
	report.Halted = o.ControlPlane.Halted()
	report.Superseded = !o.Proceeds() && len(o.Proposed.EndedHalts) > 0
	return false
}

// repair takes control-plane nodes first: workers can only be judged by a control plane that is ready.
func (o Operation) repair(ctx context.Context) []controlplane.Repair {
	if ctx.Err() != nil || !o.HasControlPlane() || o.Plan.EndsCluster() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), step.Timeout)
	defer cancel()
	repairs, err := o.ControlPlane.Repair(ctx)
	if err != nil {
		return nil // whatever comes next asks the same, and tells
	}
	seen := o.ControlPlane.Seen()
	if seen.ReadOnly() {
		return repairs // no worker can join, be drained or be uncordoned
	}
	repairs = append(repairs, o.ControlPlane.Follow(ctx, o.JudgeWorkers(ctx, seen.Ready()), o.repairWorkers)...)
	if o.Proceeds() && !o.ControlPlane.Halted() {
		repairs = append(repairs, controlplane.NotReleased(o.Nodes.TaintStale(ctx))...)
	}
	return repairs
}

// repairWorkers does what was advised about a group of workers.
func (o Operation) repairWorkers(ctx context.Context, j controlplane.Judgement) controlplane.Repair {
	var err error
	done := controlplane.Repair{Advice: j.Advice, Acted: true}
	switch j.Advice.Verb {
	case repair.End:
		err = o.Nodes.ReplaceUnjoined(ctx, j.Group, j.Advice.Instance, func(ctx context.Context) error {
			return o.ControlPlane.MarkEnded(ctx, j.Facts, j.Advice.Instance)
		})
	case repair.Return:
		done.Acted, err = o.Nodes.RollBack(ctx, j.Group)
	default:
		return o.ControlPlane.Do(ctx, j)
	}
	return done.With(err)
}

// JudgeWorkers judges the groups that carry no members. Without a whole control plane, or while the cluster
// is paused, no instance of theirs is touched.
func (o Operation) JudgeWorkers(ctx context.Context, whole bool) iter.Seq[controlplane.Judgement] {
	return func(yield func(controlplane.Judgement) bool) {
		nodes, nodesErr := o.Health.Nodes()
		whole := whole && nodesErr == nil
		for _, group := range topology.Of[topology.AutoScalingGroup](o.Want) {
			have, exists := o.Have.Get(group.Ref())
			if group.Role == topology.ControlPlane || !exists {
				continue
			}
			facts, err := o.workerFacts(ctx, have, group, nodes, whole)
			j := controlplane.NotJudged(group, err)
			if err == nil {
				j = o.ControlPlane.RequireImage(ctx, controlplane.Judgement{Group: group, Facts: facts.Group, Advice: facts.Judge()})
			}
			if j.Advice.Verb == repair.End && o.Paused.Code != "" {
				j.Advice.Verb, j.Advice.Reason = repair.Wait, j.Advice.Reason.Suffix("; it is not replaced while the cluster is paused").By(condition.Author)
			}
			if !yield(j) {
				return
			}
		}
	}
}

// workerFacts goes by what the plan was made from, and checks the group only if something is wrong.
func (o Operation) workerFacts(ctx context.Context, have topology.Resource, group topology.AutoScalingGroup, nodes map[string]kube.Node, whole bool) (repair.Workers, error) {
	pinned, _ := have.(topology.AutoScalingGroup)
	limit := o.Rolling[group.Ref()].RecoveryLimit()
	facts := repair.Workers{Judged: whole, LeftToOwner: o.Rolling[group.Ref()].SurgeOnly, Needed: o.MinSize(group)}
	for _, m := range o.Instances {
		if m.Group == group.Ref() && !m.Warm() || m.Detached == group.Ref() {
			node, known := nodes[m.ID]
			facts.Instances = append(facts.Instances, asWorker(m, group, pinned, node, known, len(nodes) > 0 && group.Role != topology.Bastion, limit))
		}
	}
	marks := o.Marks[group.Ref()]
	well := o.CountInService(group.Ref()) >= facts.Needed && !slices.ContainsFunc(facts.Instances, func(m repair.Worker) bool { return !m.Joined })
	if well && len(marks) == 0 {
		facts.Group = repair.Group{Ref: group.Ref(), Limit: limit}
		return facts, nil
	}
	live, err := o.Resources.Groups.Group(ctx, group.Name)
	if err != nil {
		return facts, err
	}
	facts.Group = o.ControlPlane.FactsOf(group, live)
	facts.Needed = max(facts.Needed, facts.Desired)
	for i, m := range facts.Instances {
		if facts.Suspect(m) {
			others, err := o.ControlPlane.WorkerWitnesses(ctx, group, m.ID)
			if err != nil {
				return facts, err // a load balancer that was not heard may call it healthy
			}
			facts.Instances[i].Witnesses = append(m.Witnesses, others...)
		}
	}
	if len(live.Instances) < facts.Desired {
		facts.Launch, err = o.Resources.Groups.LastLaunch(ctx, group.Name)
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
	w.Ready = known && node.Ready
	w.Joined = known && (node.Ready || !early)
	switch {
	case !known:
		w.Why = "has no node in Kubernetes"
	case !node.Ready:
		w.Why = "has a node that is not ready: " + node.Reason
	}
	return w
}
