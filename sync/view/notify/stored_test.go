package notify

import (
	"testing"

	"github.com/quorate/quorate/sim/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "notifications.json", savedState{})
}
