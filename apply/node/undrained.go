package node

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/topology"
)

// Undrained removes instances without regard to what runs on them. The caller attaches the permits.
type Undrained struct{ r *Remover }

// WithoutDrain is for an operation that has drained its instances in its own way, or cannot. internal/archtest lists the
// callers, each with its reason.
func (r *Remover) WithoutDrain() Undrained { return Undrained{r} }

// Terminate terminates an instance at once. Auto Scaling would first wait for lifecycle hooks and load balancers.
func (u Undrained) Terminate(ctx context.Context, instance string) error {
	return u.r.aws.terminateInEC2(ctx, instance)
}

// TerminateInGroup is [Undrained.Terminate] for an instance that its group counts, and tells the group.
func (u Undrained) TerminateInGroup(ctx context.Context, instance string) error {
	inGroup := u.r.aws.terminateInGroup(ctx, instance, false)
	if err := u.Terminate(ctx, instance); err != nil {
		return errors.Join(err, inGroup)
	}
	return nil // its group notices that
}

// Detach makes a group launch a successor for an instance that cannot be terminated.
func (u Undrained) Detach(ctx context.Context, group, instance string) error {
	return u.r.aws.detach(ctx, group, instance)
}

// DeleteGroup deletes a group with its instances. It returns nil once they are gone.
func (u Undrained) DeleteGroup(ctx context.Context, group string) error {
	return u.r.aws.deleteGroup(ctx, group)
}

// SetDesiredToZero lowers the minimum and the desired capacity of a group.
func (u Undrained) SetDesiredToZero(ctx context.Context, group string) error {
	return u.r.aws.resize(ctx, group, aws.Int32(0), nil, aws.Int32(0))
}

// ScaleToZero lowers a group's desired capacity and bounds. In later reconciles it terminates what Auto Scaling leaves running.
func (u Undrained) ScaleToZero(ctx context.Context, group topology.AutoScalingGroup, maxSize int) error {
	live, err := u.r.groups.Live(ctx, group)
	if err != nil {
		return err
	}
	limit := min(aws.ToInt32(live.MaxSize), int32(maxSize))
	if aws.ToInt32(live.MinSize)+aws.ToInt32(live.DesiredCapacity) > 0 || limit < aws.ToInt32(live.MaxSize) {
		return u.r.aws.resize(ctx, group.Name, aws.Int32(0), &limit, aws.Int32(0))
	}
	for _, i := range live.Instances {
		err = errors.Join(err, u.finishInstance(ctx, group, i))
	}
	for _, m := range u.r.cfg.Instances {
		if m.Detached == group.Ref() && m.State != "shutting-down" {
			err = errors.Join(err, u.Terminate(ctx, m.ID))
		}
	}
	return err
}

// finishInstance acts on an instance of a group whose desired capacity is zero.
func (u Undrained) finishInstance(ctx context.Context, group topology.AutoScalingGroup, i asgtypes.Instance) error {
	id := aws.ToString(i.InstanceId)
	spared := aws.ToBool(i.ProtectedFromScaleIn) || slices.Contains(group.SuspendedProcesses, "Terminate")
	switch state := i.LifecycleState; {
	case state == asgtypes.LifecycleStateStandby, state == asgtypes.LifecycleStateInService && spared:
		return u.r.aws.terminateInGroup(ctx, id, false)
	case state == asgtypes.LifecycleStateTerminatingWait: // the termination handler stops with the cluster
		return u.r.completeOwnHooks(ctx, group.Ref(), id)
	}
	return nil
}

// EmptyLoadBalancer takes all instances out of a Classic load balancer that is to be deleted, so that their connections
// drain. It does nothing for a resource of another kind.
func (r *Remover) EmptyLoadBalancer(ctx context.Context, balancer topology.Ref) error {
	if balancer.Kind != topology.KindClassicELB {
		return nil
	}
	name, err := resource.RequireID(r.cfg.Resources.IDs(), balancer)
	if err != nil {
		return err
	}
	if err := r.groups.DetachClassic(ctx, name); err != nil {
		return err
	}
	states, err := r.cfg.Resources.Balancers.Health(ctx, []topology.Ref{balancer})
	if err != nil {
		return resource.IgnoreNotFound(err, resource.BalancerBusy)
	}
	for instance, state := range states[balancer] {
		if state != controlplane.TargetDraining { // no group has registered it
			err = errors.Join(err, r.aws.deregister(ctx, balancer.Kind, name, instance))
		}
	}
	return err
}
