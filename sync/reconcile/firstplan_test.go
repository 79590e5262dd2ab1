package reconcile

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/topology"
)

// newFirstPlan returns the plan for a cluster whose only group has an outdated instance and follows the given template version.
func newFirstPlan(t *testing.T, follows, instance string) Planned {
	t.Helper()
	template := topology.LaunchTemplate{Name: "nodes", Ownership: topology.Owned}
	want := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref(), Template: template.Digest(), Ownership: topology.Owned}
	have := want
	have.Follows = follows
	p := Planned{compared: true, confirmations: new(confirm.Ledger)}
	p.Cluster.Topology, _ = topology.New(template, want)
	p.State.Topology, _ = topology.New(template, have)
	p.Plan = diff.Policy{}.Between(p.Cluster.Topology, p.State.Topology, []topology.Instance{{ID: instance, Group: want.Ref(), Template: "older"}})
	if p.Plan.Empty() {
		t.Fatal("the plan is empty")
	}
	return p
}

func TestFirstPlanConfirmationSurvivesAutoscaling(t *testing.T) {
	before, after := newFirstPlan(t, topology.LatestVersion, "i-1"), newFirstPlan(t, topology.LatestVersion, "i-2")
	reviewFirstPlan(before)
	after.confirmations.ConfirmationIDs = []string{before.Confirmations()[0].ID}
	reviewFirstPlan(after)
	if request := after.Confirmations()[0]; !request.Confirmed {
		t.Errorf("%q does not confirm %+v", after.confirmations.ConfirmationIDs, request)
	}
}

func TestOnlyAClusterThatWasNeverAppliedHasAFirstPlan(t *testing.T) {
	saved, tagged := newFirstPlan(t, "", "i-1"), newFirstPlan(t, "", "i-1")
	saved.accepted.Digest = "c0ffee"
	tagged.State.Facts.Marks = map[topology.Ref]topology.Tags{{Kind: topology.KindSecurityGroup, Name: "nodes"}: {topology.TagApplied: "true"}}
	if reviewFirstPlan(saved) != nil || reviewFirstPlan(tagged) != nil {
		t.Error("a cluster that was already applied requires a first-plan confirmation, want none")
	}
}

func TestTerraformIsRecognizedByPinnedGroups(t *testing.T) {
	if reviewFirstPlan(newFirstPlan(t, topology.LatestVersion, "i-1")).Terraform {
		t.Error("a group that follows $Latest is attributed to Terraform")
	}
	p := newFirstPlan(t, "", "i-1")
	p.FirstPlan = reviewFirstPlan(p)
	if cause := p.FirstPlan.Causes[p.Plan.Changes[0].Ref]; !p.FirstPlan.Terraform || !strings.Contains(cause, "rolling-update") || p.AwaitsConfirmation().Code == "" {
		t.Errorf("first plan = %+v, want it to detect Terraform, mention rolling-update and await confirmation", p.FirstPlan)
	}
}
