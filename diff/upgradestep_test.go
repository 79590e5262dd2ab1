package diff

import (
	"testing"
)

func TestLaterUpgradeStepsCountForReviewersOnly(t *testing.T) {
	plan := Plan{UpgradeStep: &UpgradeStep{Version: "v1.34.2", Next: []string{"v1.35.4"}}}

	if got := plan.Risk(); got != RiskQuorum {
		t.Errorf("risk = %s, want %s", got, RiskQuorum)
	}
	if got := plan.ImmediateRisk(); got != RiskNothing {
		t.Errorf("immediate risk = %s, want %s", got, RiskNothing)
	}
}
