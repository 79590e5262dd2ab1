package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// kindInstance names instances in outcomes; they are no resources.
const kindInstance topology.Kind = "instance"

// end carries out a plan that ends the cluster. Nothing has to work afterwards, so the
// only thing that settles is instances on their way out.
func (r *run) end(ctx context.Context) Report {
	report := Report{Outcomes: append(r.steps(ctx, order.Steps(r.in.Plan, nil)), r.endStrays(ctx)...)}
	if report.State() == Done && len(r.in.Plan.Instances) > 0 {
		report.Settling = []condition.Condition{instancesRemain(r.in.Plan.Instances)}
	}
	if stale := r.in.StaleRead(); stale.Code != "" {
		report.Settling = append(report.Settling, stale)
	}
	return report
}

// afterInstances holds back everything but the groups until no instance was seen any more:
// AWS forgets a group while its instances still shut down, and the controllers on them
// make anew what goes before its time.
func (r *run) afterInstances(c diff.Change) error {
	if !r.in.Plan.EndsCluster() || len(r.in.Plan.Instances) == 0 || order.OnInstances(c.Have) {
		return nil
	}
	return condition.Wait(instancesRemain(r.in.Plan.Instances))
}

// instancesRemain names the instances that are waited for, and first the ones that an operator
// must end.
func instancesRemain(instances []topology.Instance) condition.Condition {
	var strange, ours []string
	for _, m := range instances {
		if launchedByUs(m) {
			ours = append(ours, m.ID)
		} else {
			strange = append(strange, m.ID)
		}
	}
	if len(strange) > 0 {
		return condition.Of(condition.InstancesStrange, "instances", strings.Join(strange, ", "), "tag", topology.TagCluster)
	}
	return condition.Of(condition.InstancesEnding, "instances", fmt.Sprintf("%d instances (%s)", len(ours), strings.Join(ours, ", ")))
}

// launchedByUs reports whether a group of the cluster has the instance, or one of its
// launch templates or its Karpenter made it. Karpenter ends with the control plane, and would leave its instances running.
func launchedByUs(m topology.Instance) bool {
	return !m.Group.IsZero() || m.Template != "" || m.NodePool != ""
}

// endStrays ends the instances that have left their group: they would outlive it. It does
// so when the groups are gone, for until then they are the groups' to end.
func (r *run) endStrays(ctx context.Context) []Outcome {
	hasGroup := func(c diff.Change) bool { return c.Ref.Kind == topology.KindAutoScalingGroup }
	if ctx.Err() != nil || r.in.Paused.Code != "" || slices.ContainsFunc(r.in.Plan.Changes, hasGroup) {
		return nil
	}
	var outcomes []Outcome
	for _, m := range r.in.Plan.Instances {
		if !launchedByUs(m) || m.State == "shutting-down" {
			continue
		}
		out := Outcome{Ref: topology.Ref{Kind: kindInstance, Name: m.ID}, Effect: diff.Delete, Acted: true, Began: r.now()}
		var requests awsapi.Requests
		c := diff.Change{Ref: out.Ref, Effect: diff.Delete}
		out.settle(c, r.applier.groups.end(awsapi.Collect(r.withTeardownPermits(context.WithoutCancel(ctx)), &requests), m.ID))
		out.Requests, out.RequestCount = requests.All()
		outcomes = append(outcomes, out)
	}
	return outcomes
}

// retire takes an etcd volume away, which nothing but the end of a cluster may.
func (r *run) retire(ctx context.Context, c diff.Change) error {
	have, ok := c.Have.(topology.Volume)
	if !ok || !r.in.Plan.EndsCluster() {
		return errors.New("an etcd volume is deleted only with its cluster")
	}
	if err := r.applier.checkPause.Allow(ctx, disruption.Start); err != nil {
		return err
	}
	return r.applier.retirer.retire(ctx, have, r.known())
}
