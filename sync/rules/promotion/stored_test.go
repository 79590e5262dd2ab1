package promotion

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "promotion.json", map[string]progress{})
}
