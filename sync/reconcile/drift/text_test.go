package drift

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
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

func TestADriftMessageHasBothValuesAndTheLineThatKeepsIt(t *testing.T) {
	const (
		undo   = "; to undo it, set quorate.dev/confirm: drift-1"
		noLine = "; to keep it, make the same change in the manifests, if kops has a setting for that" + undo
		hidden = " was changed (values not shown; see quorate plan)" + noLine
	)
	var (
		tags         = topology.Tags{topology.TagGroup: "batch"}
		group        = topology.AutoScalingGroup{Name: "batch.ha", Role: topology.Worker, Tags: tags}
		controlPlane = topology.AutoScalingGroup{Name: "cp.ha", Role: topology.ControlPlane, Tags: tags}
		template     = topology.LaunchTemplate{Name: "batch.ha", Tags: tags}
	)
	field := func(path, want, have string) diff.FieldChange {
		return diff.FieldChange{Path: path, Want: want, Have: have, Effect: diff.InPlace}
	}
	drifted := func(resource topology.Resource, fields ...diff.FieldChange) diff.Change {
		return diff.Change{Ref: resource.Ref(), Effect: diff.InPlace, Want: resource, Have: resource, Fields: fields}
	}

	for _, test := range []struct {
		name    string
		changes []diff.Change
		want    string
	}{
		{
			name:    "surplus instances only follow from the maximum",
			changes: []diff.Change{drifted(group, field("max", "3", "9"), field(diff.SurplusField, "", "i-1"))},
			want:    "autoscaling-group/batch max went from 3 to 9; to keep it, set spec.maxSize: 9 in InstanceGroup batch" + undo,
		},
		{
			name: "a group's template only follows from the launch template",
			changes: []diff.Change{
				drifted(template, field("instanceType", "m5.large", "c5.large")),
				drifted(group, field("template", "0a", "0b")),
			},
			want: "launch-template/batch instanceType went from m5.large to c5.large; " +
				"to keep it, set spec.machineType: c5.large in InstanceGroup batch" + undo,
		},
		{
			name:    "one field has a line and another has none",
			changes: []diff.Change{drifted(group, field("min", "1", "2"), field("warmPool", "", "1"))},
			want: "autoscaling-group/batch min went from 1 to 2, autoscaling-group/batch warmPool went from unset to 1; " +
				"to keep them, set spec.minSize: 2 in InstanceGroup batch (Quorate knows no such line for autoscaling-group/batch warmPool); " +
				"to undo all 2 changes, set quorate.dev/confirm: drift-1",
		},
		{
			name:    "a tag is a cloud label",
			changes: []diff.Change{drifted(group, field("tags[team]", `"a"`, `"b"`))},
			want: `autoscaling-group/batch tags[team] went from "a" to "b"; ` +
				`to keep it, set spec.cloudLabels.team: "b" in InstanceGroup batch` + undo,
		},
		{
			name:    "a tag of kops is no cloud label",
			changes: []diff.Change{drifted(group, field("tags[Name]", `"a"`, `"b"`))},
			want:    `autoscaling-group/batch tags[Name] went from "a" to "b"` + noLine,
		},
		{
			name:    "no manifest can resize the control plane",
			changes: []diff.Change{drifted(controlPlane, field("max", "1", "2"))},
			want:    "autoscaling-group/cp max went from 1 to 2" + noLine,
		},
		{
			name:    "a whole resource has no values",
			changes: []diff.Change{{Ref: template.Ref(), Effect: diff.Create, Want: template}},
			want:    "launch-template/batch was deleted" + noLine,
		},
		{
			name:    "user data is not shown",
			changes: []diff.Change{drifted(template, field("userData", "a", "hush"))},
			want:    "launch-template/batch userData" + hidden,
		},
		{
			name:    "a tag that is named like a secret is not shown",
			changes: []diff.Change{drifted(group, field("tags[license-key]", "", `"hush"`))},
			want:    "autoscaling-group/batch tags[license-key]" + hidden,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, report := classify(planOf(test.changes...), "report", History{}, noon)
			report.Correct.Value = "drift-1"

			if got, want := report.Condition("ha").String(), "changed in AWS: "+test.want; got != want {
				t.Errorf("message = %q\nwant      %q", got, want)
			}
		})
	}
}

func TestWhichCorrectionsAreDescribed(t *testing.T) {
	done := []topology.Ref{maxRaised.Ref}
	for _, test := range []struct {
		name      string
		policy    desired.DriftPolicy
		done      []topology.Ref
		corrected []time.Time
		want      bool
	}{
		{
			name:   "a correction is done",
			policy: "fix",
			done:   done,
			want:   true,
		},
		{
			name:   "a correction waits",
			policy: "fix",
		},
		{
			name:   "drift is only reported",
			policy: "report",
			done:   done,
		},
		{
			name:      "AWS still returns the value from before a correction",
			policy:    "fix",
			done:      done,
			corrected: []time.Time{noon.Add(-time.Second)},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			history := History{Corrected: map[string][]time.Time{maxRaised.Ref.String() + " max": test.corrected}}
			_, report := classify(planOf(maxRaised), test.policy, history, noon)
			if got := report.DescribeCorrected("ha", test.done); got.IsSet() != test.want {
				t.Errorf("DescribeCorrected() = %q, want a condition: %t", got, test.want)
			}
		})
	}
}
