package render

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/topology"
)

func TestTheRowsOfTagsAndLabels(t *testing.T) {
	const needsApprovals = "a node label is changed or removed, which replaces no node but needs the approvals of a roll"

	update := func(kind topology.Kind, paths ...string) []Line {
		change := diff.Change{Ref: topology.Ref{Kind: kind, Name: "nodes"}, Effect: diff.InPlace}
		for _, path := range paths {
			change.Fields = append(change.Fields, diff.FieldChange{Path: path, Effect: diff.InPlace})
		}
		return []Line{{Change: change}}
	}
	relabel := update(topology.KindAutoScalingGroup, diff.RelabelField)

	for name, tc := range map[string]struct {
		plan Plan
		row  string
		want []string
	}{
		"a label of the control plane does not announce new etcd members": {
			plan: Plan{Lines: relabel, Risk: diff.RiskQuorum, IndirectRisk: diff.OverwrittenLabel},
			row:  "Risk",
			want: []string{"quorum-affecting: " + needsApprovals},
		},
		"neither does a new ready-within": {
			plan: Plan{Lines: update(topology.KindLaunchTemplate, "instanceType"), Risk: diff.RiskQuorum, IndirectRisk: diff.RelaxedSettings},
			row:  "Risk",
			want: []string{"quorum-affecting: a safeguard of the rolling update is changed, which replaces no node but needs the approvals of a roll"},
		},
		"a security finding does not hide why a label is rolling": {
			plan: Plan{Lines: relabel, Risk: diff.RiskRolling, IndirectRisk: diff.OverwrittenLabel, Security: []security.Finding{{}}},
			row:  "Risk",
			want: []string{"⚠ security, rolling: " + needsApprovals + "; review the security changes below"},
		},
		"a tag of a role changes no access": {
			plan: Plan{Lines: update(topology.KindIAMRole, "tags[cost-center]")},
			row:  "Security",
			want: []string{"No change in access."},
		},
		"neither does a tag of a security group rule": {
			plan: Plan{Lines: update(topology.KindSecurityGroupRule, "tags[cost-center]")},
			row:  "Security",
			want: []string{"No change in access."},
		},
		"a tag does not hide a policy": {
			plan: Plan{Lines: update(topology.KindIAMRole, "tags[cost-center]", "trustPolicy")},
			row:  "Security",
			want: []string{"Security group rules or IAM roles change, but no field of the manifests widens access."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if d := cmp.Diff(tc.want, Summarize(tc.plan).rowLines(tc.row)); d != "" {
				t.Errorf("%s (-want +got):\n%s", tc.row, d)
			}
		})
	}
}
