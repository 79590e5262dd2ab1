package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/apply/pace"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/topology"
)

// worker is an instance of a group that is being rolled, with its state in AWS and in Kubernetes.
type worker struct {
	pace.Instance
	node          kube.Node
	hasNode       bool // Kubernetes has a node for the instance
	drainAdvanced bool // this reconcile has advanced the drain, and progress is the result
	progress      kubeclient.Progress
	observedAt    time.Time // when its group was read; AWS calls that remove it must follow within seconds
	// balancers are the load balancers of its group, with their IDs. A detached instance has none.
	balancers topology.Bindings
}

// advanceDrains advances the drains that are in progress in a group, which also shows whether anything blocks them. That can
// be slow, so it observes the group again afterwards. isOld selects the instances that are to be removed.
func (r *Remover) advanceDrains(
	ctx context.Context,
	group topology.InstanceGroup,
	isOld func(topology.Instance) bool,
) (pace.Group, []worker, error) {
	if err := r.awaitSwap(group.Ref()); err != nil {
		return pace.Group{}, nil, err
	}

	nodes, err := r.listNodes(ctx, group, r.in.Kubernetes.Nodes)
	if err != nil {
		return pace.Group{}, nil, err
	}
	state, workers, err := r.observeWorkers(ctx, group, isOld, nodes, nil)
	if err != nil {
		return pace.Group{}, nil, err
	}

	draining := slices.DeleteFunc(slices.Clone(workers), func(w worker) bool { return !w.Draining || !w.Old || w.Leaving })
	if len(draining) == 0 {
		return state, workers, nil
	}

	slices.SortStableFunc(draining, func(a, b worker) int { return a.node.Draining.Compare(b.node.Draining) })
	drains, err := r.drainWorkers(ctx, group.Ref(), draining)
	if err != nil {
		return pace.Group{}, nil, err
	}
	return r.observeWorkers(ctx, group, isOld, nodes, drains)
}

// observeAfresh also lists the nodes again. It precedes a termination without a drain, for which the instance must not have joined since.
func (r *Remover) observeAfresh(ctx context.Context, group topology.InstanceGroup) ([]worker, error) {
	nodes, err := r.listNodes(ctx, group, actual.Nodes{})
	if err != nil {
		return nil, err
	}

	_, workers, err := r.observeWorkers(ctx, group, r.IsOld, nodes, nil)
	return workers, err
}

// listNodes returns the observed nodes by instance ID. It asks Kubernetes only if there are none.
func (r *Remover) listNodes(ctx context.Context, group topology.InstanceGroup, observed actual.Nodes) (map[string]kube.Node, error) {
	switch {
	case r.cfg.Kubernetes == nil, group.InstanceRole() == topology.Bastion: // bastions do not join Kubernetes
		return map[string]kube.Node{}, nil
	case len(observed.ByInstance) > 0:
		return observed.ByInstance, nil
	}
	return r.cfg.Kubernetes.Nodes(ctx)
}

// observeWorkers reads a group from AWS, and joins its instances with their nodes and with the progress of each drain. If
// drains is empty, it also completes the termination hooks of drained instances.
func (r *Remover) observeWorkers(
	ctx context.Context,
	group topology.InstanceGroup,
	isOld func(topology.Instance) bool,
	nodes map[string]kube.Node,
	drains map[string]kubeclient.Progress,
) (state pace.Group, workers []worker, err error) {
	if pool, isPool := group.(topology.NodePool); isPool {
		state, workers = r.observePool(pool, isOld, nodes, drains)
		return state, workers, nil
	}

	scalingGroup, _ := group.(topology.AutoScalingGroup)
	now := time.Now()
	live, err := r.groups.Describe(ctx, scalingGroup)
	if err != nil {
		return pace.Group{}, nil, fmt.Errorf("observe the group's instances: %w", err)
	}

	surge := discovery.SurgeOf(live)
	state.Desired = max(surge.Size, r.in.Limits.Groups[group.Ref()].Capacity)
	state.Raised = surge.Count
	state.Settings = r.in.Rolling[group.Ref()]
	for _, observed := range r.in.InstancesOf(group.Ref()) {
		w := worker{Instance: newPaceInstance(observed, scalingGroup, live), observedAt: now}
		w.Old = isOld(observed)
		if !w.Detached {
			w.balancers = workerBalancers(live)
		}
		w = r.withNode(w, observed, nodes, drains)
		workers = append(workers, w)
		state.Instances = append(state.Instances, w.Instance)
	}

	if len(drains) == 0 { // only on the first observation; advanceDrains observes a second time
		ctx := r.WithPermits(ctx, disruption.Finish, time.Now)
		if err := r.completeHooks(ctx, group.Ref(), discovery.GroupOf(live), nodes); err != nil {
			return pace.Group{}, nil, err
		}
	}
	return state, workers, nil
}

