package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/internal/topology"
)

// Undrained removes instances without draining them. The caller must authorize the AWS calls in the context, with
// disruption.WithPermits.
type Undrained struct{ remover *Remover }

// WithoutDrain returns the removal calls for an operation that has drained its instances in its own way, or cannot drain them.
// internal/archtest lists the allowed callers, each with its reason.
func (r *Remover) WithoutDrain() Undrained { return Undrained{remover: r} }

// Terminate terminates an instance at once through EC2. Auto Scaling would first wait for lifecycle hooks and load balancers.
func (u Undrained) Terminate(ctx context.Context, instance string) error {
	return u.remover.aws.terminateInEC2(ctx, instance)
}

// TerminateInGroup terminates an active member of a group through Auto Scaling, so that the group replaces it. It then also
// terminates the instance through EC2, which does not wait for hooks.
func (u Undrained) TerminateInGroup(ctx context.Context, instance string) error {
	groupErr := u.remover.aws.terminateInGroup(ctx, instance, keepCapacity)
	if err := u.Terminate(ctx, instance); err != nil {
		return errors.Join(err, groupErr)
	}
	return nil // even if the first call failed, the group notices the termination
}

// Detach removes an instance that cannot be terminated from its group, so that the group launches a replacement.
func (u Undrained) Detach(ctx context.Context, group, instance string) error {
	return u.remover.aws.detach(ctx, group, instance)
}

// DeleteGroup deletes a group with its instances. It returns nil once they are gone.
func (u Undrained) DeleteGroup(ctx context.Context, group string) error {
	return u.remover.aws.deleteGroup(ctx, group)
}

// SetDesiredToZero sets the minimum size and the desired capacity of a group to zero.
func (u Undrained) SetDesiredToZero(ctx context.Context, group string) error {
	return u.remover.aws.resize(ctx, group, groupSizes{minSize: aws.Int32(0), desired: aws.Int32(0)})
}

// ScaleToZero sets a group's minimum size and desired capacity to zero, and lowers its maximum to maxSize. In later reconciles
// it terminates the instances that Auto Scaling leaves running.
func (u Undrained) ScaleToZero(ctx context.Context, group topology.AutoScalingGroup, maxSize int) error {
	live, err := u.remover.groups.Describe(ctx, group)
	if err != nil {
		return err
	}

	limit := min(aws.ToInt32(live.MaxSize), int32(maxSize))
	wantsInstances := aws.ToInt32(live.MinSize)+aws.ToInt32(live.DesiredCapacity) > 0
	if wantsInstances || limit < aws.ToInt32(live.MaxSize) {
		return u.remover.aws.resize(ctx, group.Name, groupSizes{minSize: aws.Int32(0), maxSize: &limit, desired: aws.Int32(0)})
	}

	var errs []error
	for _, member := range live.Instances {
		errs = append(errs, u.terminateLingering(ctx, group, member))
	}
	for _, instance := range u.remover.in.Instances {
		if instance.Detached == group.Ref() && instance.State != "shutting-down" {
			errs = append(errs, u.Terminate(ctx, instance.ID))
		}
	}
	return errors.Join(errs...)
}

// terminateLingering handles an instance that remains in a group whose desired capacity is zero. It terminates one that is in
// standby or protected, and completes the hooks of one that is waiting to terminate.
func (u Undrained) terminateLingering(ctx context.Context, group topology.AutoScalingGroup, member asgtypes.Instance) error {
	id := aws.ToString(member.InstanceId)
	isProtected := aws.ToBool(member.ProtectedFromScaleIn) || slices.Contains(group.SuspendedProcesses, "Terminate")
	switch state := member.LifecycleState; {
	case state == asgtypes.LifecycleStateStandby, state == asgtypes.LifecycleStateInService && isProtected:
		return u.TerminateInGroup(ctx, id) // Auto Scaling alone may refuse while Terminate is suspended
	case state == asgtypes.LifecycleStateTerminatingWait: // the termination handler stops with the cluster
		return u.remover.completeOwnHooks(ctx, group.Ref(), id)
	}
	return nil
}

// DeregisterAllInstances deregisters all instances from a Classic load balancer that is to be deleted, so that their connections
// drain. It does nothing for a resource of another kind.
func (r *Remover) DeregisterAllInstances(ctx context.Context, balancer topology.Ref) error {
	if balancer.Kind != topology.KindClassicELB {
		return nil
	}

	name, err := resource.RequireID(r.cfg.Resources.IDs(), balancer)
	if err != nil {
		return err
	}
	if err := r.groups.DetachClassic(ctx, name); err != nil {
		return fmt.Errorf("detach it from its groups: %w", err)
	}

	states, err := r.cfg.Reader.Targets(ctx, []topology.Ref{balancer}, r.cfg.Resources.IDs())
	if err != nil {
		return resource.IgnoreNotFound(err, resource.BalancerBusy)
	}

	var errs []error
	for instance, state := range states[balancer] {
		if state != actual.TargetDraining { // still registered, so it was not registered by a group
			errs = append(errs, r.aws.deregister(ctx, balancer.Kind, name, instance))
		}
	}
	return errors.Join(errs...)
}
