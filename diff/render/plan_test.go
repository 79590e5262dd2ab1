package render

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestAFirstPlanShowsItsCausesAndWhetherItIsDisruptive(t *testing.T) {
	rule := topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "ssh"}
	for name, c := range map[string]struct {
		disruptive []topology.Ref
		want       []string
	}{
		"it only adds":     {nil, []string{"cause: changed by hand", "only adds, so it needs no confirmation"}},
		"it is disruptive": {[]topology.Ref{rule}, []string{"disruptive; cause: changed by hand", "overwrites something in 1 change"}},
	} {
		plan := Plan{
			Lines:     []Line{{Change: diff.Change{Ref: rule, Effect: diff.InPlace}}},
			FirstPlan: &FirstPlan{Causes: map[topology.Ref]string{rule: "changed by hand"}, Disruptive: c.disruptive},
		}
		var text, markdown strings.Builder
		if err := errors.Join(Text(&text, plan, Plain), Markdown(&markdown, plan)); err != nil {
			t.Fatal(err)
		}
		for _, got := range []string{text.String(), markdown.String()} {
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("%s: want %q in:\n%s", name, want, got)
				}
			}
		}
	}
}
