package planning

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

func TestRefusedPlanReportsAllProblemsOnOneLine(t *testing.T) {
	problems := []desired.Problem{{File: "cluster.yaml", Line: 3, Message: "the first"}, {File: "cluster.yaml", Line: 3, Message: "the second"}}
	plan := refusedPlan(desired.Cluster{}, bootfiles.RefusalError{Problems: problems})
	if reason := plan.Changes[0].Reason.String(); !strings.Contains(reason, "the first; the second") {
		t.Errorf("reason = %q, want both problems", reason)
	}
}
