package rules

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
)

func TestRequiredApprovals(t *testing.T) {
	r, problems := Read([]byte(`
apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev/**]}
- name: prod
  paths: [prod/**]
  approvals:
  - {risks: [rolling], count: 1}
  - {risks: [quorum-affecting, destructive], count: 2, from: ["@acme/sre", ann.lee]}
`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}

	const (
		owners       = "Ann.Lee dora:acme/sre"
		needsOwners  = "a quorum-affecting change in prod needs 2 approvals from acme/sre, ann.lee, and has "
		changesRules = "a change of the rules needs 2 approvals from acme/sre, ann.lee, and has 0"
	)
	change := func(cluster, path string, risks ...diff.Risk) Proposal {
		return Proposal{
			Changes:   []ClusterChange{{Cluster: cluster, Path: path, Risks: risks}},
			Manifests: map[string]string{"dev": "dev/cluster.yaml", "prod": "prod/cluster.yaml"},
		}
	}
	inProd := func(risks ...diff.Risk) Proposal { return change("prod", "prod/cluster.yaml", risks...) }
	deletion := func(resources ...string) Proposal {
		p := inProd(diff.RiskDestructive)
		p.Changes[0].Targets = map[diff.Risk][]string{diff.RiskDestructive: resources}
		return p
	}

	for name, c := range map[string]struct {
		proposal  Proposal
		approved  *Proposal // what the approvers saw, if not the proposal
		approvers string    // names, each with its team after a colon
		want      string    // empty if the approvals are sufficient
	}{
		"a risk that no rule names":     {proposal: inProd(diff.RiskMetadata)},
		"an environment without a rule": {proposal: change("dev", "dev/cluster.yaml", diff.RiskDestructive)},
		"any reviewer":                  {proposal: inProd(diff.RiskRolling), approvers: "bob"},
		"a user and a team member":      {proposal: inProd(diff.RiskQuorum), approvers: owners},
		"a move within an environment":  {proposal: change("prod", "prod/eu/cluster.yaml")},
		"the rules, approved":           {proposal: Proposal{ChangesRules: true}, approvers: owners},
		"no reviewer": {
			proposal: inProd(diff.RiskRolling),
			want:     "a rolling change in prod needs one approval, and has 0",
		},
		"a lesser risk is not hidden by a higher one": {
			proposal: inProd(diff.RiskQuorum, diff.RiskRolling),
			want:     "a rolling change in prod needs one approval, and has 0",
		},
		"security follows destructive": {
			proposal: inProd(diff.RiskSecurity),
			want:     "a security change in prod needs 2 approvals",
		},
		"reviewers whom the rule does not name": {
			proposal:  inProd(diff.RiskQuorum),
			approvers: "bob cat:acme/all",
			want:      needsOwners + "0",
		},
		"a user who is also in the team": {
			proposal:  inProd(diff.RiskQuorum),
			approvers: "ann.lee:acme/sre",
			want:      needsOwners + "1",
		},
		"the rules": {
			proposal:  Proposal{ChangesRules: true},
			approvers: "bob cat",
			want:      changesRules,
		},
		"a move out of prod": {
			proposal:  change("prod", "dev/prod.yaml"),
			approvers: "bob cat",
			want:      changesRules,
		},
		"a move out of the environment that prod waits for": {
			proposal:  change("dev", "other/dev.yaml"),
			approvers: "bob cat",
			want:      changesRules,
		},
		"a new risk under the same rule": {
			proposal:  inProd(diff.RiskDestructive, diff.RiskQuorum),
			approved:  new(inProd(diff.RiskDestructive)),
			approvers: owners,
			want:      "Ann.Lee, dora approved an earlier plan, which does not count for a quorum-affecting change in prod",
		},
		"a new risk that no rule names": {
			proposal:  inProd(diff.RiskRolling, diff.RiskInPlace),
			approved:  new(inProd(diff.RiskRolling)),
			approvers: "bob",
		},
		"the same risk in another cluster": {
			proposal:  change("other", "prod/other.yaml", diff.RiskRolling),
			approved:  new(inProd(diff.RiskRolling)),
			approvers: "bob",
			want:      "bob approved an earlier plan",
		},
		"one more deletion": {
			proposal:  deletion("batch", "web"),
			approved:  new(deletion("batch")),
			approvers: owners,
			want:      "approved an earlier plan, which does not count for a destructive change in prod",
		},
		"one deletion fewer": {
			proposal:  deletion("batch"),
			approved:  new(deletion("batch", "web")),
			approvers: owners,
		},
	} {
		t.Run(name, func(t *testing.T) {
			saw := r.Subjects(c.proposal)
			if c.approved != nil {
				saw = r.Subjects(*c.approved)
			}

			var approvers []Approver
			for word := range strings.FieldsSeq(c.approvers) {
				name, team, _ := strings.Cut(word, ":")
				approvers = append(approvers, Approver{Name: name, Teams: strings.Fields(team), Saw: saw})
			}

			var got string
			for _, requirement := range r.RequiredApprovals(c.proposal) {
				if missing := requirement.Check(approvers); missing.IsSet() {
					got += missing.String() + "\n"
				}
			}

			if c.want == "" && got != "" {
				t.Fatalf("got %q, want the approvals to be sufficient", got)
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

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
