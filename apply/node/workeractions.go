package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
)

// NewWorker returns the facts about an instance that the observation has. The caller adds what the operation has decided.
func (r *Remover) NewWorker(instance topology.Instance) *Worker {
	w := &Worker{
		Instance:    instance,
		Node:        r.in.Kubernetes.Nodes.ByInstance[instance.ID],
		Settings:    r.in.Rolling[instance.Owner()],
		Now:         r.cfg.Now(),
		Paused:      r.in.Paused.IsSet(),
		LastAdvance: r.in.Limits.DrainAdvanced[instance.ID],
	}
	w.Node.Stale = r.in.PredatesRestore(instance)

	for _, balancer := range r.in.Balancers {
		// With ELB health checks, Auto Scaling would terminate a deregistered instance in the middle of its drain.
		if !balancer.IsOfService() && r.in.Facts.UsesBalancerHealth[instance.Group] {
			continue
		}

		if balancer.TargetsPods {
			continue // their connections end with the pods, before the node is empty
		}

		state, isTarget := balancer.Targets[instance.ID]
		if (isTarget || balancer.Err != nil) && balancer.MayTarget(instance.Owner()) {
			w.Targets = append(w.Targets, Target{Balancer: balancer, State: state})
		} else if slices.Contains(balancer.Groups, instance.Owner()) {
			w.IsDeregistered = true
		}
	}
	return w
}

// ExecuteAll executes the same action for several workers of a group at once, and records its effect in their facts. An action that the
// gate or AWS puts off sets [Worker.Refused], and holds up no other worker. [Terminate] needs [Remover.TerminateWorkers].
func (r *Remover) ExecuteAll(ctx context.Context, verb Verb, workers []*Worker) error {
	return r.forEachWorker(ctx, verb, workers, func(ctx context.Context, w *Worker) (err error) {
		switch verb {
		case Cordon:
			w.Node, err = r.cfg.Kubernetes.Cordon(ctx, w.Node)
			return err
		case Restart:
			w.Node.Draining, w.Drained, w.Progress = time.Time{}, false, kubeclient.Progress{}
			return nil // the next cordon records the time
		case Deregister:
			return r.deregisterWorker(ctx, w)
		case Register:
			w.IsDeregistered = false
			return r.registerWorker(ctx, w.Instance)
		case Drain:
			return r.drainWorker(ctx, w)
		case MakeRoom:
			return r.detachWorker(ctx, w)
		case Release:
			return r.releaseWorker(ctx, w)
		default:
			return fmt.Errorf("unknown move %q for a worker", verb)
		}
	})
}

// forEachWorker calls act with a context in which the gate decides each disruptive call for that worker.
func (r *Remover) forEachWorker(ctx context.Context, verb Verb, workers []*Worker, act func(context.Context, *Worker) error) error {
	return forEach(workers, func(_ int, w *Worker) error {
		err := act(r.cfg.Gate.WithPermits(ctx, disruption.Finish, w.Owner(), w.ID), w)
		if condition.IsWait(err) {
			w.Refused = condition.WaitReason(err)
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", verb, w.ID, err)
		}
		return nil
	})
}

// deregisterWorker deregisters a worker from the load balancers of its group. If Quorate may not change one, it is skipped: Auto
// Scaling deregisters the instance at termination.
func (r *Remover) deregisterWorker(ctx context.Context, w *Worker) error {
	for i, target := range w.Targets {
		if !target.needsDeregistration() {
			continue
		}

		err := r.aws.deregister(ctx, target.Balancer.Kind(), target.Balancer.ID, w.ID)
		switch {
		case isDenied(err):
			w.Targets[i].State = ""
		case err != nil:
			return fmt.Errorf("from %s: %w", target.Balancer.Name(), err)
		default:
			w.Targets[i].State = actual.TargetDraining
		}
	}
	return nil
}

