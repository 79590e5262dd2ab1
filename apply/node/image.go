package node

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// CheckImage returns a condition if the AMI in a version of the group's launch template no longer exists. A failed call returns
// none, so that this extra check never keeps Quorate from replacing a failed instance.
func CheckImage(
	ctx context.Context,
	reader actual.Reader,
	ids topology.Bindings,
	group topology.AutoScalingGroup,
	version string,
) condition.Condition {
	ami, err := reader.ImageOf(ctx, ids[group.LaunchTemplate], version)
	if err != nil {
		return condition.Condition{}
	}
	if ami == "" || !reader.IsImageGone(ctx, ami) {
		return condition.Condition{}
	}
	return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", group.Tags[topology.TagGroup]).WithSubject(group.Ref())
}

// RequireLaunchable returns a [*condition.WaitError] if the image that the group launches now has been deregistered. That may
// have happened since the plan was made.
func RequireLaunchable(ctx context.Context, reader actual.Reader, ids topology.Bindings, group topology.AutoScalingGroup) error {
	live, err := reader.Group(ctx, group.Name)
	if err != nil {
		return fmt.Errorf("check that a replacement can launch: %w", err)
	}
	return condition.WaitIdle(CheckImage(ctx, reader, ids, group, live.Version))
}
