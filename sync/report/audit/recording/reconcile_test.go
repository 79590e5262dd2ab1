package recording

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/status"
)

func TestReconcileIsAuditedIfItChangedOrRefusedAnything(t *testing.T) {
	vpc := topology.Ref{Kind: topology.KindVPC, Name: "ha.example.com"}
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "a.masters.ha.example.com"}
	forbidden := planning.Planned{Plan: diff.Plan{Changes: []diff.Change{{Ref: vpc, Effect: diff.Forbid, Reason: condition.Of(condition.ManifestRefused, "why", "a CIDR cannot be changed")}}}}
	refuse := quorum.Verdict{Answer: quorum.Refuse, Cluster: "main", Reason: newReason("never a majority"), Margin: quorum.Margin{Voters: 1, HealthyNow: 1, Majority: 1}}
	wait := refuse
	wait.Answer = quorum.Wait
	report := func(o ...apply.Outcome) reconcile.Result { return reconcile.Result{Report: apply.Report{Outcomes: o}} }
	for name, c := range map[string]struct {
		result reconcile.Result
		want   audit.Result // empty for none
		states string
	}{
		"nothing to do":           {reconcile.Result{}, "", ""},
		"a change":                {report(apply.Outcome{Ref: vpc, State: apply.Done, Acted: true}), audit.Changed, "done"},
		"only waiting":            {report(apply.Outcome{Ref: group, State: apply.Waiting, Reason: newReason("soon"), Verdict: &wait}), "", ""},
		"waiting after a request": {report(apply.Outcome{Ref: group, State: apply.Waiting, Reason: newReason("soon"), RequestCount: 1}), audit.Changed, "waiting"},
		"a failure":               {report(apply.Outcome{Ref: vpc, State: apply.Failed, Reason: newReason("denied"), Acted: true}), audit.Failed, "failed"},
		"forbidden": {reconcile.Result{Planned: forbidden, Report: apply.Report{Outcomes: []apply.Outcome{{Ref: vpc, Effect: diff.Forbid, State: apply.Failed, Reason: newReason("not allowed")}}}},
			audit.Refused, "refused"},
		"the gate's no": {report(apply.Outcome{Ref: group, State: apply.Waiting, Reason: newReason("never"), Verdict: &refuse}), audit.Refused, "refused"},
		"the gate's no beside a change": {report(apply.Outcome{Ref: vpc, State: apply.Done, Acted: true}, apply.Outcome{Ref: group, State: apply.Waiting, Verdict: &refuse}),
			audit.Changed, "done refused"},
	} {
		t.Run(name, func(t *testing.T) {
			record, recorded := buildRecord(built(c.result))
			var states []string
			for _, s := range record.Steps {
				states = append(states, s.State)
			}
			if recorded != (c.want != "") || recorded && (record.Result != c.want || strings.Join(states, " ") != c.states) {
				t.Errorf("unexpected audit record: recorded = %t, result = %q, step states = %v", recorded, record.Result, states)
			}
		})
	}
}

func TestOnlyATeardownRemovesTheIdentityFromTheAuditLog(t *testing.T) {
	deleting := planning.Planned{Identity: identity.Result{Identity: identity.Identity{Account: "111111111111", VPC: "vpc-1", Deleting: true}}}
	for mode, want := range map[input.Mode]string{input.ModeFinishInFlight: "vpc-1", input.ModePlanOnly: "vpc-1", input.ModeTeardown: ""} {
		var record audit.Record
		fillRecord(reconcile.Result{Planned: deleting, Mode: mode}, &record, desired.Cluster{}, "abc", "")
		if record.Identity == nil || record.Identity.VPC != want {
			t.Errorf("%s: the audit record has the wrong identity: %+v", mode, record.Identity)
		}
	}
}

func TestAuditRecordContainsStepsAndQuorumVerdict(t *testing.T) {
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	vpc := topology.Ref{Kind: topology.KindVPC, Name: "ha.example.com"}
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "a.masters.ha.example.com"}
	proceed := quorum.Verdict{Answer: quorum.Proceed, Cluster: "main", Margin: quorum.Margin{Voters: 3, HealthyNow: 3, HealthyAfter: 2, Majority: 2}}
	record, _ := buildRecord(reconcile.Result{Report: apply.Report{Outcomes: []apply.Outcome{
		{Ref: group, Effect: diff.Roll, State: apply.Waiting, Reason: newReason("it boots"), Zone: "us-east-1a", Acted: true, Verdict: &proceed, Began: began, Took: 1500 * time.Millisecond,
			Requests: []awsapi.Request{{Operation: "TerminateInstances", ID: "id-1"}}, RequestCount: 3},
		{Ref: vpc, Effect: diff.InPlace, State: apply.Waiting, Reason: newReason("it comes after"), BlockedBy: group},
	}}})
	want := audit.Record{Result: audit.Changed, StepsBehind: 1, Steps: []audit.Step{{
		Ref: group.String(), Effect: "roll", State: "waiting", Reason: "it boots", Code: "RequestFailed", Zone: "us-east-1a", Began: began, Milliseconds: 1500,
		Quorum:   &audit.Quorum{Cluster: "main", Answer: "proceed", Voters: 3, HealthyNow: 3, HealthyAfter: 2, Majority: 2},
		Requests: []audit.Request{{Operation: "TerminateInstances", ID: "id-1"}}, MoreRequests: 2,
	}}}
	if d := cmp.Diff(want, record); d != "" {
		t.Errorf("record (-want +got):\n%s", d)
	}
}

