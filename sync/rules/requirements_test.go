package rules

import (
	"testing"

	"github.com/quorate/quorate/diff"
)

func TestNeededApprovalsAreOneSentenceWithoutImpliedRules(t *testing.T) {
	rolling := func(count int, from ...string) Approval {
		return Approval{Risks: []diff.Risk{diff.RiskRolling}, Count: count, From: from}
	}
	quorum := func(count int, from ...string) Approval {
		return Approval{Risks: []diff.Risk{diff.RiskQuorum}, Count: count, From: from}
	}
	destructive := Approval{Risks: []diff.Risk{diff.RiskDestructive}, Count: 3}

	for name, c := range map[string]struct {
		approvals []Approval
		want      string
	}{
		"no rule applies": {
			approvals: []Approval{destructive},
			want:      "No approval.",
		},
		"a later rule asks for more": {
			approvals: []Approval{rolling(1), quorum(2), destructive},
			want:      "2 approvals for a quorum-affecting change.",
		},
		"an earlier rule names fewer reviewers": {
			approvals: []Approval{quorum(1, "ada"), rolling(1, "ada", "bob")},
			want:      "1 approval from ada for a quorum-affecting change.",
		},
		"neither rule implies the other": {
			approvals: []Approval{quorum(2), rolling(1, "acme/sre")},
			want:      "2 approvals for a quorum-affecting change, and 1 approval from acme/sre for a rolling change.",
		},
	} {
		rules := Rules{Environments: []Environment{{Name: "prod", Paths: []string{"**"}, Approvals: c.approvals}}}
		if got := rules.DescribeApprovals("cluster.yaml", []diff.Risk{diff.RiskQuorum, diff.RiskRolling}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
