package reconcile

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "admitted.json", desired.Copy{})
}
