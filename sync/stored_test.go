package sync

import (
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "head.json", savedHead{})
	formattest.Check(t, "clusters.json", map[string]inventoryEntry{})
	formattest.Check(t, "cluster-claims.json", map[string]desired.Claims{})
}
