package statustext

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/status"
)

// reasonWithText returns a condition that has only a message.
func reasonWithText(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text).WithActor(condition.AWS)
}

func TestCommitStatusStartsWithProgressAndWait(t *testing.T) {
	controlPlane := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-us-east-1b.masters.ha.example.com"}
	volume := topology.Ref{Kind: topology.KindVolume, Name: "b.etcd-main.ha.example.com"}
	done := apply.Outcome{Ref: volume, State: apply.Done}
	for _, tt := range []struct {
		name     string
		outcomes []apply.Outcome
		waited   time.Duration
		want     string
	}{
		{"a zone is in progress", []apply.Outcome{{Ref: controlPlane, Zone: "us-east-1b", State: apply.Waiting, Reason: reasonWithText("control plane 1/3: etcd main in us-east-1b is to catch up")}}, 48 * time.Second,
			"waiting 40 s: control plane 1/3: etcd main in us-east-1b is to catch up [RequestFailed]"},
		{"something is being made", []apply.Outcome{done, {Ref: volume, Effect: diff.Create, State: apply.Waiting, Reason: reasonWithText("AWS makes it")}}, 3 * time.Second,
			"1 of 2 done, waiting: volume/b.etcd-main.ha.example.com: AWS makes it [RequestFailed]"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, got := CommitStatus(status.Build(status.Input{Report: apply.Report{Outcomes: tt.outcomes}}), tt.waited); got != tt.want {
				t.Errorf("description = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestALongRefusalBeginsWithItsCause(t *testing.T) {
	refusal := condition.Of(condition.SubnetImmutable).Prefix("subnet/us-east-1a.ha.example.com: ")
	_, got := CommitStatus(status.Build(status.Input{Refusals: []condition.Condition{refusal}}), 0)
	if !strings.HasPrefix(got, "refused: subnet/us-east-1a.ha.example.com: AWS cannot") {
		t.Errorf("description = %q, want it to start with the cause of the refusal", got)
	}
}

func TestAHaltNamesAnEarlierCommit(t *testing.T) {
	const earlier, head = "6d1e607aaaaa", "0f3b9c2bbbbb"
	halt := condition.Of(condition.RollHalted, "story", "halted: a node is not ready", "state", "", "confirm", "retry-4f2a9c1e")

	for _, tt := range []struct {
		name     string
		haltedBy string
		reason   condition.Condition
		want     string
	}{
		{"an earlier commit has halted", earlier, halt, "commit 6d1e607: "},
		{"this commit has halted", head, halt, ""},
		{"no commit has caused the halt", "", halt, ""},
		{"the description is about another problem", earlier, condition.Of(condition.VolumeShrinks), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := status.Status{
				Commit:     head,
				Conditions: []condition.Condition{tt.reason},
				Operation:  status.Operation{Halted: true, Halt: halt},
			}
			if tt.haltedBy != "" {
				s = s.WithCauses([]status.Cause{{Commit: tt.haltedBy}})
			}
			if got := CausePrefix(s); got != tt.want {
				t.Errorf("CausePrefix() = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestWaitDurationIsRoundedDown(t *testing.T) {
	for d, want := range map[time.Duration]string{
		48 * time.Second: "40 s", 119 * time.Second: "1 min", 5*time.Minute + 50*time.Second: "5 min", 2*time.Hour + 19*time.Minute: "2 h 10 min",
	} {
		if got := printable.Age(roundWait(d)); got != want {
			t.Errorf("%s is %q, want %q", d, got, want)
		}
	}
}

func TestCommitStateSaysWhatResolvesTheProblem(t *testing.T) {
	role := topology.Ref{Kind: topology.KindIAMRole, Name: "masters"}
	plan := diff.Plan{Changes: []diff.Change{{Ref: role, Effect: diff.Create}}}
	refusedFor := func(code condition.MessageID) status.Input {
		return status.Input{Plan: plan, Refusals: []condition.Condition{condition.Of(code)}}
	}
	stepEnded := func(outcome apply.Outcome) status.Input {
		return status.Input{Plan: plan, AppliesPlan: true, Report: apply.Report{Outcomes: []apply.Outcome{outcome}}}
	}
	for code, c := range map[condition.MessageID]struct {
		in   status.Input
		want commitstatus.State
	}{
		condition.CredentialsRefused:  {status.Input{Failure: condition.Of(condition.CredentialsRefused)}, commitstatus.Error},
		condition.AccessDenied:        {stepEnded(apply.Outcome{Ref: role, State: apply.Failed, Reason: condition.Of(condition.AccessDenied)}), commitstatus.Error},
		condition.PermissionMissing:   {refusedFor(condition.PermissionMissing), commitstatus.Failure},
		condition.VolumeShrinks:       {refusedFor(condition.VolumeShrinks), commitstatus.Failure},
		condition.InstancesMiscounted: {stepEnded(apply.Outcome{Ref: role, State: apply.Waiting, Reason: condition.Of(condition.InstancesMiscounted)}), commitstatus.Pending},
	} {
		state, text := CommitStatus(status.Build(c.in), 0)
		if state != c.want || !strings.HasSuffix(text, "["+string(condition.Of(code).Code)+"]") {
			t.Errorf("%s: status = %s: %s; want %s, with that code", code, state, text, c.want)
		}
	}
}
