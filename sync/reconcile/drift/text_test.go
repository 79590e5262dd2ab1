package drift

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

func TestDescribeUncorrected(t *testing.T) {
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "web"}
	rule := topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "ssh"}
	volume := topology.Ref{Kind: topology.KindVolume, Name: "a"}
	plan := diff.Plan{Changes: []diff.Change{{Ref: volume, Effect: diff.Forbid}}}
	report := Report{Findings: []Finding{
		{Ref: group, Path: "max", Mode: desired.ReportDrift},
		{Ref: group, Path: "min", Mode: desired.ReportDrift},
		{Ref: group, Path: "metrics", Mode: desired.FixDrift},
		{Ref: volume, Path: "encrypted", Mode: desired.ReportDrift},
		{Ref: rule, Mode: desired.ReportDrift, Unmanaged: true, Exposes: "SSH"},
	}}

	var got []string
	for _, c := range report.DescribeUncorrected("ha", plan) {
		got = append(got, string(c.MessageID)+" "+c.About)
	}

	want := []string{
		"UnmanagedRuleExposes security-group-rule/ssh",
		"DriftBlocked autoscaling-group/web max",
		"DriftBlocked autoscaling-group/web min",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("conditions (-want +got):\n%s", d)
	}
}
