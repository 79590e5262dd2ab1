package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// CompleteWorkerHooks is [Remover.completeHooks] for a worker group as it was observed.
func (r *Remover) CompleteWorkerHooks(ctx context.Context, group topology.Ref) error {
	var observed actual.Group
	for _, instance := range r.in.InstancesOf(group) {
		observed.Instances = append(observed.Instances, actual.GroupInstance{ID: instance.ID, Lifecycle: instance.Lifecycle})
	}
	return r.completeHooks(r.cfg.Gate.WithPermits(ctx, disruption.Finish, group), group, observed, r.in.Kubernetes.Nodes.ByInstance)
}

// completeHooks completes the termination hook for the instances that Quorate has drained itself. Without that an instance
// would hold its volumes until the hook times out. Instances that others terminated are left to the program that drains them.
func (r *Remover) completeHooks(ctx context.Context, group topology.Ref, live actual.Group, nodes map[string]kube.Node) error {
	for _, instance := range live.Instances {
		node, joined := nodes[instance.ID]
		if instance.Lifecycle != "Terminating:Wait" || !joined || node.Draining.IsZero() {
			continue
		}

		progress, err := r.drainNode(ctx, group, node, kubeclient.DrainOptions{})
		if err != nil {
			return fmt.Errorf("finish the drain of %s: %w", instance.ID, err)
		}
		if !progress.IsDrained() {
			continue // the instance was terminated in mid-drain, and still has pods
		}

		if err := r.completeOwnHooks(ctx, group, instance.ID); err != nil {
			return fmt.Errorf("complete the termination hook of %s: %w", instance.ID, err)
		}
	}
	return nil
}

// completeOwnHooks completes the termination hooks that Quorate owns. It ignores the group's other hooks, because it does not
// know their purpose.
func (r *Remover) completeOwnHooks(ctx context.Context, group topology.Ref, instance string) error {
	var errs []error
	for _, hook := range topology.Of[topology.LifecycleHook](r.in.Have()) {
		if hook.Group == group && hook.Transition == topology.Terminating && hook.Ownership == topology.Owned {
			errs = append(errs, r.aws.completeHook(ctx, group.Name, hook.Name, instance))
		}
	}
	return errors.Join(errs...)
}
