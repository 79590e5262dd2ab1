package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

// launchSkew is how much later than an instance's launch time Auto Scaling may date the launch activity.
const launchSkew = 30 * time.Second

// isUnlaunchedUpgrade reports whether the manifests revert a minor Kubernetes upgrade that never took effect: no API server was
// launched with it, and etcd's version is unchanged. It calls AWS only for groups that would be downgraded.
func (p Planner) isUnlaunchedUpgrade(ctx context.Context, want topology.Topology, state actual.State) (bool, error) {
	var prepared []topology.AutoScalingGroup
	for _, have := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		wanted, stays := topology.Find[topology.AutoScalingGroup](want, have.Ref())
		if !stays || !have.Role.ServesAPI() {
			continue
		}

		mayBeUpgraded := func(m topology.Instance) bool { return m.Group == have.Ref() && !runsAtMost(m, wanted) }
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
		launch, err := p.Observer.AWS.LastLaunch(ctx, group.Name)
		if err != nil {
			return false, fmt.Errorf("find out whether %s has launched an instance: %w", group.Ref(), err)
		}
		if limit := lastOldVersionLaunch(group.Ref(), state); limit.IsZero() || launch.Succeeded.After(limit) {
			return false, nil // an instance that has since been terminated may have run the newer version
		}
	}
	return true, nil
}

// runsAtMost reports whether the instance is known to run the group's desired minor version or an older one.
func runsAtMost(m topology.Instance, want topology.AutoScalingGroup) bool {
	if _, known := topology.MinorVersion(m.KubernetesVersion); known {
		return !isNewerMinor(m.KubernetesVersion, want.KubernetesVersion)
	}
	return m.Template == want.Template
}

func isNewerMinor(version, than string) bool {
	a, aKnown := topology.MinorVersion(version)
	b, bKnown := topology.MinorVersion(than)
	return aKnown && bKnown && a > b
}

// lastOldVersionLaunch returns the time up to which the group is known to have launched only the older version, or the zero time.
// It assumes that all current instances run the older version.
func lastOldVersionLaunch(group topology.Ref, state actual.State) time.Time {
	limit := topology.ParseMarks(state.Facts.Marks[group]).RolledFrom.At
	for _, m := range state.Instances {
		if launched := m.Launched.Add(launchSkew); m.Group == group && launched.After(limit) {
			limit = launched
		}
	}
	return limit
}
