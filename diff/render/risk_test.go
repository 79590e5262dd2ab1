package render

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/topology"
)

func TestTheRiskSaysWhatTheRowsCount(t *testing.T) {
	roll := func(role topology.Role, nodes int) Line {
		group := topology.AutoScalingGroup{Name: "group", Role: role}
		return Line{Change: diff.Change{
			Ref: group.Ref(), Effect: diff.Roll, Have: group, Want: group,
			Fields: []diff.FieldChange{{Path: "template"}}, Old: make([]diff.OldInstance, nodes),
		}}
	}
	member, workers := roll(topology.ControlPlane, 1), roll(topology.Worker, 2)
	threeMembers := Rollout{Stages: []Stage{{Margins: []Margin{{Voters: 3}}}}}

	shrink, stop := roll(topology.Worker, 1), roll(topology.Worker, 0)
	shrink.Change.Fields = []diff.FieldChange{{Path: diff.SurplusField, Have: "i-1"}}
	stop.Change.Fields = []diff.FieldChange{{Path: diff.StopField}}

	for want, plan := range map[string]Plan{
		"quorum-affecting: replaces the control plane and workers": {
			Risk: diff.RiskQuorum, Lines: []Line{member, member, member, workers}, Rollout: threeMembers,
		},
		"quorum-affecting: replaces 1 control-plane node": {Risk: diff.RiskQuorum, Lines: []Line{member}, Rollout: threeMembers},
		"quorum-affecting: replaces workers; a node label is changed or removed, which needs the approvals of a roll": {
			Risk: diff.RiskQuorum, IndirectRisk: diff.OverwrittenLabel, Lines: []Line{workers},
		},
		"⚠ security, rolling: replaces workers; review the security changes below": {
			Risk: diff.RiskRolling, Lines: []Line{workers}, Security: []security.Finding{{}},
		},
		"rolling: replaces bastions":                           {Risk: diff.RiskRolling, Lines: []Line{roll(topology.Bastion, 1)}},
		"rolling: removes workers":                             {Risk: diff.RiskRolling, Lines: []Line{shrink}},
		"rolling: the launch template of future nodes changes": {Risk: diff.RiskRolling, Lines: []Line{roll(topology.Worker, 0)}},
		"destructive: stops the cluster":                       {Risk: diff.RiskDestructive, Lines: []Line{stop}},
	} {
		if got := Summarize(plan).rowLines("Risk")[0]; got != want {
			t.Errorf("the risk is %q, want %q", got, want)
		}
	}
}
