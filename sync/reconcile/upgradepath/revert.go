package upgradepath

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// launchSkew is how much later than an instance's launch time Auto Scaling may date the launch activity.
const launchSkew = 30 * time.Second

// IsUnlaunched reports whether the manifests revert a minor Kubernetes upgrade that never took effect: no API server was
// launched with it, and etcd's version is unchanged. It calls AWS only for groups that would be downgraded.
func IsUnlaunched(ctx context.Context, aws actual.Reader, want topology.Topology, state actual.State) (bool, error) {
	var prepared []topology.AutoScalingGroup
	for _, have := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		wanted, stays := topology.Find[topology.AutoScalingGroup](want, have.Ref())
		if !stays || !have.Role.ServesAPI() {
			continue
		}

		mayBeUpgraded := func(instance topology.Instance) bool {
			return instance.Group == have.Ref() && !runsAtMost(instance, wanted)
		}
		if slices.ContainsFunc(state.Instances, mayBeUpgraded) {
			return false, nil
		}
		if isNewerMinor(have.KubernetesVersion, wanted.KubernetesVersion) {
			prepared = append(prepared, have)
		}
	}
	if len(prepared) == 0 || topology.EtcdVersions(want) != topology.EtcdVersions(state.Topology) {
		return false, nil
	}

	for _, group := range prepared {
		launch, err := aws.LastLaunch(ctx, group.Name)
		if err != nil {
			return false, fmt.Errorf("find out whether %s has launched an instance: %w", group.Ref(), err)
		}

		// An instance that has since been terminated may have run the newer version.
		limit := lastOldVersionLaunch(group.Ref(), state)
		if limit.IsZero() || launch.Succeeded.After(limit) {
			return false, nil
		}
	}
	return true, nil
}

// runsAtMost reports whether the instance is known to run the group's desired minor version or an older one.
func runsAtMost(instance topology.Instance, want topology.AutoScalingGroup) bool {
	if _, known := topology.MinorVersion(instance.KubernetesVersion); known {
		return !isNewerMinor(instance.KubernetesVersion, want.KubernetesVersion)
	}
	return instance.Template == want.Template
}

func isNewerMinor(version, than string) bool {
	a, aKnown := topology.MinorVersion(version)
	b, bKnown := topology.MinorVersion(than)
	return aKnown && bKnown && a > b
}

// lastOldVersionLaunch returns the time up to which the group is known to have launched only the older version, or the zero time.
// It assumes that all current instances run the older version.
func lastOldVersionLaunch(group topology.Ref, state actual.State) time.Time {
	limit := state.Facts.Marks[group].RolledFrom.At
	for _, instance := range state.Instances {
		if launched := instance.Launched.Add(launchSkew); instance.Group == group && launched.After(limit) {
			limit = launched
		}
	}
	return limit
}
