package rules

import (
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
)

const validRules = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: dev
  paths: [clusters/dev/**]
- name: prod
  paths: [clusters/prod/**]
  after: [dev]
  soak: 2h
  timeZone: Europe/Berlin
  windows:
  - {days: "Mon-Thu, Sat", from: "09:00", to: "16:00"}
  overrun: finish
  freezes:
  - {from: 2026-12-20, to: 2027-01-06, reason: holidays}
  approvals:
  - {risks: [quorum-affecting, in place], count: 2, from: [ann]}
  destroy: 10%
  atOnce: 1
atOnce: 3
quorumAtOnce: 1
`

func TestReadReportsEachProblemWithItsPosition(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"kind: Rules", "kind: Rulez", `quorate.yaml:2:7: kind: "Rulez" is not supported`},
		{"kind: Rules", "kind: Rules\nsignatures: {allowedSignersFile: keys}", `quorate.yaml:3:1: signatures: `},
		{"kind: Rules", "kind: Rules\nupgrades: {schedule: '0 8 * * *'}", `quorate.yaml:3:1: upgrades: `},
		{"kind: Rules", "kind: Rules\noverride: {by: [ann]}", `quorate.yaml:3:1: override: `},
		{"quorate.dev/v1", "v9", `quorate.yaml:1:13: apiVersion: "v9" is not supported`},
		{"name: dev", "name: prod", `quorate.yaml:6:9: environments[1].name: "prod" is not a unique name`},
		{"paths: [clusters/dev/**]", "paths: []", `environments[0].paths: the environment has no paths`},
		{"clusters/dev/**", "/dev/**", `quorate.yaml:5:11: environments[0].paths[0]: "/dev/**" is not a valid pattern`},
		{"clusters/dev/**", `"a[b"`, `environments[0].paths[0]: "a[b" is not a valid pattern`},
		{"after: [dev]", "after: [stage]", `quorate.yaml:8:11: environments[1].after[0]: no environment above is named "stage"`},
		{"after: [dev]", "after: [prod]", `environments[1].after[0]: no environment above is named "prod"`},
		{"  after: [dev]\n", "", `environments[1].soak: soak needs an earlier environment`},
		{"soak: 2h", "soak: long", `quorate.yaml:9:9: environments[1].soak: "long" is not a duration`},
		{"soak: 2h", "bake: soon", `environments[1].bake: "soon" is not a duration`},
		{"soak: 2h", "checks: [{alarm: a}]", `environments[1].checks[0].name: "" is not a unique name`},
		{"soak: 2h", "checks: [{name: a, prometheus: 'http://p', query: up}]", `environments[1].checks[0]: write either alarm, or all of`},
		{"soak: 2h", "checks: [{name: a, prometheus: 'http://u:secret@p', query: up, max: 0.5}]", `checks[0].prometheus: write the server's base URL without credentials`},
		{"soak: 2h", "soak: -2h", `environments[1].soak: "-2h" is negative`},
		{"Europe/Berlin", "Berlin", `environments[1].timeZone: "Berlin" is not a time zone`},
		{"  timeZone: Europe/Berlin\n", "", `quorate.yaml:6:3: environments[1].timeZone: windows and freezes need a time zone`},
		{"Europe/Berlin", "Local", `environments[1].timeZone: "Local" is not a time zone`},
		{"Mon-Thu", "Mon-Thur", `quorate.yaml:12:12: environments[1].windows[0].days: "Mon-Thur, Sat" is not a list of days`},
		{`"09:00"`, `"9 am"`, `environments[1].windows[0].from: "9 am" is not a time of day`},
		{"overrun: finish", "overrun: go", `environments[1].overrun: "go" is neither stop nor finish`},
		{"to: 2027-01-06", "to: 2026-01-06", `environments[1].freezes[0].to: the freeze ends before it begins`},
		{"from: 2026-12-20", "from: christmas", `environments[1].freezes[0].from: "christmas" is not a valid time`},
		{"quorum-affecting", "dangerous", `environments[1].approvals[0].risks[0]: "dangerous" is not a risk`},
		{"[ann]", "[ann, codeowners]", `quorate.yaml:17:65: environments[1].approvals[0].from[1]: Quorate does not read CODEOWNERS; name users or teams`},
		{"[ann]", "[ann@example.com]", `environments[1].approvals[0].from[0]: "ann@example.com" is not a user or a team`},
		{"count: 2", "count: 0", `environments[1].approvals[0].count: the rule must require at least one approval`},
		{"risks: [quorum-affecting, in place]", "risks: []", `environments[1].approvals[0].risks: the rule has no risks`},
		{"destroy: 10%", "destroy: 10", `environments[1].destroy: "10" is not a percentage`},
		{"quorumAtOnce: 1", "quorumAtOnce: -1", `quorate.yaml:21:15: quorumAtOnce: -1 is not a number of clusters`},
		{"overrun: finish", "overruns: finish", `quorate.yaml:13:`},
		{"atOnce: 3", "atOnce: three", `quorate.yaml:20:`},
		{"atOnce: 3", "atOnce: 3\natOnce: 4", `atOnce`},
		{"kind: Rules", "kind: [", `this is not valid YAML`},
	} {
		rules, problems := Read([]byte(strings.Replace(validRules, c.old, c.new, 1)))
		var messages []string
		for _, p := range problems {
			messages = append(messages, p.String())
		}
		if all := strings.Join(messages, "\n"); !strings.Contains(all, c.want) || len(problems) > 2 {
			t.Errorf("%s: got problems\n%s\nwant at most two, including %s", c.new, all, c.want)
		}
		if len(rules.Environments) > 0 {
			t.Errorf("%s: Read returned environments despite the problems", c.new)
		}
	}
	if _, problems := Read([]byte(validRules)); len(problems) > 0 {
		t.Error(problems)
	}
}

// Without the state store, every manifest that relies on it would be reported as invalid too.
func TestAMisspelledKeyGivesOneErrorAndKeepsTheStateStore(t *testing.T) {
	for _, c := range []struct{ key, typo, want string }{
		{"kind:", "knd:", `quorate.yaml:2:1: knd: Quorate has no field "knd" here; did you mean "kind"?`},
		{"- name: dev", "- nme: dev", `quorate.yaml:4:3: environments[0].nme: Quorate has no field "nme" here; did you mean "name"?`},
		{"timeZone:", "timezone:", `quorate.yaml:10:3: environments[1].timezone: Quorate has no field "timezone" here; did you mean "timeZone"?`},
		{"stateStore:", "stateStor:", `quorate.yaml:22:1: stateStor: Quorate has no field "stateStor" here; did you mean "stateStore"?`},
	} {
		rules, problems := Read([]byte(strings.Replace(validRules+"stateStore: s3://state\n", c.key, c.typo, 1)))
		if len(problems) != 1 || problems[0].String() != c.want {
			t.Errorf("%s: got problems %v, want only %s", c.typo, problems, c.want)
		}
		if want := (Rules{StateStore: "s3://state"}); !reflect.DeepEqual(rules, want) {
			t.Errorf("%s: got rules %+v, want only the state store", c.typo, rules)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(validRules)
	f.Add("a: &a [*a]\n")
	f.Fuzz(func(t *testing.T, text string) {
		rules, problems := Read([]byte(text))
		for _, p := range problems {
			if p.Severity != desired.Error || p.Message == "" {
				t.Errorf("problem = %v, want an error with a message", p)
			}
		}
		if len(problems) > 0 && len(rules.Environments) > 0 {
			t.Error("Read returned environments despite the problems")
		}
	})
}
