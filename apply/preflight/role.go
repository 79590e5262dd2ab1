package preflight

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// CheckRole asks IAM whether the caller may create and delete every resource that the cluster owns, and replace the instances of
// its groups, regardless of the current plan. It ignores in.Changes, and resources with a lifecycle override. It returns an error
// if IAM could not be queried.
func CheckRole(ctx context.Context, clients awsapi.Clients, in Input, overrides topology.LifecycleOverrides) (Findings, error) {
	in.Changes = nil
	for ref, want := range in.Want.All() {
		overridden := slices.ContainsFunc(topology.TasksOf(ref.Kind), func(task topology.Task) bool {
			return overrides.Find(task.Name, ref.Name).Lifecycle != topology.Sync
		})
		if overridden || topology.OwnershipOf(want) != topology.Owned {
			continue
		}

		creation := Change{Ref: ref, Want: want}
		deletion := Change{Ref: ref, Have: want}
		in.Changes = append(in.Changes, creation, deletion)

		if ref.Kind == topology.KindAutoScalingGroup || ref.Kind == topology.KindLaunchTemplate {
			rollout := Change{Ref: ref, Want: want, Have: want, Fields: []string{"template", "instances"}}
			in.Changes = append(in.Changes, rollout)
		}
	}

	var findings Findings
	if err := checkPermissions(ctx, clients, in, &findings); err != nil {
		return Findings{}, err
	}
	return findings, nil
}
