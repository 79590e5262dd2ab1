package render

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
)

func TestEmptyAndHiddenSettingsReadWell(t *testing.T) {
	for _, c := range []struct{ have, want, headline string }{
		{"{}", "{cloudLabels: {team: ''}}", `set cloudLabels.team to ""`},
		{"{cloudLabels: {team: a}}", "{cloudLabels: {team: ''}}", `change cloudLabels.team from a to ""`},
		{"{cloudLabels: {team: '', zone: a}}", "{cloudLabels: {zone: a}}", "remove cloudLabels.team"},
		{"{sshAccess: [10.0.0.0/8]}", "{sshAccess: []}", "change sshAccess from 10.0.0.0/8 to []"},
		{"{}", "{secretKey: ops}", "set secretKey"},
		{"{secretKey: ops}", "{secretKey: sre}", "change secretKey"},
	} {
		plan := planOf(t, stored(c.have, ""), stored(c.want, ""))
		if got := plan.Headline(); got != c.headline {
			t.Errorf("%s → %s: the headline is %q, want %q", c.have, c.want, got, c.headline)
		}

		var text strings.Builder
		if err := Text(&text, plan, Plain); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(text.String(), ", changed") {
			t.Errorf("%s → %s: the plan shows an internal marker:\n%s", c.have, c.want, text.String())
		}
	}
}

func TestAListShowsWhatItGainsAndLoses(t *testing.T) {
	for _, c := range []struct{ have, want, line string }{
		{`["a","b"]`, `["b","c","d"]`, "subnets: add c, d; remove a"},
		{`null`, `["a"]`, "subnets: add a"},
		{`["a"]`, `null`, "subnets: remove a"},
		{`["a","b"]`, `["b","a"]`, `subnets: ["a","b"] → ["b","a"]`},
		{`null`, `[{"subnet":"a"}]`, `subnets: (none) → [{"subnet":"a"}]`},
	} {
		field := diff.FieldChange{Path: "subnets", Have: c.have, Want: c.want}
		if got := describeField(field, printable.Line); got != c.line {
			t.Errorf("%s → %s is shown as %q, want %q", c.have, c.want, got, c.line)
		}
	}
}