// drainWorker evicts the pods that may leave now. For a worker that is still in a load balancer of its group, that is a dry run.
func (r *Remover) drainWorker(ctx context.Context, w *Worker) (err error) {
	w.Drained = true
	w.Progress, err = r.drainNode(ctx, w.Owner(), w.Node, kubeclient.DrainOptions{Keep: w.Keep, DryRun: w.isRegistered()})
	if err != nil || !w.Progress.IsDrained() || !w.Node.Ready || w.isRegistered() {
		return err
	}

	w.Progress.DrainedAt, err = r.cfg.Kubernetes.RecordDrained(ctx, w.Node)
	return err
}

// drainNode advances the drain of a node of any role, and returns what is left. It adds the group's settings to the options.
func (r *Remover) drainNode(ctx context.Context, group topology.Ref, node kube.Node, options kubeclient.DrainOptions) (kubeclient.Progress, error) {
	options.Unmanaged = r.in.Rolling[group].Unmanaged
	options.ForceAfter = r.in.Rolling[group].ForceAfter
	options.Cache = &r.drainCache
	return r.cfg.Kubernetes.Drain(ctx, node, options)
}

// detachWorker takes a worker out of its group, which then launches the successor. The tag comes first: without it, the instance would
// keep running, and neither Quorate nor an operator would know why.
func (r *Remover) detachWorker(ctx context.Context, w *Worker) error {
	if err := r.groups.TagInstance(ctx, w.ID, topology.TagDetachedFrom, w.Group.Name); err != nil {
		return fmt.Errorf("record its group: %w", err)
	}
	if err := r.aws.detach(ctx, w.Group.Name, w.ID); err != nil {
		return err
	}

	w.Detached, w.Group = w.Group, topology.Ref{}
	return nil
}

// releaseWorker returns a worker to service. If its drain was tried, it marks it for a later attempt.
func (r *Remover) releaseWorker(ctx context.Context, w *Worker) error {
	w.Released = true
	if err := r.registerWorker(ctx, w.Instance); err != nil {
		return err
	}
	if w.Held.IsSet() {
		return r.cfg.Kubernetes.Uncordon(ctx, w.Node)
	}
	return r.cfg.Kubernetes.PostponeDrain(ctx, w.Node)
}

// registerWorker registers an instance that returns to service with the load balancers of its group.
func (r *Remover) registerWorker(ctx context.Context, instance topology.Instance) error {
	group, _ := topology.Find[topology.AutoScalingGroup](r.in.Have(), instance.Owner())
	for _, ref := range group.Balancers() {
		id, _ := r.in.Bindings.ID(ref)
		resolved := topology.Ref{Kind: actual.Balancer{ID: id}.Kind(), Name: ref.Name}

		err := r.cfg.Resources.Balancers.WithBindings(topology.Bindings{resolved: id}).Register(ctx, resolved, instance.ID)
		if err != nil && !isDenied(err) {
			return fmt.Errorf("register %s with %s: %w", instance.ID, actual.BalancerName(ref), err)
		}
	}
	return nil
}

// TerminateWorkers is the only place that terminates a worker, apart from the operations that must skip the drain.
func (r *Remover) TerminateWorkers(ctx context.Context, workers []*Worker) error {
	unreplaced := slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return !w.Unreplaced || w.Group.IsZero() })
	lowering, err := r.prepareToShrink(ctx, unreplaced)
	if err != nil {
		return err
	}

	err = r.forEachWorker(ctx, Terminate, workers, func(ctx context.Context, w *Worker) (err error) {
		if w.Group.IsZero() {
			err = r.aws.terminateInEC2(ctx, w.ID)
		} else {
			err = r.aws.terminateInGroup(ctx, w.ID, capacityChange(slices.Contains(lowering, w)))
		}

		w.Terminated = err == nil
		return err
	})
	if len(lowering) == 0 {
		return err
	}
	return errors.Join(err, r.recordUsedSurge(ctx, lowering[0].Group.Name))
}

func isDenied(err error) bool { return awscall.Code(err) == "AccessDenied" }
