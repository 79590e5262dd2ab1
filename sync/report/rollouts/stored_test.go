package rollouts

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "rollouts.json", map[string][]Record{})
}
