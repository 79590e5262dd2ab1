package authorization

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "authorized.json", Confirmation{})
	formattest.Check(t, "baseline.json", Stored{})
}
