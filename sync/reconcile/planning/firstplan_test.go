package planning

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// newFirstPlan returns the plan for a cluster whose only group has an outdated instance and follows the given template version.
func newFirstPlan(t *testing.T, follows, instance string) Planned {
	t.Helper()
	template := topology.LaunchTemplate{Name: "nodes", Ownership: topology.Owned}
	want := topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, LaunchTemplate: template.Ref(), Template: template.Digest(), Ownership: topology.Owned}
	have := want
	have.Follows = follows
	p := Planned{Compared: true, Confirmations: new(confirm.Ledger)}
	p.Cluster.Topology, _ = topology.New(template, want)
	p.State.Topology, _ = topology.New(template, have)
	p.Plan = planner.Between(diff.Policy{}, p.Cluster.Topology, p.State.Topology, []topology.Instance{{ID: instance, Group: want.Ref(), Template: "older"}})
	if p.Plan.Empty() {
		t.Fatal("the plan is empty")
	}
	return p
}

func TestFirstPlanConfirmationSurvivesAutoscaling(t *testing.T) {
	before, after := newFirstPlan(t, topology.LatestVersion, "i-1"), newFirstPlan(t, topology.LatestVersion, "i-2")
	reviewFirstPlan(before)
	after.Confirmations.ConfirmationIDs = []string{before.Confirmations.Requests()[0].ID}
	reviewFirstPlan(after)
	if request := after.Confirmations.Requests()[0]; !request.Confirmed {
		t.Errorf("%q does not confirm %+v", after.Confirmations.ConfirmationIDs, request)
	}
}

func TestOnlyAClusterThatWasNeverAppliedHasAFirstPlan(t *testing.T) {
	saved, tagged := newFirstPlan(t, "", "i-1"), newFirstPlan(t, "", "i-1")
	saved.Accepted.Digest = "c0ffee"
	tagged.State.Facts.Marks = map[topology.Ref]groupstatus.Marks{{Kind: topology.KindSecurityGroup, Name: "nodes"}: groupstatus.ParseMarks(topology.Tags{topology.TagApplied: "true"})}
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
	if cause := p.FirstPlan.Causes[p.Plan.Changes[0].Ref]; !p.FirstPlan.Terraform || !strings.Contains(cause, "rolling-update") || !p.MissingConfirmation().IsSet() {
		t.Errorf("first plan = %+v, want it to detect Terraform, mention rolling-update and await confirmation", p.FirstPlan)
	}
}

func TestOnlyAFirstPlanThatDoesMoreThanAddNeedsAConfirmation(t *testing.T) {
	rule := topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "ssh"}
	for effect, want := range map[diff.Effect]bool{diff.Create: false, diff.Delete: true} {
		p := newFirstPlan(t, topology.LatestVersion, "i-1")
		p.Plan.Changes = []diff.Change{{Ref: rule, Effect: effect, Have: topology.SecurityGroupRule{}}}
		p.FirstPlan = reviewFirstPlan(p)
		if got := p.UnconfirmedFirstPlan().IsSet(); got != want {
			t.Errorf("%s: needs a confirmation = %t, want %t", effect, got, want)
		}
	}
}

func TestFirstPlanNamesTheCauseOfEachChange(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "nodes.ha.example.com", Tags: topology.Tags{topology.TagGroup: "nodes"}}
	change := func(r topology.Resource, effect diff.Effect, field string) diff.Change {
		return diff.Change{
			Ref:    r.Ref(),
			Effect: effect,
			Want:   r,
			Have:   r,
			Fields: []diff.FieldChange{{Path: field}},
		}
	}
	for name, c := range map[string]struct {
		change       diff.Change
		edited, want string
	}{
		"an outdated instance":         {change(group, diff.Roll, diff.InstancesField), "", "a pending kops rolling-update cluster: "},
		"an outdated generated file":   {change(topology.StoreFile{Path: "cluster-completed.spec"}, diff.InPlace, "spec.sshAccess"), "", "a pending kops update cluster: "},
		"an edited manifest":           {change(topology.StoreFile{Path: "config"}, diff.InPlace, "spec.sshAccess"), "config", "an edit in Git: "},
		"a group that was edited":      {change(group, diff.InPlace, "max"), "instancegroup/nodes", "an edit in Git or a change by hand: "},
		"a group that was not":         {change(group, diff.InPlace, "max"), "instancegroup/batch", "changed by hand"},
		"a group of an edited Cluster": {change(group, diff.InPlace, "max"), "config", "an edit in Git or a change by hand: "},
	} {
		edited := map[string]bool{}
		if c.edited != "" {
			edited[c.edited] = true
		}
		if got := findCause(diff.Plan{Changes: []diff.Change{c.change}}, c.change, edited, false); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: cause = %q, want it to begin with %q", name, got, c.want)
		}
	}
}
