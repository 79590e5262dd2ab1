package drift

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

// resources holds the resources of a small cluster.
type resources struct {
	template topology.LaunchTemplate
	group    topology.AutoScalingGroup
	role     topology.IAMRole
}

func topologyWith(t *testing.T, edit func(*resources)) topology.Topology {
	t.Helper()
	r := resources{
		template: topology.LaunchTemplate{Name: "nodes", InstanceType: "t3.medium", Image: "ami-1", Ownership: topology.Owned},
		group:    topology.AutoScalingGroup{Name: "nodes", Role: topology.Worker, Min: 1, Max: 3, Ownership: topology.Owned},
		role:     topology.IAMRole{Name: "nodes", TrustPolicy: `{"a":1}`, Ownership: topology.Owned},
	}
	r.group.LaunchTemplate = r.template.Ref()
	if edit != nil {
		edit(&r)
	}
	r.group.Template = r.template.Digest()
	all, err := topology.New(r.template, r.group, r.role)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func listFields(changes []diff.Change) string {
	var paths []string
	for _, c := range changes {
		for _, f := range c.Fields {
			paths = append(paths, f.Path)
		}
	}
	return strings.Join(paths, " ")
}

func TestCommitOverridesDriftOnlyInTheFieldsItChanges(t *testing.T) {
	raiseMax := func(r *resources) { r.group.Max = 12 }
	raiseMin := func(r *resources) { r.group.Min = 2 }
	editPolicy := func(r *resources) { r.role.TrustPolicy = `{"a":2}` }
	for name, c := range map[string]struct {
		byHand, commit    func(*resources)
		recordLost        bool
		applied, reported string
		conflicts         bool
	}{
		"a commit without drift": {commit: raiseMin, applied: "min"},
		"a zone is left": {commit: func(r *resources) {
			r.group.Zones = []string{"a"}
			r.group.Subnets = []topology.Ref{{Kind: topology.KindGiven, Name: "subnet-a"}}
		}, applied: "subnets suspendedProcesses instances"},
		"another resource":               {byHand: raiseMax, commit: editPolicy, applied: "trustPolicy", reported: "max"},
		"another field of the resource":  {byHand: raiseMax, commit: raiseMin, applied: "min", reported: "max"},
		"the field that has drifted":     {byHand: raiseMax, commit: func(r *resources) { r.group.Max = 5 }, applied: "max"},
		"the commit takes the new value": {byHand: editPolicy, commit: editPolicy},
		"without a record":               {byHand: raiseMax, commit: raiseMin, recordLost: true, reported: "min max"},
		"a policy is written whole":      {byHand: editPolicy, commit: func(r *resources) { r.role.TrustPolicy = `{"a":1,"b":1}` }, conflicts: true},
		"a template is written whole": {
			byHand: func(r *resources) { r.template.InstanceType = "m5.large" }, commit: func(r *resources) { r.template.Image = "ami-2" }, conflicts: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			want, have := topologyWith(t, c.commit), topologyWith(t, c.byHand)
			history := History{Serial: 1}
			if !c.recordLost {
				history.Applied = Applied{Key: "earlier", Done: true}
				history.Applied.Snapshot, _ = Snapshot{}.withTopology(topologyWith(t, nil))
			}
			group := topology.Of[topology.AutoScalingGroup](have)[0]
			inZoneC := topology.Instance{ID: "i-1", Group: group.Ref(), Template: group.Template, Zone: "c", State: "running", Lifecycle: "InService"}
			replan := func(asFound map[topology.Ref][]string) diff.Plan {
				return planner.Between(diff.Policy{KeptDrift: asFound}, want, have, []topology.Instance{inZoneC})
			}
			in := Input{
				Cluster: desired.Cluster{Topology: want, Policy: desired.Policy{Drift: "report"}},
				Have:    have, Plan: replan(nil), Replan: replan, Confirmations: new(confirm.Ledger), Now: noon,
			}
			plan, report := Classify(in, history)
			if conflicts := slices.ContainsFunc(report.Findings, func(f Finding) bool { return f.Conflicts }); conflicts != c.conflicts {
				t.Fatalf("conflicts = %t, want %t, for the findings %+v", conflicts, c.conflicts, report.Findings)
			}
			if applied, reported := listFields(plan.Changes), listFields(report.Blocked); !c.conflicts && (applied != c.applied || reported != c.reported) {
				t.Errorf("applies %q and reports %q, want %q and %q", applied, reported, c.applied, c.reported)
			}
			in.Confirmations.ConfirmationIDs = []string{report.Correct.ID}
			if plan, report = Classify(in, history); len(report.Blocked) > 0 || listFields(plan.Changes) != listFields(in.Plan.Changes) {
				t.Errorf("with the confirmation: applies %q and reports %q, want everything applied", listFields(plan.Changes), listFields(report.Blocked))
			}
		})
	}
}
