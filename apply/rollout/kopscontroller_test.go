package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestKopsControllerIsRestartedOnePodAtATime(t *testing.T) {
	updated := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	old := kube.Pod{Ready: true, Created: updated.Add(-time.Hour)}
	restarted := kube.Pod{Ready: true, Created: updated.Add(time.Second)}
	starting := kube.Pod{Created: restarted.Created}

	for name, tc := range map[string]struct {
		keepsProfile, isAddonPending bool
		podA, podB                   kube.Pod
		wantEvicted                  string
		wantWait                     bool
	}{
		"a group that keeps its profile needs no restart":   {keepsProfile: true, podA: old, podB: old},
		"a pod would read the old list before the update":   {isAddonPending: true, podA: old, podB: old, wantWait: true},
		"one of two old pods is restarted":                  {podA: old, podB: old, wantEvicted: "b", wantWait: true},
		"the other stays until its peer is ready":           {podA: old, podB: starting, wantWait: true},
		"the other stays while its peer has no pod":         {podA: old, wantWait: true},
		"then it is restarted too":                          {podA: old, podB: restarted, wantEvicted: "a", wantWait: true},
		"a pod of the same second may have read either one": {podA: kube.Pod{Ready: true, Created: updated}, podB: restarted, wantEvicted: "a", wantWait: true},
		"the group goes on once all are new":                {podA: restarted, podB: restarted},
	} {
		t.Run(name, func(t *testing.T) {
			var in input.Cluster
			in.Topology = clusterWithProfile(t, "nodes")
			in.Want = clusterWithProfile(t, "jobs")
			if tc.keepsProfile {
				in.Want = in.Topology
			}

			in.Kubernetes = actual.Kubernetes{Nodes: actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}, AddonsUpdatedAt: updated}
			if !tc.isAddonPending {
				in.Kubernetes.Addons = addons.Hashes(in.Want)
			}
			for i, pod := range []kube.Pod{tc.podA, tc.podB} {
				id := string(rune('a' + i))
				pod.Name, pod.Node, pod.Component = id, id, "kops-controller"
				in.Instances = append(in.Instances, topology.Instance{ID: id, Role: topology.ControlPlane, State: "running"})
				in.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Ready: true}
				if !pod.Created.IsZero() {
					in.Kubernetes.Pods = append(in.Kubernetes.Pods, pod)
				}
			}

			group, _ := in.Want.Get(topology.AutoScalingGroup{Name: "nodes"}.Ref())
			got := restartKopsController(in, diff.Change{Ref: group.Ref(), Want: group})

			var want []action.Action
			if tc.wantEvicted != "" {
				want = []action.Action{action.CheckPause{}, action.EvictPod{Pod: tc.wantEvicted}}
			}
			if !slices.Equal(got.Actions, want) {
				t.Errorf("actions = %v, want %v", got.Actions, want)
			}
			if got.Wait.IsSet() != tc.wantWait {
				t.Errorf("wait = %q, want one: %t", got.Wait, tc.wantWait)
			}
		})
	}
}

// clusterWithProfile returns a control plane, a group of workers with an instance profile, and kops-controller's entry in the channel.
func clusterWithProfile(t *testing.T, name string) topology.Topology {
	t.Helper()
	profile := topology.InstanceProfile{Name: name, Ownership: topology.Shared}
	template := topology.LaunchTemplate{Name: "nodes", InstanceProfile: profile.Ref(), Ownership: topology.Owned}
	channel := "spec: {addons: [{name: " + addons.KopsController + ", manifestHash: " + name + "}]}"

	cluster, err := topology.New(profile, template,
		topology.AutoScalingGroup{Name: "master", Role: topology.ControlPlane, Ownership: topology.Owned},
		topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref(), Ownership: topology.Owned},
		topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
	)
	if err != nil {
		t.Fatal(err)
	}
	return cluster
}
