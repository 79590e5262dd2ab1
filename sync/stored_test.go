package sync

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "cluster-claims.json", map[string]desired.Claims{})
}
