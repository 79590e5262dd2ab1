package condition

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDescribe(t *testing.T) {
	tests := map[string]struct {
		condition Condition
		want      Description
	}{
		"the reason ends at the first colon": {
			condition: Of(NodeNotReady, "node", "i-1", "why", "kubelet stopped; PLEG is not healthy"),
			want:      Description{Reason: "node i-1 is not ready", Who: Service, Details: "kubelet stopped; PLEG is not healthy"},
		},
		"a label stays with its clause": {
			condition: Of(StillBusy, "what", "a refresh").Prefix("autoscaling-group/nodes.prod.example.com: "),
			want:      Description{Reason: "group nodes: AWS is still busy with a refresh", Who: AWS},
		},
		"a launch template is a label too": {
			condition: Of(StillBusy, "what", "a refresh").Prefix("launch-template/nodes.prod.example.com: "),
			want:      Description{Reason: "the launch template of group nodes: AWS is still busy with a refresh", Who: AWS},
		},
		"a clause does not end within parentheses": {
			condition: Of(InstanceNotInService, "instance", "i-1", "state", "not in service (state: Pending)"),
			want:      Description{Reason: "instance i-1 is not in service (state: Pending)", Who: AWS},
		},
		"a long clause ends before its cause": {
			condition: Of(ZonesUnbalanced, "instance", "i-0a1ae8d218ceb8c39", "other", "i-0c643244e028889d3"),
			want: Description{
				Reason:  "instance i-0a1ae8d218ceb8c39 is not terminated until i-0c643244e028889d3 has scale-in protection",
				Who:     Service,
				Details: "because Auto Scaling would otherwise terminate i-0c643244e028889d3 to balance the zones",
			},
		},
		"the command of a remedy keeps the name that AWS knows": {
			condition: Of(WorkersMissing, "group", "nodes.prod.example.com", "count", 1, "least", 3),
			want: Description{
				Reason: "group nodes has only 1 of 3 instances",
				Who:    Operator,
				Remedy: "run aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name nodes.prod.example.com",
			},
		},
		"the remedy says where its annotation goes": {
			condition: Of(RollStillHalted, "group", "nodes.prod.example.com", "confirm", "retry-1"),
			want: Description{
				Reason: "the rollout of group nodes has halted",
				Who:    Author,
				Remedy: "revert the change, fix it, or set quorate.dev/confirm: retry-1 (an annotation of the Cluster in Git)",
			},
		},
		"a chain of errors is all details": {
			condition: Of(RequestFailed, "why", "read the trail: write the note: access denied"),
			want: Description{
				Reason:  "a request failed",
				Who:     Operator,
				Remedy:  "fix the reported error; Quorate retries automatically",
				Details: "read the trail: write the note: access denied",
			},
		},
		"a reason that is too long is cut, and loses nothing": {
			condition: Of(StillBusy, "what", strings.Repeat("x", 120)),
			want: Description{
				Reason:  "AWS is still busy with " + strings.Repeat("x", 96) + "…",
				Who:     AWS,
				Details: "AWS is still busy with " + strings.Repeat("x", 120),
			},
		},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(test.want, test.condition.Describe("prod.example.com")); diff != "" {
				t.Errorf("Describe (-want +got):\n%s", diff)
			}
		})
	}
}

func TestShortenNames(t *testing.T) {
	for text, want := range map[string]string{
		"autoscaling-group/nodes.a.io has 0 instances":      "group nodes has 0 instances",
		"the rollout of cp-a.masters.a.io has halted":       "the rollout of group cp-a has halted",
		"group nodes.a.io, batch.a.io":                      "group nodes, group batch",
		"it comes after launch-template/nodes.a.io":         "it comes after the launch template of group nodes",
		"security-group/nodes.a.io is open":                 "security-group/nodes.a.io is open",
		"nothing updates api.a.io or api.internal.a.io":     "nothing updates api.a.io or api.internal.a.io",
		"run aws --auto-scaling-group-name nodes.a.io":      "run aws --auto-scaling-group-name nodes.a.io",
		"a.io comes after staging.a.io.org, and nodes.b.io": "a.io comes after staging.a.io.org, and nodes.b.io",
	} {
		if got := ShortenNames(text, "a.io"); got != want {
			t.Errorf("ShortenNames(%q) = %q, want %q", text, got, want)
		}
	}
}

// A reason that Describe has to cut is no sentence any more.
func TestEveryReasonIsOneShortSentence(t *testing.T) {
	all := readExamples(t)
	for id := range messages {
		if described := all.condition(id).Describe("ha.example.com"); strings.HasSuffix(described.Reason, "…") {
			t.Errorf("%s: begin the message with a clause of at most %d characters: %s", id, MaxReason, described.Details)
		}
	}
}
