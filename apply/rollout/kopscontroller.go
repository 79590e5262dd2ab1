package rollout

import (
	"slices"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// restartKopsController makes kops-controller admit a group's new instance profile, before the group can launch a node with it. It
// returns a wait until every pod is younger than the last update of the addons, and zero for any other change.
func restartKopsController(in input.Cluster, change diff.Change) action.Decision {
	if !addons.IntroducesNodeRole(in.Want, in.Have(), change.Want) || !in.Kubernetes.Nodes.HasAccess {
		return action.Decision{}
	}
	waitFor := func(why string) condition.Condition { return condition.Of(condition.RoleNotAdmitted, "why", why) }

	// A pod that started now would read the old list again.
	if in.Kubernetes.Addons[addons.KopsController] != addons.Hashes(in.Want)[addons.KopsController] {
		return action.Wait(waitFor("the control plane has yet to apply its addon"))
	}

	// One pod is restarted, and only while all are ready, so that other nodes can join meanwhile.
	var outdated string
	for _, instance := range in.Instances {
		node := in.Kubernetes.Nodes.ByInstance[instance.ID]
		if instance.Role != topology.ControlPlane || instance.IsGone() || !node.Ready {
			continue
		}

		i := slices.IndexFunc(in.Kubernetes.Pods, func(pod kube.Pod) bool {
			return pod.Component == "kops-controller" && pod.Node == node.Name && pod.Ready
		})
		if i < 0 {
			return action.Wait(waitFor("its pod on node " + node.Name + " is not ready"))
		}
		if pod := in.Kubernetes.Pods[i]; !pod.Created.After(in.Kubernetes.AddonsUpdatedAt) {
			outdated = pod.Name
		}
	}

	if outdated == "" {
		return action.Decision{}
	}
	return action.Do(action.CheckPause{}, action.EvictPod{Pod: outdated}).ThenWait(waitFor("its pod " + outdated + " is restarting"))
}
