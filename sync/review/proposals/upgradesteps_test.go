package proposals

import (
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/test/framework/formattest"
	"github.com/quorate/quorate/test/framework/statetest"
)

func TestUpgradeStepsSurviveARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "upgrade-steps.json")
	if err := OpenUpgradeSteps(statetest.Document(t, file)).save("reviewed", map[int]string{34: "1.34.4"}); err != nil {
		t.Fatal(err)
	}

	s := OpenUpgradeSteps(statetest.Document(t, file))
	for digest, want := range map[string]string{"reviewed": "1.34.4", "other": ""} {
		if got := s.AddTo(desired.Cluster{SpecDigest: digest}).ReviewedSteps[34]; got != want {
			t.Errorf("%s: the step is %q, want %q", digest, got, want)
		}
	}
}

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "upgrade-steps.json", []reviewedUpgrade{})
}
