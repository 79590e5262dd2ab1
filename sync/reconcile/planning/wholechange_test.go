package planning

import (
	"testing"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/drift"
)

func TestAnAPIServerOfUnknownVersionMayBeUpgraded(t *testing.T) {
	for name, tc := range map[string]struct {
		role    topology.Role
		version string
		nodes   map[string]kube.Node
		want    bool
	}{
		"there is no access to Kubernetes": {
			role: topology.ControlPlane,
			want: true,
		},
		"the state store shows the version": {
			role:    topology.ControlPlane,
			version: "1.35.4",
		},
		"the instance has never joined": {
			role:  topology.ControlPlane,
			nodes: map[string]kube.Node{"i-other": {}},
		},
		"a worker can be downgraded": {
			role: topology.Worker,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var planned Planned
			planned.Nodes.ByInstance = tc.nodes
			planned.Plan.Changes = []diff.Change{{
				Want: topology.AutoScalingGroup{Role: tc.role, KubernetesVersion: "1.35.4"},
				Old:  []diff.OldInstance{{Instance: topology.Instance{KubernetesVersion: tc.version}, Outdated: true}},
			}}

			if got := mayUpgradeAPIServers(planned); got != tc.want {
				t.Errorf("may upgrade = %t, want %t", got, tc.want)
			}
		})
	}
}

func TestAPlanWithACommitIsNotOnlyDrift(t *testing.T) {
	drifted := topology.VPC{Name: "a"}.Ref()
	planned := Planned{
		Plan:  diff.Plan{Changes: []diff.Change{{Ref: drifted}}},
		Drift: &drift.Report{Findings: []drift.Finding{{Ref: drifted, Mode: desired.FixDrift}}},
	}
	if !correctsOnlyDrift(planned) {
		t.Error("a correction is not recognized")
	}

	planned.Plan.Changes = append(planned.Plan.Changes, diff.Change{Ref: topology.StoreFile{Path: "config"}.Ref()})
	if correctsOnlyDrift(planned) {
		t.Error("an edit of the manifests counts as drift")
	}
}

func TestAGroupThatThePlanCreatesIsNoBlocker(t *testing.T) {
	existing := topology.AutoScalingGroup{Name: "a"}.Ref()
	created := topology.AutoScalingGroup{Name: "b"}.Ref()
	plan := diff.Plan{Changes: []diff.Change{{Ref: created, Effect: diff.Create}}}
	seen := health.ControlPlane{Nodes: []health.Node{
		{Group: existing},
		{Group: created, NotReady: []condition.Condition{condition.Of(condition.EtcdNotChecked)}},
	}}

	if got := describeGateVerdict(plan, seen, existing); got != "" {
		t.Errorf("verdict = %q, want none", got)
	}
}
