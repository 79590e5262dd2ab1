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
	"github.com/quorate/quorate/apply/kube"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// drainWorker takes one step in draining a node. As in kops, no pod is evicted before the instance has left the load
// balancers of its group.
func (r *Remover) drainWorker(ctx context.Context, group topology.Ref, w worker) (kube.Progress, error) {
	if len(w.balancers) > 0 {
		if err := r.cfg.Kubernetes.Cordon(ctx, w.node); err != nil { // first, so that a restart finds the node and puts it back
			return kube.Progress{}, err
		}
		if left, err := r.deregisterWorker(ctx, w); err != nil || left != "" {
			return kube.Progress{Balancer: left}, err
		}
	}
	return r.cfg.Kubernetes.Drain(ctx, w.node, r.cfg.Rolling[group])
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
