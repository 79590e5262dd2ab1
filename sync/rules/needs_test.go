package rules

import (
	"testing"

	"github.com/quorate/quorate/diff"
)

func TestTheCommentAndTheStatusNameTheSameApprovals(t *testing.T) {
	rolling := func(count int, from ...string) Approval {
		return Approval{Risks: []diff.Risk{diff.RiskRolling}, Count: count, From: from}
	}
	quorum := func(count int, from ...string) Approval {
		return Approval{Risks: []diff.Risk{diff.RiskQuorum}, Count: count, From: from}
	}
	destructive := Approval{Risks: []diff.Risk{diff.RiskDestructive}, Count: 3}

	for name, c := range map[string]struct {
		approvals   []Approval
		approvers   []string
		wantComment string
		wantStatus  string
	}{
		"no rule applies": {
			approvals:   []Approval{destructive},
			wantComment: "No approval.",
		},
		"a later rule asks for more": {
			approvals:   []Approval{rolling(1), quorum(2), destructive},
			wantComment: "2 approvals for a quorum-affecting change in prod.",
			wantStatus:  "a quorum-affecting change in prod needs 2 approvals, and has 0",
		},
		"a later rule names fewer reviewers": {
			approvals:   []Approval{rolling(1, "ada", "bob"), quorum(1, "ada")},
			wantComment: "one approval from ada for a quorum-affecting change in prod.",
			wantStatus:  "a quorum-affecting change in prod needs one approval from ada, and has 0",
		},
		"neither rule implies the other": {
			approvals:   []Approval{rolling(1, "acme/sre"), quorum(2)},
			wantComment: "2 approvals for a quorum-affecting change in prod, and one approval from acme/sre for a rolling change in prod.",
			wantStatus:  "a quorum-affecting change in prod needs 2 approvals, and has 0; also one approval from acme/sre",
		},
		"the status leaves out the rule that is met": {
			approvals:   []Approval{rolling(1, "acme/sre"), quorum(2)},
			approvers:   []string{"ada", "bob"},
			wantComment: "2 approvals for a quorum-affecting change in prod, and one approval from acme/sre for a rolling change in prod.",
			wantStatus: "a rolling change in prod needs one approval from acme/sre, and has 0; " +
				"not counted: ada (not in acme/sre), bob (not in acme/sre)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			rules := Rules{Environments: []Environment{{Name: "prod", Paths: []string{"**"}, Approvals: c.approvals}}}
			change := ClusterChange{Cluster: "one", Path: "cluster.yaml", Risks: []diff.Risk{diff.RiskQuorum, diff.RiskRolling}}
			proposal := Proposal{Changes: []ClusterChange{change}}

			var approvers []Approver
			for _, name := range c.approvers {
				approvers = append(approvers, Approver{Name: name, Saw: rules.Subjects(proposal)})
			}

			needs := rules.RequiredApprovals(proposal)
			if got := needs.String(); got != c.wantComment {
				t.Errorf("the comment says %q, want %q", got, c.wantComment)
			}
			if got := needs.Check(approvers).Cause(); got != c.wantStatus {
				t.Errorf("the status says %q, want %q", got, c.wantStatus)
			}
		})
	}
}
