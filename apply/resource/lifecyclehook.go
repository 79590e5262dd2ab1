package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/topology"
)

// Lifecycle hooks carry no tags: whose the group is, his are the hooks with kops's names.
func (e env) lifecycleHooks() row {
	api := e.clients.AutoScaling
	return handled(putting(func(ctx context.Context, t task[topology.LifecycleHook]) error { // instances that wait already are not touched
		_, err := api.PutLifecycleHook(ctx, &autoscaling.PutLifecycleHookInput{
			AutoScalingGroupName: t.idOf(t.want.Group), LifecycleHookName: &t.want.Name, LifecycleTransition: &t.want.Transition,
			DefaultResult: &t.want.DefaultResult, HeartbeatTimeout: aws.Int32(int32(t.want.Heartbeat)),
		})
		return err
	}, calling(api.DeleteLifecycleHook, func(t task[topology.LifecycleHook], in *autoscaling.DeleteLifecycleHookInput) { // and lets the instances go that wait for it
		in.AutoScalingGroupName = &t.have.Group.Name
		in.LifecycleHookName = &t.have.Name
	})))
}

// putting handles what is put on an Auto Scaling group. It has no AWS id, and is bound to its own reference's name. One
// call makes it, or makes the one of its name what is wanted.
func putting[T topology.Resource](put, remove func(context.Context, task[T]) error) handler[T] {
	return handler[T]{
		make:   func(ctx context.Context, t task[T]) (string, error) { return t.want.Ref().Name, put(ctx, t) },
		fields: []field[T]{{"*", put, later}}, remove: remove, late: groupNew, inUse: GroupBusy,
	}
}
