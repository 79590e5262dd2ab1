package rollout

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

func TestARemovalWaitsOnlyForTheShortGroupsThatItNeeds(t *testing.T) {
	const nodeTemplate = "k8s.io/cluster-autoscaler/node-template/"
	tainted := topology.Tags{nodeTemplate + "taint/batch": "true:NoSchedule"}
	labeled := topology.Tags{nodeTemplate + "label/tier": "web"}
	tolerant := kube.Placement{Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}}
	selective := kube.Placement{NodeSelector: map[string]string{"tier": "web"}}

	for name, c := range map[string]struct {
		tags                       topology.Tags
		pod                        kube.Placement
		changes, isLastGroup, want bool
	}{
		"the commit does not touch it":       {},
		"the commit changes it":              {changes: true, want: true},
		"its taint keeps the pods off":       {tags: tainted, changes: true},
		"a pod tolerates the taint":          {tags: tainted, pod: tolerant, changes: true, want: true},
		"that pod has other nodes":           {tags: tainted, pod: tolerant},
		"only its nodes have a pod's label":  {tags: labeled, pod: selective, want: true},
		"no other worker remains":            {isLastGroup: true, want: true},
		"the same, for pods that come later": {pod: selective, isLastGroup: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			template := topology.LaunchTemplate{Name: "short"}
			short := topology.AutoScalingGroup{Name: "short", LaunchTemplate: template.Ref(), Zones: []string{"us-east-1a"}, Tags: c.tags}
			resources, err := topology.New(template, short)
			if err != nil {
				t.Fatal(err)
			}

			r := newScaleDown(t)
			r.in.Topology, r.in.Want = resources, resources
			if c.isLastGroup {
				r.plan.groups = nil
				r.setFate(groupstatus.Remove, "i-b1", "i-b2")
			}
			r.plan.groups = append(r.plan.groups, trackedGroup{Ref: short.Ref(), Role: topology.Worker, Min: 1, Changes: c.changes})
			r.webPod().Placement = c.pod
			r.reconcile(1)

			if wait := r.Removals.RequestCapacity(); (wait.Is(condition.WorkersStayFirst)) != c.want {
				t.Errorf("RequestCapacityForDeletion() = %q, want a wait: %t", wait, c.want)
			}
		})
	}
}
