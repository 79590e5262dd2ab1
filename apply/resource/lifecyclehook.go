package resource

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/topology"
)

// lifecycleHooks returns the handler for lifecycle hooks. Hooks have no tags, so a hook belongs to the cluster if its group does
// and it has one of the names that kops uses.
func (e env) lifecycleHooks() kindHandler {
	api := e.clients.AutoScaling

	// Updating a hook does not affect instances that are already waiting on it.
	put := func(ctx context.Context, t task[topology.LifecycleHook]) error {
		_, err := api.PutLifecycleHook(ctx, &autoscaling.PutLifecycleHookInput{
			AutoScalingGroupName: t.idOf(t.want.Group),
			LifecycleHookName:    &t.want.Name,
			LifecycleTransition:  &t.want.Transition,
			DefaultResult:        &t.want.DefaultResult,
			HeartbeatTimeout:     aws.Int32(int32(t.want.Heartbeat)),
		})
		return err
	}

	// Deleting a hook releases the instances that are waiting on it.
	remove := sdkCall(api.DeleteLifecycleHook, func(t task[topology.LifecycleHook], in *autoscaling.DeleteLifecycleHookInput) {
		in.AutoScalingGroupName = &t.have.Group.Name
		in.LifecycleHookName = &t.have.Name
	})

	return newKindHandler(groupSubresourceHandler(put, remove))
}

// groupSubresourceHandler returns a handler for a resource that is part of an Auto Scaling group, such as a lifecycle hook. Such
// a resource has no AWS ID, so Quorate's name for it serves as the ID. put both creates and updates it.
func groupSubresourceHandler[T topology.Resource](put, remove func(context.Context, task[T]) error) handler[T] {
	return handler[T]{
		create: func(ctx context.Context, t task[T]) (string, error) {
			if err := put(ctx, t); err != nil {
				return "", err
			}
			return t.want.Ref().Name, nil
		},
		updaters: []fieldUpdater[T]{
			{
				fields: []string{anyField},
				update: put,
			},
		},
		remove:   remove,
		notReady: groupNotVisible,
		inUse:    GroupBusy,
	}
}
