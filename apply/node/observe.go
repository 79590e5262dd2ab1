package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// worker is an instance of a group that rolls, as AWS and Kubernetes see it.
type worker struct {
	pace.Instance
	node     kube.Node
	known    bool // Kubernetes has a node for it
	asked    bool // its drain was taken a step further, with this progress
	progress kube.Progress
	observed time.Time // when what is decided about it begins to age
	// balancers are those of its group, with their ids; none if it is detached.
	balancers topology.Bindings
}

// advanceDrains takes the nodes of a group that are being drained a step further, which is how it is known
// whether anything blocks them. That can take long, so the group is observed again afterwards.
func (r *Remover) advanceDrains(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool) (pace.Group, []worker, error) {
	drains := map[string]kube.Progress{}
	all, workers, err := r.observeWorkers(ctx, group, old, drains)
	if err != nil {
		return all, workers, err
	}
	for _, w := range workers {
		if !w.Draining || !w.Old || w.Leaving {
			continue
		}
		if drains[w.ID], err = r.drainWorker(ctx, group.Ref(), w); err != nil {
			return all, workers, err
		}
	}
	if len(drains) == 0 {
		return all, workers, nil
	}
	return r.observeWorkers(ctx, group, old, drains)
}

// observeWorkers joins the group as it is now with each instance's node and the progress of its drain.
func (r *Remover) observeWorkers(ctx context.Context, group topology.AutoScalingGroup, old func(topology.Instance) bool, drains map[string]kube.Progress) (all pace.Group, workers []worker, err error) {
	nodes := map[string]kube.Node{}
	if r.cfg.Kubernetes != nil && group.Role != topology.Bastion { // bastions are no nodes
		if nodes, err = r.cfg.Kubernetes.Nodes(ctx); err != nil {
			return all, nil, err
		}
	}
	observed := time.Now()
	live, err := r.groups.Live(ctx, group)
	if err != nil {
		return all, nil, err
	}
	all.Desired, all.Settings = int(aws.ToInt32(live.DesiredCapacity)), r.cfg.Rolling[group.Ref()]
	for _, m := range r.cfg.Instances {
		if m.Group != group.Ref() && m.Detached != group.Ref() || m.Warm() {
			continue
		}
		w := worker{Instance: asSeen(m, group, live, old(m)), observed: observed}
		if !w.Detached {
			w.balancers = workerBalancers(live)
		}
		if len(nodes) > 0 {
			w.node, w.known = nodes[m.ID]
			w.node = r.withRemovalReason(w.node, m)
			w.Ready = w.Ready && w.node.Ready && r.cfg.Health.IsValidated(m.ID)
			w.Draining = !w.node.Draining.IsZero()
			w.Blocked = w.node.SetAside
		}
		if w.progress, w.asked = drains[m.ID]; w.asked {
			w.Blocked = len(w.progress.Blocked) > 0
		}
		workers = append(workers, w)
		all.Instances = append(all.Instances, w.Instance)
	}
	if len(drains) == 0 { // once is enough
		err = r.completeHooks(r.WithPermits(ctx, disruption.Finish, time.Now), group.Ref(), resource.GroupOf(live), nodes)
	}
	return all, workers, err
}

// asSeen joins what this reconcile saw of an instance with what its group says now.
func asSeen(m topology.Instance, group topology.AutoScalingGroup, live asgtypes.AutoScalingGroup, old bool) pace.Instance {
	seen := pace.Instance{
		ID: m.ID, Zone: m.Zone, Launched: m.Launched, Old: old,
		Detached: m.Detached == group.Ref(), Leaving: m.Gone(), Ready: m.State == "running",
	}
	if seen.Detached {
		return seen
	}
	i := slices.IndexFunc(live.Instances, func(i asgtypes.Instance) bool { return aws.ToString(i.InstanceId) == m.ID })
	if i < 0 {
		seen.Leaving = true // it left since this reconcile began
		return seen
	}
	member := live.Instances[i]
	seen.Leaving = seen.Leaving || strings.HasPrefix(string(member.LifecycleState), "Terminat") || strings.HasPrefix(string(member.LifecycleState), "Detach")
	seen.Ready = seen.Ready && member.LifecycleState == asgtypes.LifecycleStateInService && aws.ToString(member.HealthStatus) == "Healthy"
	return seen
}
