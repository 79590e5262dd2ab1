package apply

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// reasonWithText returns a condition that carries only a free-form message.
func reasonWithText(sentence string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", sentence)
}

func TestReportListsItsWaitReasons(t *testing.T) {
	vpc := topology.Ref{Kind: topology.KindVPC, Name: "a"}
	notJoined := condition.Of(condition.NodeNotJoined, "instance", "i-1")
	report := Report{
		Repairs:  []Repair{{Remediation: action.Remediation{Reason: condition.Of(condition.VolumeKept, "state", "running")}}},
		NotReady: []condition.Condition{notJoined},
		Outcomes: []Outcome{
			{State: Done}, {State: Failed, Reason: reasonWithText("denied")}, {State: Waiting, Reason: reasonWithText("it is first"), BlockedBy: vpc},
			{Ref: vpc, State: Waiting, Reason: condition.Of(condition.NotShownYet, "what", "it")},
		},
	}
	var got []string
	for _, wait := range report.WaitReasons() {
		got = append(got, string(wait.MessageID)+" "+wait.About)
	}
	if d := cmp.Diff([]string{"VolumeKept ", "NotShownYet vpc/a", "NodeNotJoined "}, got); d != "" {
		t.Errorf("waits (-want +got):\n%s", d)
	}
}

func TestMainConditionNamesItsResourceOnce(t *testing.T) {
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	tests := map[string]struct{ reason, want string }{
		"a reason without the resource gets its name": {reason: "it is busy", want: "autoscaling-group/nodes: it is busy"},
		"a reason that begins with it stays":          {reason: "autoscaling-group/nodes is busy", want: "autoscaling-group/nodes is busy"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			report := Report{Outcomes: []Outcome{{Ref: group, State: Waiting, Reason: reasonWithText(test.reason)}}}

			if got := report.MainCondition().String(); got != test.want {
				t.Errorf("MainCondition() = %q, want %q", got, test.want)
			}
		})
	}
}

// Clearing a group's marks has no reason of its own.
func TestAFailedRepairWithoutAReasonReportsItsError(t *testing.T) {
	silent := Repair{Remediation: action.Remediation{Verb: action.VerbClearMarks}}
	report := Report{Repairs: []Repair{silent.withError(errors.New("remove the tags: no route"))}}

	if got := report.MainCondition(); !got.IsSet() || got.String() != "remove the tags: no route" {
		t.Errorf("MainCondition() = %q with the code %q, want the error", got, got.MessageID)
	}
	if got := report.State(); got != Failed {
		t.Errorf("State() = %s, want %s", got, Failed)
	}
}