func TestOnlyARepairThatActedIsAnAuditStep(t *testing.T) {
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	advice := action.Remediation{Group: group, Reason: newReason("it hangs")}
	step := audit.Step{Ref: group.String(), Effect: "repair", State: "done", Reason: "it hangs", Code: "RequestFailed"}
	for name, c := range map[string]struct {
		repair apply.Repair
		want   audit.Record
	}{
		"done":    {apply.Repair{Remediation: advice, Acted: true}, audit.Record{Result: audit.Changed, Steps: []audit.Step{step}}},
		"waiting": {apply.Repair{Remediation: advice}, audit.Record{}},
		"denied":  {apply.Repair{Remediation: advice, Acted: true, Err: errors.New("denied")}, audit.Record{Result: audit.Failed, Reason: step.Reason, Code: step.Code}},
	} {
		record, recorded := buildRecord(built(reconcile.Result{Report: apply.Report{Repairs: []apply.Repair{c.repair}}}))
		if d := cmp.Diff(c.want, record); d != "" || recorded != (c.want.Result != "") {
			t.Errorf("%s: recorded: %t (-want +got):\n%s", name, recorded, d)
		}
	}
}

func TestStartRecordNamesItsStepsAndOverride(t *testing.T) {
	vpc := topology.Ref{Kind: topology.KindVPC, Name: "one.example.com"}
	result := reconcile.Result{
		Planned:  planning.Planned{Steps: []order.Step{{Change: diff.Change{Ref: vpc, Effect: diff.Create}}}},
		Override: "now-3fa2b81c90de",
	}
	if r := NewStartRecord(built(result), "abc"); len(r.Steps) != 1 || r.Override != "now-3fa2b81c90de" {
		t.Errorf("start record = %+v, want one step and the override", r)
	}
}

func TestAPreflightOverrideIsAudited(t *testing.T) {
	const overridden = "vpc/one.example.com: IAM does not allow this role ec2:CreateVpc"
	var record audit.Record
	fillRecord(reconcile.Result{Planned: planning.Planned{Overridden: []string{overridden}}}, &record, desired.Cluster{}, "abc", "")
	if record.PreflightOverridden != overridden {
		t.Errorf("PreflightOverridden = %q, want %q", record.PreflightOverridden, overridden)
	}
}

func TestOnlyCorrectedDriftIsAuditedWithItsValuesAndItsCause(t *testing.T) {
	written := topology.Ref{Kind: topology.KindSubnet, Name: "a"}
	waiting := topology.Ref{Kind: topology.KindSubnet, Name: "b"}

	var result reconcile.Result
	result.Report.Outcomes = []apply.Outcome{{Ref: written, State: apply.Done, Acted: true}, {Ref: waiting, State: apply.Waiting}}
	result.Planned.Drift = &drift.Report{Findings: []drift.Finding{
		{
			Ref:   written,
			Path:  "dns64",
			Have:  "true",
			Want:  "false",
			Mode:  desired.FixDrift,
			Event: &drift.Event{By: "user/carl", Call: "ModifySubnetAttribute"},
		},
		{Ref: written, Path: "tags.password", Have: "hunter2", Mode: desired.FixDrift},
		{Ref: written, Path: "tags.team", Mode: desired.ReportDrift},
		{Ref: waiting, Path: "dns64", Have: "true", Want: "false", Mode: desired.FixDrift},
	}}

	want := []audit.Drift{
		{
			Resource: "subnet/a",
			Field:    "dns64",
			Found:    "true",
			Wanted:   "false",
			By:       "user/carl",
			Call:     "ModifySubnetAttribute",
		},
		{Resource: "subnet/a", Field: "tags.password", Found: "(not shown)"},
	}
	if record, _ := buildRecord(built(result)); !slices.Equal(record.Drift, want) {
		t.Errorf("Drift = %+v, want %+v", record.Drift, want)
	}
}

// built returns the result with its status, as a reconcile does.
func built(r reconcile.Result) reconcile.Result {
	r.Status = status.Build(r.StatusInput())
	return r
}

func newReason(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text).WithActor(condition.AWS)
}
