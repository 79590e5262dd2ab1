package rules

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const oldRules = `
apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev/**]}
- name: prod
  paths: [prod/**]
  after: [dev]
  soak: 2h
  timeZone: Europe/Berlin
  windows: [{days: "Mon-Tue", from: "09:00", to: "16:00"}]
  freezes: [{from: 2026-12-20, to: 2027-01-06, reason: nobody is there}]
  approvals: [{risks: [destructive], count: 2, from: [ann]}]
  destroy: 10%
  atOnce: 1
atOnce: 4
`

func TestRuleChangesAreGroupedByAffectedClusters(t *testing.T) {
	manifests := map[string]string{"d": "dev/d.yaml", "p1": "prod/1.yaml", "p2": "prod/2.yaml", "x": "x.yaml"}
	for name, c := range map[string]struct {
		after string
		want  []Change
	}{
		"nothing but a comment": {oldRules + "# said twice\n", nil},
		"all of prod": {`
apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev/**]}
- name: prod
  paths: [prod/**]
  soak: 30m
  after: [dev]
  timeZone: UTC
  windows: [{days: Mon, from: "22:00", to: "02:30"}]
  overrun: finish
quorumAtOnce: 1
stateStore: s3://acme
`, []Change{
			{Differences: []string{"clusters at once: 4 → any number", "quorum-affecting changes at once: any number → 1", "state store of manifests without configBase: none → s3://acme"}},
			{Clusters: []string{"p1", "p2"}, Differences: []string{
				"soak: 2 h → 30 min",
				"time zone: Europe/Berlin → UTC",
				"windows: Mon Tue 09:00-16:00 Europe/Berlin → Mon 22:00-02:30 UTC",
				"overrun: stop → finish",
				"freezes: Sun 20 Dec 2026 00:00 CET to Thu 7 Jan 2027 00:00 CET: nobody is there → none",
				"approvals: 2 from ann for destructive, security → none",
				"destroy at most: 10 % → any share",
				"clusters of the environment at once: 1 → any number",
			}},
		}},
		"other paths": {`
apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: dev, paths: [dev/**, x.yaml, prod/2.yaml]}
atOnce: 4
`, []Change{
			{Clusters: []string{"p1"}, Differences: []string{
				"environment: prod → none, every change proceeds at once", "after: dev → nothing", "soak: 2 h → 0 s",
				"time zone: Europe/Berlin → UTC",
				"windows: Mon Tue 09:00-16:00 Europe/Berlin → always open",
				"freezes: Sun 20 Dec 2026 00:00 CET to Thu 7 Jan 2027 00:00 CET: nobody is there → none",
				"approvals: 2 from ann for destructive, security → none", "destroy at most: 10 % → any share",
				"clusters of the environment at once: 1 → any number",
			}},
			{Clusters: []string{"p2"}, Differences: []string{
				"environment: prod → dev", "after: dev → nothing", "soak: 2 h → 0 s",
				"time zone: Europe/Berlin → UTC",
				"windows: Mon Tue 09:00-16:00 Europe/Berlin → always open",
				"freezes: Sun 20 Dec 2026 00:00 CET to Thu 7 Jan 2027 00:00 CET: nobody is there → none",
				"approvals: 2 from ann for destructive, security → none", "destroy at most: 10 % → any share",
				"clusters of the environment at once: 1 → any number",
			}},
			{Clusters: []string{"x"}, Differences: []string{"environment: none, every change proceeds at once → dev"}},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			before, beforeProblems := Read([]byte(oldRules))
			after, afterProblems := Read([]byte(c.after))
			if len(beforeProblems)+len(afterProblems) > 0 {
				t.Fatal(beforeProblems, afterProblems)
			}
			if d := cmp.Diff(c.want, Changes(before, after, manifests)); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// The summaries cover every field except Paths and Environments, which only select the rules that apply to a cluster.
func TestEveryRuleFieldHasASummaryLine(t *testing.T) {
	if n, lines := reflect.TypeFor[Environment]().NumField(), len(Environment{}.summarizeRules()); n != lines+1 {
		t.Errorf("Environment has %d fields and %d summary lines, want a line for each field except the paths", n, lines)
	}
	if n, lines := reflect.TypeFor[Rules]().NumField(), len(Rules{}.summarizeGlobalRules()); n != lines+1 {
		t.Errorf("Rules has %d fields and %d summary lines, want a line for each field except the environments", n, lines)
	}
}
