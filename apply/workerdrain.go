package apply

import (
	"context"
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
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// drainWorker takes one step in draining a node. As in kops, no pod is evicted before the instance has left the load
// balancers of its group.
func (r *run) drainWorker(ctx context.Context, group topology.Ref, w worker) (kube.Progress, error) {
	if len(w.balancers) > 0 {
		if err := r.applier.nodes.Cordon(ctx, w.node); err != nil { // first, so that a restart finds the node and puts it back
			return kube.Progress{}, err
		}
		if left, err := r.deregisterWorker(ctx, w); err != nil || left != "" {
			return kube.Progress{Balancer: left}, err
		}
	}
	return r.applier.nodes.Drain(ctx, w.node, r.in.Rolling[group])
}

// deregisterWorker returns a load balancer that still has connections to the instance, if any. One that Quorate may not
// change is left to Auto Scaling, which deregisters an instance when it terminates it.
func (r *run) deregisterWorker(ctx context.Context, w worker) (left string, err error) {
	ctx = r.withWorkerPermits(ctx, disruption.Finish, time.Now)
	b := r.applier.balancersBy(func() topology.Bindings { return w.balancers })
	refs := sortedRefs(w.balancers)
	states, err := b.health(ctx, refs)
	if err != nil {
		return "", err
	}
	for _, ref := range refs {
		state := states[ref][w.ID]
		if state != "" && state != controlplane.TargetDraining && state != controlplane.TargetUnhealthyDraining {
			if err := b.Deregister(ctx, ref, w.ID); isDenied(err) {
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
func (r *run) registerWorker(ctx context.Context, instance string, balancers topology.Bindings) error {
	b := r.applier.balancersBy(func() topology.Bindings { return balancers })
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

// releaseWorker returns a node to service that was being drained.
func (r *run) releaseWorker(ctx context.Context, m topology.Instance, node kube.Node) error {
	if group, attached := topology.Find[topology.AutoScalingGroup](r.in.Have, m.Group); attached && group.Role != topology.ControlPlane && !node.Draining.IsZero() {
		live, err := r.applier.groups.live(ctx, group)
		if err != nil {
			return err
		}
		if err := r.registerWorker(ctx, m.ID, workerBalancers(live)); err != nil {
			return err
		}
	}
	return r.applier.nodes.Release(ctx, node)
}

// taintsPerRun keeps a step of a large group well within [stepLimit].
const taintsPerRun = 100

// taintOld makes the scheduler prefer other nodes to those that are replaced next, so that a pod moves only once.
func (r *run) taintOld(ctx context.Context, workers []worker) error {
	todo := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool { return !w.Old || !w.known || w.Leaving || w.node.Tainted })
	for _, w := range todo[:min(len(todo), taintsPerRun)] {
		if err := r.applier.nodes.SetTaint(ctx, w.node, true); err != nil {
			return err
		}
	}
	return nil
}

// untaint removes that taint from the nodes that stay: the commit was reverted, or the rollout has halted.
func (r *run) untaint(ctx context.Context) error {
	halted, done := r.control.Halted(), 0
	for _, m := range r.in.Instances {
		if node := r.nodes[m.ID]; node.Tainted && !m.Gone() && (halted || !r.isOld(m)) && done < taintsPerRun {
			if err := r.applier.nodes.SetTaint(ctx, node, false); err != nil {
				return err
			}
			done++
		}
	}
	return nil
}

// isStale is [kube.Node.Stale].
func (r *run) isStale(m topology.Instance) bool {
	return m.Role == topology.Worker && !m.Launched.IsZero() && m.Launched.Before(r.in.Restore.Started)
}

// taintStale taints the stale workers of all groups at once, and not only of the one whose turn it is: a pod that is evicted
// must not land on any of them.
func (r *run) taintStale(ctx context.Context) error {
	var workers []worker
	for _, m := range r.in.Instances {
		if node, known := r.nodes[m.ID]; r.isStale(m) && r.isOld(m) && r.proceeds() && !r.control.Halted() {
			node.Stale = true
			workers = append(workers, worker{Instance: pace.Instance{Old: true}, node: node, known: known})
		}
	}
	return r.taintOld(ctx, workers)
}
