package review

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "shown-plans.json", map[int]shownPlan{})
}
