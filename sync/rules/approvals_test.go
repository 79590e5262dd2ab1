package rules

import (
	"cmp"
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
  - {risks: [quorum-affecting, destructive], count: 2, from: [codeowners]}
`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	const (
		owners       = "/prod/ @ann @acme/sre\n/prod/shop.yaml @cat @dan\n"
		needsOwners  = "a quorum-affecting change in prod needs 2 approvals from acme/sre, ann, and has "
		changesRules = "a change of the rules needs 2 approvals from acme/sre, ann, and has 0"
	)
	change := func(cluster, path string, risks ...diff.Risk) Proposal {
		return Proposal{Changes: []ClusterChange{{Cluster: cluster, Path: path, Risks: risks}}}
	}
	quorumChange := func(files ...string) Proposal {
		p := change("prod", "prod/cluster.yaml", diff.RiskQuorum)
		p.Changes[0].Files = files
		return p
	}
	for name, c := range map[string]struct {
		proposal  Proposal
		owners    string // CODEOWNERS, if not the default
		approvers string // names, each with its team after a colon
		want      string // empty if the approvals are sufficient
	}{
		"a risk that no rule names":      {proposal: change("prod", "prod/cluster.yaml", diff.RiskMetadata)},
		"an environment without a rule":  {proposal: change("dev", "dev/cluster.yaml", diff.RiskDestructive)},
		"any reviewer":                   {proposal: change("prod", "prod/cluster.yaml", diff.RiskRolling), approvers: "bob"},
		"an owner and a team member":     {proposal: quorumChange(), approvers: "Ann dora:acme/sre"},
		"the owners of the changed file": {proposal: quorumChange("prod/shop.yaml"), approvers: "cat dan"},
		"a move within an environment":   {proposal: change("prod", "prod/eu/cluster.yaml")},
		"the rules, by the owners":       {proposal: Proposal{ChangesRules: true}, approvers: "ann dora:acme/sre"},
		"no reviewer": {
			proposal: change("prod", "prod/cluster.yaml", diff.RiskRolling),
			want:     "a rolling change in prod needs one approval, and has 0",
		},
		"a lesser risk is not hidden by a higher one": {
			proposal: change("prod", "prod/cluster.yaml", diff.RiskQuorum, diff.RiskRolling),
			want:     "a rolling change in prod needs one approval, and has 0",
		},
		"security follows destructive": {
			proposal: change("prod", "prod/cluster.yaml", diff.RiskSecurity),
			want:     "a security change in prod needs 2 approvals from acme/sre, ann, and has 0",
		},
		"reviewers who are not owners": {
			proposal:  quorumChange(),
			approvers: "bob cat:acme/all",
			want:      needsOwners + "0",
		},
		"an owner who is also in the team": {
			proposal:  quorumChange(),
			approvers: "ann:acme/sre",
			want:      needsOwners + "1",
		},
		"the owners of only one file": {
			proposal:  quorumChange("prod/cluster.yaml", "prod/shop.yaml"),
			approvers: "cat dan",
			want:      "no owner has all of its files",
		},
		"an invalid CODEOWNERS": {
			proposal:  quorumChange(),
			owners:    "* not-an-owner\n",
			approvers: "ann bob",
			want:      "no owner has all of its files",
		},
		"an invalid CODEOWNERS can be corrected": {
			proposal:  Proposal{ChangesOwners: true},
			owners:    "* not-an-owner\n",
			approvers: "bob cat",
		},
		"the rules": {
			proposal:  Proposal{ChangesRules: true},
			approvers: "bob cat",
			want:      changesRules,
		},
		"CODEOWNERS": {
			proposal:  Proposal{ChangesOwners: true},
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
	} {
		t.Run(name, func(t *testing.T) {
			p := c.proposal
			p.Manifests = map[string]string{"dev": "dev/cluster.yaml", "prod": "prod/cluster.yaml"}
			p.CodeOwners = []byte(cmp.Or(c.owners, owners))
			var approvers []Person
			for word := range strings.FieldsSeq(c.approvers) {
				name, team, _ := strings.Cut(word, ":")
				approvers = append(approvers, Person{Name: name, Teams: strings.Fields(team)})
			}
			missing := CheckApprovals(r.RequiredApprovals(p), approvers)
			if c.want == "" && missing.Code != "" {
				t.Fatalf("got %q, want the approvals to be sufficient", missing)
			}
			if c.want != "" && !strings.Contains(missing.String(), c.want) {
				t.Errorf("got %q, want %q", missing, c.want)
			}
		})
	}
}