// observePool is observeWorkers for one of Karpenter's groups. Unless the pool is static, it has no size to return to. Its working
// nodes then count as its size, so that the nodes which Karpenter adds and consolidates use up none of maxUnavailable.
func (r *Remover) observePool(
	pool topology.NodePool,
	isOld func(topology.Instance) bool,
	nodes map[string]kube.Node,
	drains map[string]kubeclient.Progress,
) (state pace.Group, workers []worker) {
	for _, observed := range topology.ActiveInstances(pool.Ref(), r.in.Instances) {
		instance := pace.Instance{
			ID:       observed.ID,
			Zone:     observed.Zone,
			Launched: observed.Launched,
			Old:      isOld(observed),
			Ready:    observed.InService(),
		}
		w := r.withNode(worker{Instance: instance, observedAt: time.Now()}, observed, nodes, drains)
		if w.node.Deleting && !w.Old {
			continue
		}

		if w.Ready {
			state.Desired++
		}
		workers = append(workers, w)
		state.Instances = append(state.Instances, w.Instance)
	}

	state.Desired = max(state.Desired, pool.Replicas)
	state.Settings = r.in.Rolling[pool.Ref()]
	state.CannotSurge = true
	return state, workers
}

// withNode returns a worker with the state of its node and of its drain.
func (r *Remover) withNode(w worker, observed topology.Instance, nodes map[string]kube.Node, drains map[string]kubeclient.Progress) worker {
	if len(nodes) > 0 {
		w.node, w.hasNode = nodes[observed.ID]
		w.node.Stale = r.isStale(observed)
		works := w.Ready && w.node.Ready
		w.Ready = works && !r.in.Machines[observed.ID].IsUnvalidated
		w.Validating = works && r.in.Machines[observed.ID].IsValidating
		w.Idle = r.in.Machines[observed.ID].IsIdle
		w.HasFailingPod = r.in.Machines[observed.ID].RunsFailingPod
		w.Draining = !w.node.Draining.IsZero()
		w.Blocked = w.node.DrainPostponed
	}

	w.progress, w.drainAdvanced = drains[observed.ID]
	if w.drainAdvanced {
		w.Blocked = r.isBlocked(observed.Owner(), w)
	}
	return w
}

// newPaceInstance combines an instance as it was observed for the plan with its current state in the Auto Scaling group.
func newPaceInstance(observed topology.Instance, group topology.AutoScalingGroup, live asgtypes.AutoScalingGroup) pace.Instance {
	instance := pace.Instance{
		ID:       observed.ID,
		Zone:     observed.Zone,
		Launched: observed.Launched,
		Detached: observed.Detached == group.Ref(),
		Leaving:  observed.IsGone(),
		Ready:    observed.State == "running",
	}
	if instance.Detached {
		return instance
	}

	i := slices.IndexFunc(live.Instances, func(i asgtypes.Instance) bool { return aws.ToString(i.InstanceId) == observed.ID })
	if i < 0 {
		instance.Leaving = true // it has left the group since this reconcile began
		return instance
	}

	member := live.Instances[i]
	lifecycle := string(member.LifecycleState)
	if topology.IsDetaching(lifecycle) {
		instance.Detached = true
		return instance
	}

	instance.Leaving = instance.Leaving || !topology.IsActiveLifecycle(lifecycle)
	instance.Ready = instance.Ready &&
		member.LifecycleState == asgtypes.LifecycleStateInService &&
		aws.ToString(member.HealthStatus) == "Healthy"
	return instance
}
