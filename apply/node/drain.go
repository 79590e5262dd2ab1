package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/validation"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// drainWorker takes one step in draining a worker. As in kops, no pod is evicted before the instance has left the load
// balancers of its group.
func (r *Remover) drainWorker(ctx context.Context, group topology.Ref, w worker) (kube.Progress, error) {
	r.inUse.add(w.ID)
	if len(w.balancers) > 0 {
		if err := r.cfg.Kubernetes.Cordon(ctx, w.node); err != nil { // first, so that a restart finds the node and puts it back
			return kube.Progress{}, err
		}
		left, err := r.deregisterWorker(ctx, w)
		if err != nil || left != "" && !r.hasDrainedFor(w.node, r.cfg.Rolling[group].ForceAfter) {
			return r.checkOverdue(group, w.node, kube.Progress{Balancer: left}), err
		}
	}
	progress, err := r.drainNode(ctx, group, w.node)
	if err != nil || len(progress.Leaving) == 0 {
		return progress, err
	}
	// If that is not saved, no node is terminated or drained in this reconcile.
	_ = r.cfg.Health.Update(ctx, func(t *validation.Tracker) condition.Condition {
		t.RecordEviction(w.ID)
		return condition.Condition{}
	})
	return progress, nil
}

// drainNode takes one step in draining a node of any role.
func (r *Remover) drainNode(ctx context.Context, group topology.Ref, node kube.Node) (kube.Progress, error) {
	r.inUse.add(node.Instance)
	settings := r.cfg.Rolling[group]
	progress, err := r.cfg.Kubernetes.Drain(ctx, node, kube.DrainOptions{Unmanaged: settings.Unmanaged, ForceAfter: settings.ForceAfter})
	return r.checkOverdue(group, node, progress), err
}

// checkOverdue leaves out a drain that will be forced: it needs no operator.
func (r *Remover) checkOverdue(group topology.Ref, node kube.Node, progress kube.Progress) kube.Progress {
	if settings := r.cfg.Rolling[group]; !progress.Empty() && r.hasDrainedFor(node, settings.RecoveryLimit()) {
		r.overdue.add(group.Name)
		progress.Overdue = settings.ForceAfter == 0
	}
	return progress
}

// hasDrainedFor is false for a zero duration.
func (r *Remover) hasDrainedFor(node kube.Node, d time.Duration) bool {
	return d > 0 && !node.Draining.IsZero() && r.cfg.Now().Sub(node.Draining) >= d
}

// deregisterWorker returns a load balancer that still has connections to the instance, if any. One that Quorate may not
// change is left to Auto Scaling, which deregisters an instance when it terminates it.
func (r *Remover) deregisterWorker(ctx context.Context, w worker) (left string, err error) {
	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)
	refs := sortedRefs(w.balancers)
	states, err := r.cfg.Resources.Balancers.With(w.balancers).Health(ctx, refs)
	if err != nil {
		return "", err
	}
	for _, ref := range refs {
		state := states[ref][w.ID]
		if state != "" && state != controlplane.TargetDraining && state != controlplane.TargetUnhealthyDraining {
			if err := r.aws.deregister(ctx, ref.Kind, w.balancers[ref], w.ID); isDenied(err) {
				continue
			} else if err != nil {
				return "", fmt.Errorf("deregister from %s: %w", ref.Name, err)
			}
		}
		if state != "" {
			left = ref.Name
		}
	}
	return left, nil
}

// registerWorker puts an instance that stays back into the load balancers of its group.
func (r *Remover) registerWorker(ctx context.Context, instance string, balancers topology.Bindings) error {
	b := r.cfg.Resources.Balancers.With(balancers)
	for _, ref := range sortedRefs(balancers) {
		if err := b.Register(ctx, ref, instance); err != nil && !isDenied(err) {
			return fmt.Errorf("register %s with %s: %w", instance, ref.Name, err)
		}
	}
	return nil
}

func isDenied(err error) bool { return awsapi.Code(err) == "AccessDenied" }

func sortedRefs(ids topology.Bindings) (refs []topology.Ref) {
	for ref := range ids {
		refs = append(refs, ref)
	}
	return topology.SortRefs(refs)
}

// workerBalancers are the load balancers that are attached to a group, by whomever. It returns none for a group that trusts
// their health checks: Auto Scaling would terminate a deregistered instance in the middle of its drain.
func workerBalancers(live asgtypes.AutoScalingGroup) topology.Bindings {
	ids := topology.Bindings{}
	if strings.Contains(aws.ToString(live.HealthCheckType), "ELB") {
		return ids
	}
	for _, arn := range live.TargetGroupARNs {
		ids[topology.Ref{Kind: topology.KindTargetGroup, Name: arn[strings.LastIndex(arn, ":")+1:]}] = arn
	}
	for _, name := range live.LoadBalancerNames {
		ids[topology.Ref{Kind: topology.KindClassicELB, Name: name}] = name
	}
	return ids
}
