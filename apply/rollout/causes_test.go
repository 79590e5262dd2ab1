package rollout

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// newWorkloadFailure has replaced i-a1, and with it one of the three pods of web. That one is now on i-new.
func newWorkloadFailure(t *testing.T) *rollout {
	return newWorkloadFailureOf(t, "i-a1", "i-a2", "i-b1")
}

// newWorkloadFailureOf is like [newWorkloadFailure], with one pod on each of the nodes.
func newWorkloadFailureOf(t *testing.T, nodes ...string) *rollout {
	r := newRollout(t)
	for i, node := range nodes {
		r.deploy(fmt.Sprint("web-", i+1), node, false)
	}
	r.reconcile(1)

	r.startRollout()
	r.in.Instances[len(r.in.Instances)-1].TemplateVersion = "2"
	r.in.Facts.Marks = map[topology.Ref]groupstatus.Marks{groupA: groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-01-01T00:00:00Z version=1"})}
	r.reconcile(requiredSuccesses)

	r.replace("i-a1")
	r.setPodState(crashLoop, "web-1")
	return r
}

func TestWhenAWorkloadSpeaksAgainstTheNewNodes(t *testing.T) {
	for name, tc := range map[string]struct {
		happens    func(*rollout)
		wantBlamed bool
	}{
		"it crashes on the new node, and runs on old ones": {
			happens:    func(*rollout) {},
			wantBlamed: true,
		},
		"the old nodes have lost its other pods, which crash on the new node too": {
			happens: func(r *rollout) {
				for _, name := range []string{"web-2", "web-3"} {
					r.pod(name).Node = "i-new"
					r.setPodState(crashLoop, name)
				}
			},
			wantBlamed: true,
		},
		"it crashes on an old node too": {
			happens: func(r *rollout) { r.setPodState(crashLoop, "web-2") },
		},
		"another of its pods runs on the new node": {
			happens: func(r *rollout) { r.pod("web-2").Node = "i-new" },
		},
		"it waits for room, which any node could have": {
			happens: func(r *rollout) { r.webPod().Node = "" },
		},
		"it waits for room, and the new node is smaller than the old ones": {
			happens: func(r *rollout) {
				r.webPod().Node = ""
				r.in.Kubernetes.Nodes.ByInstance["i-a2"] = kube.Node{Name: "i-a2", Ready: true, Memory: 8 << 30}
				r.in.Kubernetes.Nodes.ByInstance["i-new"] = kube.Node{Name: "i-new", Ready: true, Memory: 4 << 30}
			},
			wantBlamed: true,
		},
		"it selects a label that only old nodes have": {
			happens: func(r *rollout) {
				edge := map[string]string{"pool": "edge"}
				r.webPod().Node = ""
				r.webPod().Placement.NodeSelector = edge
				r.in.Kubernetes.Nodes.ByInstance["i-a2"] = kube.Node{Name: "i-a2", Ready: true, Labels: edge}
			},
			wantBlamed: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newWorkloadFailure(t)
			tc.happens(r)

			r.reconcile(5)
			if got := r.validations[groupA].Workload; got != "" {
				t.Errorf("%s is blamed within its time limit", got)
			}

			r.reconcile(10)
			if got := r.validations[groupA].Workload == webWorkload; got != tc.wantBlamed {
				t.Errorf("blamed = %t, want %t", got, tc.wantBlamed)
			}
		})
	}
}

func TestWhatEndsTheHaltForAWorkload(t *testing.T) {
	for name, tc := range map[string]struct {
		happens func(*rollout)
		want    action.Verb
	}{
		"no node is replaced while it lasts": {
			happens: func(*rollout) {},
			want:    action.VerbWait,
		},
		"a recovery on old nodes does not end it": {
			happens: func(r *rollout) { r.moveWeb("i-b2") },
			want:    action.VerbWait,
		},
		"a recovery on the new node does": {
			happens: func(r *rollout) { r.moveWeb("i-new") },
			want:    action.VerbResume,
		},
		"so does quorate.dev/ignore-health": {
			happens: func(r *rollout) { r.plan.ignored = []string{webWorkload} },
			want:    action.VerbResume,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newWorkloadFailure(t)
			r.reconcile(15)
			r.plan.groups[0].Halted = true
			r.plan.groups[0].Template = "old"

			tc.happens(r)
			r.reconcile(requiredSuccesses)

			group := input.WorkerGroup{
				Group:     input.Group{Ref: groupA, Version: "1", Health: r.validations[groupA]},
				Instances: []health.Worker{{ID: "i-new"}},
			}
			group.Marks = group.Marks.WithHalt(groupstatus.Halt{At: r.in.At, Version: "2", LastGoodVersion: "1", KeepsNodes: true})
			if got := NextForWorkers(group); got.Verb != tc.want {
				t.Errorf("advice = %q (%s), want %q", got.Verb, got.Reason, tc.want)
			}
		})
	}
}

func TestASingleReplicaSpeaksAgainstANewNodeOnlyIfItCrashes(t *testing.T) {
	for state, wantBlamed := range map[string]bool{crashLoop: true, "ContainerCreating": false} {
		t.Run(state, func(t *testing.T) {
			r := newWorkloadFailureOf(t, "i-a1")
			r.setPodState(state, "web-1")

			r.reconcile(15)

			if got := r.validations[groupA].Workload == webWorkload; got != wantBlamed {
				t.Errorf("blamed = %t, want %t", got, wantBlamed)
			}
		})
	}
}
