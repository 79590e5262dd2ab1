package planning

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
)

func TestAPreflightRefusalNamesTheIDThatOverridesIt(t *testing.T) {
	problem := preflight.Finding{
		Ref:    topology.VPC{Name: "ha"}.Ref(),
		Reason: condition.Of(condition.ZoneMissing, "zone", "f", "region", "us-east-1", "zones", "a"),
	}
	enforce := func(ids ...string) Planned {
		p := draft{Planned: Planned{Confirmations: confirm.NewLedger(confirm.Scope{ConfirmationIDs: ids}, confirm.Record{})}}
		p.enforcePreflight([]preflight.Finding{problem})
		return p.Planned
	}

	refused := enforce()
	id := refused.Confirmations.Requests()[0].ID
	if len(refused.Plan.Forbidden()) != 1 {
		t.Errorf("forbidden changes = %v, want one", refused.Plan.Forbidden())
	}
	if hint := refused.OverrideHint(); !strings.HasSuffix(hint, "quorate.dev/confirm: "+id) {
		t.Errorf("OverrideHint() = %q, want it to name %s", hint, id)
	}

	overridden := enforce(id)
	want := "vpc/ha: " + problem.Reason.Cause()
	if len(overridden.Plan.Forbidden()) > 0 {
		t.Errorf("forbidden changes = %v, want none", overridden.Plan.Forbidden())
	}
	if !slices.Equal(overridden.Overridden, []string{want}) {
		t.Errorf("Overridden = %q, want %q", overridden.Overridden, want)
	}
	if !slices.Equal(overridden.Warnings, []string{"preflight overridden: " + want}) {
		t.Errorf("Warnings = %q, want one about the override", overridden.Warnings)
	}
}
