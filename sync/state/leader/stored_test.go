package leader

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "leader-location.json", Location{})
	formattest.Check(t, "standbys.json", map[string]standbyReport{})
	formattest.Check(t, "leader-failures.json", leaderFailures{})
}
