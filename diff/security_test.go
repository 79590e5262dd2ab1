package diff_test

import (
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

func TestACorrectionThatCanWidenAccessIsASecurityChange(t *testing.T) {
	rule := topology.SecurityGroupRule{}
	tests := []struct {
		name      string
		want      topology.Resource
		isDrifted bool
		isFinding bool
	}{
		{name: "a rule that an operator has deleted returns", want: rule, isDrifted: true, isFinding: true},
		{name: "the rule comes from a commit, which has had its review", want: rule},
		{name: "the size of a group grants no access", want: topology.AutoScalingGroup{Name: "nodes"}, isDrifted: true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var drifted []topology.Ref
			if tt.isDrifted {
				drifted = append(drifted, tt.want.Ref())
			}

			plan := diff.Plan{Changes: []diff.Change{{Ref: tt.want.Ref(), Want: tt.want, Effect: diff.Create}}}
			plan.ClassifyCorrections(drifted)
			if got := len(plan.Security) > 0; got != tt.isFinding {
				t.Errorf("findings = %v, want some: %t", plan.Security, tt.isFinding)
			}
		})
	}
}
