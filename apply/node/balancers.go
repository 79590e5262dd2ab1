package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/topology"
)

// deregisterWorkers calls [Remover.deregisterWorker] for workers of one group, and returns the results in their order.
func (r *Remover) deregisterWorkers(ctx context.Context, workers []worker) (stillConnected []string, _ error) {
	stillConnected = make([]string, len(workers))
	attached := slices.IndexFunc(workers, func(w worker) bool { return len(w.balancers) > 0 })
	if attached < 0 {
		return stillConnected, nil
	}

	balancers := workers[attached].balancers
	states, err := r.cfg.Reader.Targets(ctx, sortedRefs(balancers), balancers)
	if err != nil {
		return nil, err
	}

	err = forEach(workers, func(i int, w worker) (err error) {
		// Cordon first: after a restart, that is how Quorate finds the node to register it again.
		if err := r.cfg.Kubernetes.Cordon(ctx, w.node); err != nil {
			return err
		}

		stillConnected[i], err = r.deregisterWorker(ctx, w, states)
		return err
	})
	return stillConnected, err
}

// deregisterWorker deregisters a worker from the load balancers of its group. It returns the name of one that still has
// connections to the instance, or "" if none has. If Quorate may not change a load balancer, it is skipped: Auto Scaling
// deregisters the instance at termination.
func (r *Remover) deregisterWorker(ctx context.Context, w worker, states actual.Targets) (stillConnected string, err error) {
	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)
	for _, ref := range sortedRefs(w.balancers) {
		state := states[ref][w.ID]
		if state == "" {
			continue
		}

		isDraining := state == actual.TargetDraining || state == actual.TargetUnhealthyDraining
		if !isDraining {
			err := r.aws.deregister(ctx, ref.Kind, w.balancers[ref], w.ID)
			if isDenied(err) {
				continue
			}
			if err != nil {
				return "", fmt.Errorf("deregister %s from %s: %w", w.ID, ref.Name, err)
			}
		}
		stillConnected = actual.BalancerName(ref)
	}
	return stillConnected, nil
}

// registerWorker registers an instance that returns to service with the load balancers of its group.
func (r *Remover) registerWorker(ctx context.Context, instance string, balancers topology.Bindings) error {
	attached := r.cfg.Resources.Balancers.WithBindings(balancers)
	for _, ref := range sortedRefs(balancers) {
		if err := attached.Register(ctx, ref, instance); err != nil && !isDenied(err) {
			return fmt.Errorf("register %s with %s: %w", instance, ref.Name, err)
		}
	}
	return nil
}

func isDenied(err error) bool { return awscall.Code(err) == "AccessDenied" }

func sortedRefs[V any](byRef map[topology.Ref]V) []topology.Ref {
	return topology.SortRefs(slices.Collect(maps.Keys(byRef)))
}

// workerBalancers returns all load balancers that are attached to a group, including those that Quorate did not attach. It
// returns none if the group uses ELB health checks, because Auto Scaling would then terminate a deregistered instance in the
// middle of its drain.
func workerBalancers(live asgtypes.AutoScalingGroup) topology.Bindings {
	ids := topology.Bindings{}
	if strings.Contains(aws.ToString(live.HealthCheckType), "ELB") {
		return ids
	}

	for _, arn := range live.TargetGroupARNs {
		name := arn[strings.LastIndex(arn, ":")+1:]
		ids[topology.Ref{Kind: topology.KindTargetGroup, Name: name}] = arn
	}
	for _, name := range live.LoadBalancerNames {
		ids[topology.Ref{Kind: topology.KindClassicELB, Name: name}] = name
	}
	return ids
}
