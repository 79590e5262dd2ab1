package reconcile

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/topology"
)

// launchSkew is how long after an instance's launch time Auto Scaling may date the activity that launched it.
const launchSkew = 30 * time.Second

// isUnlaunchedUpgrade reports that the manifests take back a minor upgrade of Kubernetes that was only prepared: no API server was
// launched with it, and etcd has its version. It makes a request only for a group that would be downgraded.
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
	if len(prepared) == 0 || disruption.EtcdVersions(want) != disruption.EtcdVersions(state.Topology) {
		return false, nil
	}
	for _, group := range prepared {
		launch, err := p.Watcher.LastLaunch(ctx, group.Name)
		if err != nil {
			return false, fmt.Errorf("find out whether %s has launched an instance: %w", group.Ref(), err)
		}
		if limit := lastHarmlessLaunch(group.Ref(), state); limit.IsZero() || launch.Succeeded.After(limit) {
			return false, nil // an instance that is gone by now may have run the newer version
		}
	}
	return true, nil
}

// runsAtMost reports that an instance is known not to run a newer minor version than the group is to have.
func runsAtMost(m topology.Instance, want topology.AutoScalingGroup) bool {
	if _, known := topology.Minor(m.KubernetesVersion); known {
		return !isNewerMinor(m.KubernetesVersion, want.KubernetesVersion)
	}
	return m.Template == want.Template
}

func isNewerMinor(version, than string) bool {
	a, aKnown := topology.Minor(version)
	b, bKnown := topology.Minor(than)
	return aKnown && bKnown && a > b
}

// lastHarmlessLaunch is the time up to which a group has launched only the older version; zero if that is unknown.
func lastHarmlessLaunch(group topology.Ref, state actual.State) time.Time {
	limit := repair.Read(state.Facts.Marks[group]).From.At
	for _, m := range state.Instances {
		if launched := m.Launched.Add(launchSkew); m.Group == group && launched.After(limit) {
			limit = launched
		}
	}
	return limit
}
