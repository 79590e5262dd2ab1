package notify

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "notifications.json", savedState{})
}
