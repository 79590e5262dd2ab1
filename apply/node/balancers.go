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
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// deregisterWorker deregisters a worker from the load balancers of its group. It returns the name of one that still has
// connections to the instance, or "" if none has. If Quorate may not change a load balancer, it is skipped: Auto Scaling
// deregisters the instance at termination.
func (r *Remover) deregisterWorker(ctx context.Context, w worker) (stillConnected string, err error) {
	ctx = r.WithPermits(ctx, disruption.Finish, time.Now)
	refs := sortedRefs(w.balancers)
	states, err := r.cfg.Reader.Targets(ctx, refs, w.balancers)
	if err != nil {
		return "", err
	}

	for _, ref := range refs {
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
				return "", fmt.Errorf("deregister from %s: %w", ref.Name, err)
			}
		}
		stillConnected = ref.Name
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

func isDenied(err error) bool { return awsapi.Code(err) == "AccessDenied" }

func sortedRefs(ids topology.Bindings) []topology.Ref {
	return topology.SortRefs(slices.Collect(maps.Keys(ids)))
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
